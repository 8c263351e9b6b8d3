package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// pass is one look at one policy.
type pass struct {
	*term
	policy    v1alpha1.BackupPolicy
	namespace corev1.Namespace
	fleet     v1alpha1.ClusterList
}

// pass returns when the policy is to be looked at again; 0 if it is gone or does not use Velero.
func (t *term) pass(ctx context.Context, name types.NamespacedName) (time.Duration, error) {
	p := &pass{term: t}
	if err := t.hub.Get(ctx, name, &p.policy); apierrors.IsNotFound(err) {
		t.sweepSoon() // not before now: the pass before this one may have begun a check
		t.targetsCheckedAt.Delete(name)
		return 0, nil
	} else if err != nil {
		return 0, err
	} else if p.policy.IsContinuous() {
		return 0, nil
	}
	if err := errors.Join(t.hub.Get(ctx, client.ObjectKey{Name: name.Namespace}, &p.namespace), t.hub.List(ctx, &p.fleet)); err != nil {
		return 0, err
	}
	s := &backup.Snapshot{Policy: &p.policy, Reports: p.driveAll(ctx)}
	app, datasets, err := p.application(ctx)
	if err != nil {
		return 0, err
	}
	s.Source = backup.SourceOf(&p.policy, app, datasets, p.fleet.Items)
	s.Locations = t.clusters.locations(ctx, backup.Concerned(&p.policy, s.Source, datasets))
	s.Targets = backup.Targets(datasets)
	s.TargetProblems = p.checkTargets(ctx, s)
	s.Now, s.RetentionFault = time.Now(), t.retentionFault(&p.policy)
	expired := func(b v1alpha1.Backup) bool { return b.Phase == v1alpha1.BackupGood && !s.Now.Before(b.ExpiresAt.Time) }
	if slices.ContainsFunc(p.policy.Status.Backups, expired) {
		if s.Restores, err = t.restores(ctx, name.Namespace); err != nil {
			return 0, err
		}
	}
	if err := p.commit(ctx, backup.Next(s)); err != nil {
		return 0, err
	}
	if slices.ContainsFunc(p.policy.Status.Backups, backup.UnderWay) {
		return busyEvery, nil
	}
	return idleEvery, nil
}

// driveAll asks for all backups at one time: in a row, clusters that do not answer would use up
// the time of every pass.
func (p *pass) driveAll(ctx context.Context) map[string]backup.Report {
	backups := slices.DeleteFunc(slices.Clone(p.policy.Status.Backups), func(b v1alpha1.Backup) bool { return !backup.UnderWay(b) })
	found := make([]backup.Report, len(backups))
	var work sync.WaitGroup
	for i, b := range backups {
		work.Go(func() { found[i] = p.drive(ctx, b) })
	}
	work.Wait()
	reports := map[string]backup.Report{}
	for i, b := range backups {
		reports[b.Name] = found[i]
	}
	return reports
}

// drive has a cluster do what a committed backup's phase stands for. What cannot be asked now
// is asked again until the backup's time is over.
func (p *pass) drive(ctx context.Context, b v1alpha1.Backup) backup.Report {
	ctx, cancel := context.WithTimeout(ctx, callWithin)
	defer cancel()
	name, work := b.Cluster, p.take
	if b.Phase == v1alpha1.BackupChecking {
		name, work = b.CheckedIn, p.check
	}
	cluster, err := p.clusters.of(name)
	var report backup.Report
	if err == nil {
		report, err = work(ctx, cluster, b)
	}
	if err != nil {
		return unasked(name, err)
	}
	return report
}

// unasked is the report of a cluster that could not be asked.
func unasked(cluster string, err error) backup.Report {
	report := backup.Report{Message: fmt.Sprintf("error in cluster %s: %v", cluster, err)}
	if apierrors.IsForbidden(err) {
		report.Message += ". The cluster's agent needs the permissions of its \"backups\" feature: see `tripodctl agent-manifest --help`"
	}
	return report
}

// take backs up no namespace that the cluster has not lent to the policy's.
func (p *pass) take(ctx context.Context, cluster velero.Cluster, b v1alpha1.Backup) (backup.Report, error) {
	var there corev1.Namespace
	ours := v1alpha1.HubNamespace{Name: p.namespace.Name, UID: p.namespace.UID}
	switch err := cluster.Get(ctx, client.ObjectKey{Name: ours.Name}, &there); {
	case apierrors.IsNotFound(err):
		return backup.Report{Outcome: backup.Failed, Message: fmt.Sprintf("cluster %s has no namespace %s", b.Cluster, ours.Name)}, nil
	case err != nil:
		return backup.Report{}, err
	case !ours.Has(there.Labels):
		return backup.Report{Outcome: backup.Failed, Message: fmt.Sprintf("in cluster %s, %s", b.Cluster, ours.Refusal(there.Labels))}, nil
	}
	return cluster.Take(ctx, &p.policy, b)
}

func (p *pass) check(ctx context.Context, cluster velero.Cluster, b v1alpha1.Backup) (backup.Report, error) {
	return cluster.Check(ctx, velero.Check{Policy: &p.policy, Backup: b, Classes: p.classes(b.CheckedIn).Changes(p.classes(b.Cluster)),
		Restricted: restricted(&p.namespace)})
}

func (p *pass) classes(cluster string) v1alpha1.StorageClasses {
	for i := range p.fleet.Items {
		if c := &p.fleet.Items[i]; c.Name == cluster {
			return c.Spec.StorageClasses
		}
	}
	return nil
}

// application is nil if there is none; a dataset that is missing is left out.
func (p *pass) application(ctx context.Context) (*v1alpha1.Application, []v1alpha1.Dataset, error) {
	app := &v1alpha1.Application{}
	if err := p.hub.Get(ctx, client.ObjectKey{Namespace: p.policy.Namespace, Name: p.policy.Spec.Application}, app); err != nil {
		return nil, nil, client.IgnoreNotFound(err)
	}
	var datasets []v1alpha1.Dataset
	for _, name := range app.DatasetNames() {
		var d v1alpha1.Dataset
		if err := p.hub.Get(ctx, client.ObjectKey{Namespace: app.Namespace, Name: name}, &d); err == nil {
			datasets = append(datasets, d)
		} else if !apierrors.IsNotFound(err) {
			return nil, nil, err
		}
	}
	return app, datasets, nil
}

// commit writes the status at the version that it was derived from, and then tells of it.
func (p *pass) commit(ctx context.Context, next v1alpha1.BackupPolicyStatus) error {
	before := p.policy.Status
	if equality.Semantic.DeepEqual(&before, &next) {
		return nil
	}
	p.policy.Status = next
	if err := p.hub.Status().Update(ctx, &p.policy); apierrors.IsConflict(err) {
		return nil // the change that came in between brings another pass
	} else if err != nil {
		return fmt.Errorf("cannot write the status: %w", err)
	}
	p.reportWarnings(ctx, &before, &next)
	p.reportRetention(ctx, before.Backups, next.Backups)
	for _, was := range before.Backups {
		i := slices.IndexFunc(next.Backups, func(b v1alpha1.Backup) bool { return b.Name == was.Name })
		if !backup.UnderWay(was) || i < 0 || next.Backups[i].Phase == was.Phase {
			continue
		}
		switch b := next.Backups[i]; b.Phase {
		case v1alpha1.BackupGood:
			message := fmt.Sprintf("backup %s was test-restored in cluster %s, and has passed its check", b.Name, b.CheckedIn)
			if meta.IsStatusConditionFalse(next.Conditions, v1alpha1.ConditionRestorable) {
				message += ". However, not every cluster is ready for a restore. See the policy's condition Restorable"
			}
			p.tell(ctx, corev1.EventTypeNormal, "BackupGood", message)
		case v1alpha1.BackupFailed:
			p.tell(ctx, corev1.EventTypeWarning, "BackupFailed", fmt.Sprintf("backup %s has failed: %s", b.Name, b.Message))
		}
		p.sweepSoon()
	}
	return nil
}

// reportWarnings records an Event for each new problem that does not fail a backup.
func (p *pass) reportWarnings(ctx context.Context, before, after *v1alpha1.BackupPolicyStatus) {
	if after.HookWarning != "" && after.HookWarning != before.HookWarning {
		p.tell(ctx, corev1.EventTypeWarning, "BackupHooksIncomplete", after.HookWarning)
	}
	const restorable = v1alpha1.ConditionRestorable
	if meta.IsStatusConditionFalse(after.Conditions, restorable) && !meta.IsStatusConditionFalse(before.Conditions, restorable) {
		p.tell(ctx, corev1.EventTypeWarning, "BackupNotRestorable", meta.FindStatusCondition(after.Conditions, restorable).Message)
	}
}

// tell writes an event for people; one that cannot be written is dropped.
func (p *pass) tell(ctx context.Context, kind, reason, message string) {
	const most = 1024
	now := metav1.Now()
	err := p.hub.Create(ctx, &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: p.policy.Namespace, GenerateName: p.policy.Name + "."},
		InvolvedObject: corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion.String(), Kind: "BackupPolicy",
			Namespace: p.policy.Namespace, Name: p.policy.Name, UID: p.policy.UID},
		Type: kind, Reason: reason, Message: strings.ToValidUTF8(message[:min(len(message), most)], ""),
		Count: 1, FirstTimestamp: now, LastTimestamp: now, Source: corev1.EventSource{Component: "tripod-backup"},
	})
	if err != nil {
		p.Log.Debug("cannot record a Kubernetes Event for a backup policy", "about", p.policy.Name, "error", err)
	}
}
