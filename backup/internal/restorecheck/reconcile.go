package restorecheck

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/controller/component"
)

// maxMessageLength limits the message of a check, because the status keeps many.
const maxMessageLength = 700

// reconcile advances a policy's checks by one step. It returns when to call it again, or zero.
func (c *Controller) reconcile(ctx context.Context, name client.ObjectKey) (time.Duration, error) {
	policy := &v1alpha1.BackupPolicy{}
	if err := c.config.Hub.Get(ctx, name, policy); apierrors.IsNotFound(err) {
		c.sweepSoon()
		return 0, nil
	} else if err != nil || !policy.IsContinuous() {
		return 0, err
	}
	before := policy.Status.DeepCopy()
	finished, err := c.advance(ctx, policy)
	if err != nil {
		return 0, err
	}
	if !equality.Semantic.DeepEqual(before, &policy.Status) {
		if err := c.config.Hub.Status().Update(ctx, policy); apierrors.IsConflict(err) {
			return busyInterval, nil
		} else if err != nil {
			return 0, fmt.Errorf("cannot write the status: %w", err)
		}
	}
	if finished != nil {
		c.recordEvent(ctx, policy, *finished)
	}
	if running(&policy.Status) != nil {
		return busyInterval, nil
	} else if running(before) != nil {
		c.sweepSoon()
	}
	return idleInterval, nil
}

// advance updates the status in memory. It returns the check that has just finished, or nil.
func (c *Controller) advance(ctx context.Context, policy *v1alpha1.BackupPolicy) (finished *v1alpha1.RestoreCheck, err error) {
	status, blocked := &policy.Status, ""
	if !hasCheck(policy) {
		cancel(status)
		meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionRestoreVerified)
		return nil, nil
	}
	if check := running(status); check == nil {
		blocked, err = c.startDue(ctx, policy)
	} else if err = c.follow(ctx, policy, check); check.FinishedAt != nil {
		finished = check.DeepCopy()
	}
	prune(status)
	condition := verdict(status, blocked)
	condition.ObservedGeneration = policy.Generation
	meta.SetStatusCondition(&status.Conditions, condition)
	return finished, err
}

// cancel drops the running check without a result.
func cancel(status *v1alpha1.BackupPolicyStatus) {
	status.RestoreChecks = slices.DeleteFunc(slices.Clone(status.RestoreChecks),
		func(c v1alpha1.RestoreCheck) bool { return c.Phase == v1alpha1.RestoreCheckRunning })
}

// startDue adds the first due check that can start. If none can, it returns the reason.
func (c *Controller) startDue(ctx context.Context, policy *v1alpha1.BackupPolicy) (blocked string, _ error) {
	now := time.Now()
	due, err := dueArchives(policy, now)
	if err != nil {
		return err.Error(), nil
	} else if len(due) == 0 {
		return "", nil
	}
	cluster, err := c.clusters(ctx)
	if err != nil {
		return "", err
	}
	for _, a := range due {
		var dataset v1alpha1.Dataset
		if err := c.config.Hub.Get(ctx, client.ObjectKey{Namespace: policy.Namespace, Name: a.Dataset}, &dataset); apierrors.IsNotFound(err) {
			continue
		} else if err != nil {
			return "", err
		}
		name := chooseCluster(policy, &dataset, cluster)
		if name == "" {
			blocked = fmt.Sprintf("a check of Dataset %s needs a ready cluster other than that of its primary. Add one to spec.check.clusters", a.Dataset)
			continue
		}
		window := policy.Spec.Continuous.Window()
		notBefore := now.Add(min(policy.Spec.Timeout(), window/2) - window).Truncate(time.Second)
		policy.Status.RestoreChecks = append(policy.Status.RestoreChecks, v1alpha1.RestoreCheck{
			Name: namePrefix + strings.ToLower(rand.Text()[:16]), Dataset: a.Dataset, Store: a.Store, Cluster: name, Phase: v1alpha1.RestoreCheckRunning,
			Target:  metav1.NewMicroTime(randomTarget(restore.CatalogOf(policy, a.Dataset, a.Store).Intervals, notBefore, mathrand.Float64())),
			Request: policy.Annotations[v1alpha1.AnnotationCheckRequest], StartedAt: metav1.NewTime(now)})
		return "", nil
	}
	return blocked, nil
}

// clusters returns a function that finds a Cluster, or returns nil.
func (c *Controller) clusters(ctx context.Context) (func(name string) *v1alpha1.Cluster, error) {
	var fleet v1alpha1.ClusterList
	err := c.config.Hub.List(ctx, &fleet)
	return func(name string) *v1alpha1.Cluster {
		if i := slices.IndexFunc(fleet.Items, func(c v1alpha1.Cluster) bool { return c.Name == name }); i >= 0 {
			return &fleet.Items[i]
		}
		return nil
	}, err
}

// follow updates a running check from its cluster. It retries errors until the policy's timeout.
func (c *Controller) follow(ctx context.Context, policy *v1alpha1.BackupPolicy, check *v1alpha1.RestoreCheck) error {
	var dataset v1alpha1.Dataset
	err := c.config.Hub.Get(ctx, client.ObjectKey{Namespace: policy.Namespace, Name: check.Dataset}, &dataset)
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	// After a failover to the check's cluster, the application needs that cluster's capacity.
	if err != nil || dataset.Status.Primary == check.Cluster || !slices.Contains(policy.Spec.Stores, check.Store) ||
		!slices.Contains(policy.Spec.Check.Clusters, check.Cluster) {
		cancel(&policy.Status)
		return nil
	}
	observed, err := c.drive(ctx, policy, &dataset, *check)
	if ctx.Err() != nil {
		return ctx.Err()
	} else if err != nil {
		observed.Message = err.Error()
	}
	check.Message, check.RestoreSeconds = fmt.Sprintf("%.*s", maxMessageLength, observed.Message), int32(observed.Duration.Seconds())
	switch {
	case observed.Phase == restore.PhaseSucceeded:
		check.Phase = v1alpha1.RestoreCheckPassed
	case observed.Phase == restore.PhaseFailed:
		check.Phase = v1alpha1.RestoreCheckFailed
	case time.Since(check.StartedAt.Time) > policy.Spec.Timeout():
		check.Phase, check.Message = v1alpha1.RestoreCheckFailed, "spec.timeoutSeconds has passed. The last state was: "+check.Message
	default:
		return nil
	}
	check.FinishedAt = new(metav1.Now())
	check.Signature, err = restore.SignCheck(c.config.Signer, policy, *check)
	return err
}

func (c *Controller) recordEvent(ctx context.Context, policy *v1alpha1.BackupPolicy, check v1alpha1.RestoreCheck) {
	kind, reason := corev1.EventTypeWarning, v1alpha1.ReasonRestoreCheckFailed
	if check.Phase == v1alpha1.RestoreCheckPassed {
		kind, reason = corev1.EventTypeNormal, v1alpha1.ReasonRestoreCheckPassed
	}
	err := c.config.Hub.Create(ctx, component.NewEvent("tripod-backup", "BackupPolicy", policy,
		corev1.Event{Type: kind, Reason: reason, Message: fmt.Sprintf("%.1000s", describe(check))}))
	if err != nil {
		c.config.Log.Debug("cannot record the Event of a restore check", "policy", policy.Name, "error", err)
	}
}
