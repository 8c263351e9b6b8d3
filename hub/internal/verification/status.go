package verification

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/verify"
)

// maxText is the limit of the status's text fields.
const maxText = 512

// update applies change to the current Dataset and writes its status. The failover engine writes
// the same status, so a conflict is retried.
func (j *job) update(ctx context.Context, change func(*v1alpha1.Dataset) error) (d *v1alpha1.Dataset, err error) {
	backoff := retry.DefaultRetry
	backoff.Steps = 20
	err = retry.RetryOnConflict(backoff, func() error {
		d = &v1alpha1.Dataset{}
		if err := j.Hub.Get(ctx, j.name, d); err != nil {
			return err
		}
		if d.UID != j.uid {
			return errors.New("the Dataset was deleted and re-created while its replicas were being compared with the primary")
		}
		if err := change(d); err != nil {
			return err
		}
		return j.Hub.Status().Update(ctx, d)
	})
	return d, err
}

func (j *job) updateStatus(ctx context.Context, change func(*v1alpha1.VerificationStatus)) (*v1alpha1.Dataset, error) {
	return j.update(ctx, func(d *v1alpha1.Dataset) error {
		if d.Status.Verification == nil {
			return errors.New("the result of comparing the replica with the primary cannot be saved, " +
				"because the Dataset's status.verification was removed in the meantime")
		}
		change(d.Status.Verification)
		return nil
	})
}

// record stores a replica's final result and reports it in an Event.
func (j *job) record(ctx context.Context, d *v1alpha1.Dataset, cluster string, report verify.Report) error {
	result := resultOf(cluster, report)
	if _, err := j.updateStatus(ctx, func(status *v1alpha1.VerificationStatus) { setResult(status, result) }); err != nil {
		return err
	}
	j.Log.Info("finished comparing a replica with its primary", "dataset", j.name.String(), "cluster", cluster, "result", string(result.Result))
	kind := corev1.EventTypeWarning
	if result.Result == v1alpha1.VerificationEqual {
		kind = corev1.EventTypeNormal
	}
	event := component.NewEvent("tripod-verification", "Dataset", d, corev1.Event{Type: kind, Reason: "Verification" + string(result.Result),
		Message: truncate(fmt.Sprintf("replica in cluster %s: %s", cluster, result.Summary()), 2*maxText)})
	if err := j.Hub.Create(ctx, event); err != nil {
		j.Log.Debug("cannot create the Kubernetes event for a replica verification", "dataset", j.name.String(), "error", err)
	}
	return nil
}

func resultOf(cluster string, report verify.Report) v1alpha1.ReplicaVerification {
	r := v1alpha1.ReplicaVerification{Cluster: cluster, Result: v1alpha1.VerificationIncomplete, CheckedAt: metav1.Now(), CopyID: truncate(report.CopyID, 64),
		EqualTables: report.EqualTables, EqualRows: report.Rows, DifferentTables: report.DifferentTables, SkippedTables: report.SkippedTables,
		Differences: findingsOf(report.Differences), Skipped: findingsOf(report.Skipped)}
	if report.Err != nil {
		r.Message = truncate(report.Err.Error(), maxText)
	}
	if report.DifferentTables > 0 {
		r.Result = v1alpha1.VerificationDifferent
	} else if report.Equal() {
		r.Result = v1alpha1.VerificationEqual
	}
	return r
}

func findingsOf(found []verify.Finding) (findings []v1alpha1.TableFinding) {
	for _, f := range found {
		findings = append(findings, v1alpha1.TableFinding{
			Table: truncate(f.Table, maxText), KeyRange: truncate(f.KeyRange, maxText), Message: truncate(f.Message, maxText)})
	}
	return findings
}

// setResult never lets an incomplete verification clear a difference, and keeps the approval to
// re-clone the same copy.
func setResult(status *v1alpha1.VerificationStatus, result v1alpha1.ReplicaVerification) {
	old := status.Replica(result.Cluster)
	switch {
	case old == nil:
		status.Replicas = append(status.Replicas, result)
	case old.Result == v1alpha1.VerificationDifferent && result.Result == v1alpha1.VerificationIncomplete:
		old.Message = truncate("the replica differed from the primary, and a later verification was incomplete: "+result.Summary(), maxText)
	default:
		if result.Result == v1alpha1.VerificationDifferent && result.CopyID == old.CopyID {
			result.RecloneApprovedAt = old.RecloneApprovedAt
		}
		*old = result
	}
}
