package restorecheck

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/crontab"
)

// historyLength is the number of checks that the status keeps, besides the latest one of each archive.
const historyLength = 20

func hasCheck(policy *v1alpha1.BackupPolicy) bool {
	return policy.IsContinuous() && policy.Spec.Check.Image != ""
}

// running returns the policy's only running check, or nil.
func running(status *v1alpha1.BackupPolicyStatus) *v1alpha1.RestoreCheck {
	if i := slices.IndexFunc(status.RestoreChecks, func(c v1alpha1.RestoreCheck) bool { return c.Phase == v1alpha1.RestoreCheckRunning }); i >= 0 {
		return &status.RestoreChecks[i]
	}
	return nil
}

// latest returns the latest finished check of an archive, or the zero value.
func latest(status *v1alpha1.BackupPolicyStatus, dataset, store string) v1alpha1.RestoreCheck {
	for _, check := range slices.Backward(status.RestoreChecks) {
		if check.Dataset == dataset && check.Store == store && check.Phase != v1alpha1.RestoreCheckRunning {
			return check
		}
	}
	return v1alpha1.RestoreCheck{}
}

// dueArchives returns the archives to check now, the least recently checked first. An archive is due if it has never been
// checked, if a user has requested it, or if the schedule has passed since its Dataset's last check in any store.
func dueArchives(policy *v1alpha1.BackupPolicy, now time.Time) (due []v1alpha1.Archive, _ error) {
	schedule, err := crontab.Parse(cmp.Or(policy.Spec.Continuous.CheckCron, "@daily"))
	if err != nil {
		return nil, fmt.Errorf("spec.continuous.checkCron is invalid: %w", err)
	}
	lastStart := map[string]time.Time{}
	for _, check := range policy.Status.RestoreChecks {
		lastStart[check.Dataset] = check.StartedAt.Time
	}
	request := policy.Annotations[v1alpha1.AnnotationCheckRequest]
	for _, a := range policy.Status.Archives {
		last, next := latest(&policy.Status, a.Dataset, a.Store), schedule.Next(lastStart[a.Dataset].UTC())
		if len(a.Intervals) > 0 && (last.Name == "" || request != "" && request != last.Request || !next.IsZero() && !next.After(now)) {
			due = append(due, a)
		}
	}
	slices.SortStableFunc(due, func(a, b v1alpha1.Archive) int {
		return latest(&policy.Status, a.Dataset, a.Store).StartedAt.Compare(latest(&policy.Status, b.Dataset, b.Store).StartedAt.Time)
	})
	return due, nil
}

// randomTarget maps a fraction in [0, 1) evenly to the intervals. If possible, it avoids the times before notBefore, whose base
// backup could expire during the check.
func randomTarget(intervals []archive.Interval, notBefore time.Time, fraction float64) time.Time {
	target := intervals[len(intervals)-1].To
	var total time.Duration
	var parts []archive.Interval
	for _, part := range intervals {
		if part.From.Before(notBefore) {
			part.From = notBefore
		}
		if part.To.After(part.From) {
			parts, total = append(parts, part), total+part.To.Sub(part.From)
		}
	}
	offset := time.Duration(fraction * float64(total))
	for _, part := range parts {
		if offset <= part.To.Sub(part.From) {
			return part.From.Add(offset).Truncate(time.Microsecond)
		}
		offset -= part.To.Sub(part.From)
	}
	return target
}

// chooseCluster returns the first ready cluster of spec.check that does not have the Dataset's primary, or "".
func chooseCluster(policy *v1alpha1.BackupPolicy, dataset *v1alpha1.Dataset, cluster func(name string) *v1alpha1.Cluster) string {
	for _, name := range policy.Spec.Check.Clusters {
		if c := cluster(name); c != nil && name != dataset.Status.Primary && meta.IsStatusConditionTrue(c.Status.Conditions, v1alpha1.ConditionReady) {
			return name
		}
	}
	return ""
}

// prune drops old checks, except the latest one of each archive.
func prune(status *v1alpha1.BackupPolicyStatus) {
	var kept []v1alpha1.RestoreCheck
	for i, check := range status.RestoreChecks {
		if i >= len(status.RestoreChecks)-historyLength ||
			status.Archive(check.Dataset, check.Store) != nil && latest(status, check.Dataset, check.Store).Name == check.Name {
			kept = append(kept, check)
		}
	}
	status.RestoreChecks = kept
}

// verdict returns the condition RestoreVerified. blocked says why a due check cannot start.
func verdict(status *v1alpha1.BackupPolicyStatus, blocked string) metav1.Condition {
	condition := func(status metav1.ConditionStatus, reason, message string) metav1.Condition {
		return metav1.Condition{Type: v1alpha1.ConditionRestoreVerified, Status: status, Reason: reason, Message: message}
	}
	pending := ""
	if len(status.Archives) == 0 {
		pending = "no archive exists yet"
	}
	for _, a := range status.Archives {
		switch check := latest(status, a.Dataset, a.Store); check.Phase {
		case v1alpha1.RestoreCheckFailed:
			return condition(metav1.ConditionFalse, v1alpha1.ReasonRestoreCheckFailed, describe(check))
		case "":
			pending = fmt.Sprintf("Dataset %s has not been restored from the store %s yet", a.Dataset, a.Store)
		}
	}
	if blocked != "" {
		return condition(metav1.ConditionFalse, v1alpha1.ReasonRestoreCheckBlocked, blocked)
	} else if pending != "" {
		return condition(metav1.ConditionUnknown, v1alpha1.ReasonRestoreCheckPending, pending)
	}
	return condition(metav1.ConditionTrue, v1alpha1.ReasonRestoreCheckPassed, "the latest restore check of every archive has passed")
}

// describe is the text of a finished check's Event.
func describe(check v1alpha1.RestoreCheck) string {
	subject := fmt.Sprintf("the restore of Dataset %s from the store %s to %s in cluster %s",
		check.Dataset, check.Store, check.Target.UTC().Format(time.RFC3339), check.Cluster)
	if check.Phase == v1alpha1.RestoreCheckPassed {
		return fmt.Sprintf("%s took %d s, and has passed its check", subject, check.RestoreSeconds)
	}
	return fmt.Sprintf("%s has failed: %s. To repeat it, change the policy's annotation %s", subject, check.Message, v1alpha1.AnnotationCheckRequest)
}
