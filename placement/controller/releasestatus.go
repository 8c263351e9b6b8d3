package controller

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// These are the reasons of the condition Released.
const (
	reasonReleased           = "Released"
	reasonAwaitingRelease    = "AwaitingRelease"
	reasonAwaitingImages     = "AwaitingImages"
	reasonReleaseProgressing = "ReleaseProgressing"
	reasonReleasePaused      = "ReleasePaused"
	reasonReleaseFailed      = "ReleaseFailed"
	reasonReleaseHalted      = "ReleaseHalted"
	reasonReleaseRolledBack  = "ReleaseRolledBack"
)

// releasedCondition returns the reason and the message of the condition Released. recorded is true if the latest
// revision matches the templates.
func (b *placementState) releasedCondition(recorded bool) metav1.Condition {
	condition := func(reason, format string, args ...any) metav1.Condition {
		return metav1.Condition{Reason: reason, Message: fmt.Sprintf(format, args...)}
	}
	switch s, refused := b.staging.next, b.staging.refused; {
	case b.blocker != nil:
		return condition(revision.ReasonReleaseBlocked, "new changes cannot be released, because %s", b.blocker.message)
	case s == nil && b.staging.requiresApprovals() && refused != nil:
		return condition(v1alpha1.ReasonRevisionRefused, "nothing can be released, because %v", refused)
	case s == nil && b.staging.requiresApprovals():
		return condition(v1alpha1.ReasonCollectingChanges, "the hub is storing the Placement's first revision, which contains only what the clusters already run")
	case s == nil && refused != nil:
		return condition(v1alpha1.ReasonRevisionRefused, "changes still reach all clusters at once, because %v", refused)
	case s == nil && len(b.staging.draft.Templates) == 0:
		return condition(reasonReleased, "the Placement selects no objects that need a release")
	case s == nil:
		return condition(v1alpha1.ReasonCollectingChanges, "the hub is storing the Placement's first revision. Until then, changes reach all clusters at once")
	case slices.ContainsFunc(s.PendingRollbacks, func(r v1alpha1.PendingRollback) bool { return r.Overdue }):
		return condition(v1alpha1.ReasonRollbackIncomplete, "%s%s", s.Message, pendingRollback(s))
	case !recorded && refused != nil:
		return condition(v1alpha1.ReasonRevisionRefused, "the latest changes cannot be released, because %v", refused)
	case !recorded:
		return condition(v1alpha1.ReasonCollectingChanges,
			"the Placement's objects have changed. The hub stores them as a revision after %d seconds without further changes",
			b.p.Spec.Release.DebounceSeconds)
	case s.Phase == v1alpha1.ReleaseProgressing:
		return condition(reasonReleaseProgressing, "%s", s.Message)
	case s.Phase == v1alpha1.ReleasePaused:
		return condition(reasonReleasePaused, "%s", s.Message)
	case s.Phase == v1alpha1.ReleaseHalted:
		return condition(reasonReleaseHalted, "%s", s.Message)
	case b.staging.unapproved != nil:
		return condition(reasonAwaitingImages, "%v", b.staging.unapproved)
	case s.LatestRevision == s.StableRevision:
		return condition(reasonReleased, "revision %d is released to all clusters", s.StableRevision)
	case s.Revision(s.LatestRevision).RejectedBy != "":
		return condition(v1alpha1.ReasonApprovalRejected, "%v", releaseorder.CheckNotRejected(b.withNextRelease(), s.LatestRevision))
	case s.Revision(s.LatestRevision).Phase == v1alpha1.ReleasePending && b.staging.requiresApprovals():
		return condition(v1alpha1.ReasonApprovalRequired, "revision %d is not released yet, because %v", s.LatestRevision, b.checkWithoutOrder(s.LatestRevision))
	case s.Revision(s.LatestRevision).Phase == v1alpha1.ReleasePending:
		return condition(reasonAwaitingRelease, "revision %d is not released yet. To release it, run `tripodctl release start %s`", s.LatestRevision, b.key())
	case s.Phase == v1alpha1.ReleaseFailed:
		return condition(reasonReleaseFailed, "%s%s", s.Message, pendingRollback(s))
	case len(s.PendingRollbacks) > 0:
		return condition(reasonReleaseRolledBack, "%s%s", s.Message, pendingRollback(s))
	default:
		return condition(reasonReleaseRolledBack, "the clusters were rolled back to revision %d, but the objects on the hub still match revision %d. "+
			"Revert or fix those objects, because the next release will include them", s.StableRevision, s.LatestRevision)
	}
}

// pendingRollback returns the sentences about the first cluster whose rollback is not verified, or an empty string.
func pendingRollback(s *v1alpha1.ReleaseStatus) string {
	if len(s.PendingRollbacks) == 0 {
		return ""
	}
	return fmt.Sprintf(". The rollback is not complete in cluster %s. %s", s.PendingRollbacks[0].Cluster, s.PendingRollbacks[0].Message)
}

// stalled reports whether the current templates will not be released unless a user intervenes.
func (s *staging) stalled() bool {
	reasons := []string{
		reasonReleaseFailed, reasonReleaseHalted, reasonReleaseRolledBack, v1alpha1.ReasonRevisionRefused, v1alpha1.ReasonApprovalRejected,
		revision.ReasonReleaseBlocked, v1alpha1.ReasonRollbackIncomplete,
	}
	return slices.Contains(reasons, s.released.Reason)
}

// describeRelease sets the conditions Released, Reconciling and Stalled, and status.blockedReleases.
func (sw *statusWriter) describeRelease(b *placementState, p *v1alpha1.Placement) {
	if p.Status.BlockedReleases = ""; b.staging != nil && b.staging.released.Reason == revision.ReasonReleaseBlocked {
		p.Status.BlockedReleases = b.staging.blocked
	}
	var wanted map[string]metav1.ConditionStatus
	switch s := b.staging; {
	case s == nil:
	case s.released.Reason == reasonReleased:
		wanted = map[string]metav1.ConditionStatus{v1alpha1.ConditionReleased: metav1.ConditionTrue}
	case s.stalled():
		wanted = map[string]metav1.ConditionStatus{v1alpha1.ConditionReleased: metav1.ConditionFalse, v1alpha1.ConditionStalled: metav1.ConditionTrue}
	default:
		wanted = map[string]metav1.ConditionStatus{v1alpha1.ConditionReleased: metav1.ConditionFalse, v1alpha1.ConditionReconciling: metav1.ConditionTrue}
	}
	for _, kind := range []string{v1alpha1.ConditionReleased, v1alpha1.ConditionReconciling, v1alpha1.ConditionStalled} {
		if status, has := wanted[kind]; has {
			sw.set(p, kind, status, b.staging.released.Reason, b.staging.released.Message)
		} else {
			sw.unset(p, kind)
		}
	}
}

// releasedEventTypes lists the reasons of the condition Released that cause an Event, although no release changes its phase.
var releasedEventTypes = map[string]string{
	v1alpha1.ReasonRevisionRefused:    corev1.EventTypeWarning,
	v1alpha1.ReasonApprovalRejected:   corev1.EventTypeWarning,
	v1alpha1.ReasonApprovalRequired:   corev1.EventTypeNormal,
	v1alpha1.ReasonRollbackIncomplete: corev1.EventTypeWarning,
}

// recordReleaseEvents writes an Event for each new revision, stage and phase.
func (t *term) recordReleaseEvents(before, p *v1alpha1.Placement) {
	if now := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReleased); now != nil && releasedEventTypes[now.Reason] != "" {
		if had := meta.FindStatusCondition(before.Status.Conditions, now.Type); had == nil || had.Reason != now.Reason {
			t.recordEvent(p, releasedEventTypes[now.Reason], now.Reason, now.Message)
		}
	}
	had, now := before.Status.Release, p.Status.Release
	if had == nil || now == nil {
		return
	}
	if r := now.Revision(now.LatestRevision); r != nil && had.Revision(r.Number) == nil {
		if t.recordEvent(p, corev1.EventTypeNormal, "RevisionCreated", fmt.Sprintf("the hub stored revision %d (%s)", r.Number, r.Changes)); r.Warning != "" {
			t.recordEvent(p, corev1.EventTypeWarning, "PodsNotRestarted", fmt.Sprintf("in revision %d, %s", r.Number, r.Warning))
		}
	}
	if len(now.RestoredSecrets) > 0 && !slices.Equal(had.RestoredSecrets, now.RestoredSecrets) {
		t.recordEvent(p, corev1.EventTypeWarning, "SecretsRestored", revision.SecretsWarning(now.RestoredSecrets))
	}
	sameStages := slices.EqualFunc(had.Stages, now.Stages, func(a, b v1alpha1.ReleaseStage) bool { return a.Phase == b.Phase })
	if sameStages && had.Phase == now.Phase && had.TargetRevision == now.TargetRevision {
		return
	}
	switch now.Phase {
	case v1alpha1.ReleaseProgressing:
		t.recordEvent(p, corev1.EventTypeNormal, reasonReleaseProgressing, now.Message)
	case v1alpha1.ReleaseSucceeded:
		t.recordEvent(p, corev1.EventTypeNormal, reasonReleased, now.Message)
	case v1alpha1.ReleasePaused:
		t.recordEvent(p, corev1.EventTypeWarning, reasonReleasePaused, now.Message)
	case v1alpha1.ReleaseHalted:
		t.recordEvent(p, corev1.EventTypeWarning, reasonReleaseHalted, now.Message)
	case v1alpha1.ReleaseFailed:
		t.recordEvent(p, corev1.EventTypeWarning, reasonReleaseFailed, now.Message)
	default:
		t.recordEvent(p, corev1.EventTypeWarning, reasonReleaseRolledBack, now.Message)
	}
}

// awaitsRelease reports whether a template's status must show the release instead of the template's copies. Unchanged
// workloads wait too, because deployment tools cannot wait for a ConfigMap or an override.
func (tm *templateMirror) awaitsRelease(b *placementState, id delta.ID) bool {
	s := b.staging
	if s == nil || s.next == nil || s.draft.Templates[id] == nil || s.released.Reason == reasonReleased {
		return false
	}
	stable := tm.catalog.Content(tm.name, s.next.Revision(s.next.StableRevision))
	return mirror.IsWorkload(id.Group, id.Kind) || stable == nil || stable.Fingerprints[id] != s.fingerprints[id]
}

// unreleasedStatus returns the status of a template for which awaitsRelease is true.
func (tm *templateMirror) unreleasedStatus(b *placementState, id delta.ID, divided bool) map[string]any {
	var failure string
	if b.staging.stalled() {
		failure = b.staging.released.Message
	}
	copies, _ := tm.unappliedCopies(b, id)
	return mirror.Unreleased(b.staging.live[id], copies, divided, failure != "",
		cmp.Or(failure, "the latest changes have not been released to all clusters yet. See `tripodctl release status "+b.key()+"`"))
}
