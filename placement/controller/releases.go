package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/imagecontroller"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/internal/release/staged"
)

// releaser advances the releases of staged placements. Each placement's state of release is its staging.
type releaser struct {
	*scope
	assignment *assignment
	revisions  *revisionStore
}

// stage computes a staged placement's next release status and selection. It runs before scheduling.
func (rl *releaser) stage(ctx context.Context, b *placementState) error {
	s, committed := b.staging, b.p.Status.Release
	if s == nil || b.err != nil {
		return nil
	}
	if b.blocker != nil && !b.storedRevisionsOnly() {
		s.timers, s.blocked, b.undescribed = release.Timers{}, v1alpha1.BlockedAll, true
		s.released.Reason, s.released.Message = revision.ReasonReleaseBlocked, "releases and rollbacks are blocked, because "+b.blocker.message
		return nil
	}
	if _, err := rl.revisions.revisionsInUse(b, committed); err != nil {
		return err
	}
	if err := rl.readRequiredApprovals(b); err != nil {
		return err
	}
	if b.undecided || committed.InProgress() || len(s.inherited) > 0 {
		draft, err := rl.revisions.currentDraft(ctx, b)
		if err != nil {
			return err
		}
		if s.requiresApprovals() {
			s.inherited = b.withholdFromFirstRevision(&draft)
		} else {
			s.inherited = rl.assignment.inheritReleasedTemplates(b, &draft)
		}
		if s.draft.Templates == nil || !sameContent(&draft, &s.draft) {
			s.changedAt, s.stored, s.refused, b.undecided = time.Now(), nil, nil, true
		}
		if s.draft = draft; len(s.inherited) > 0 {
			s.changedAt = time.Time{} // the previous placement's decisions wait for the baseline
		}
	}
	s.next, s.unapproved = committed.DeepCopy(), nil
	orderErr := rl.readOrder(ctx, b)
	rl.scheduleRetry(ctx, orderErr) // scheduling continues with the committed assignments
	// A revision with inherited templates is only their baseline, and the next one has the live templates.
	recorded := b.blocker == nil && rl.revisions.recordDraft(ctx, b) && len(s.inherited) == 0
	if s.next != nil {
		s.next.Pods, s.next.Workloads = b.p.Spec.Release.Pods, b.p.Spec.Release.Workloads
	}
	if committed != nil && orderErr == nil {
		rl.stepRelease(ctx, b, recorded)
	}
	if released := b.releasedCondition(recorded); released != s.released || !equality.Semantic.DeepEqual(committed, s.next) {
		s.released, s.blocked, b.undecided = released, v1alpha1.BlockedNewChanges, true
		rl.queue.AddAfter(rl.name, debounce) // the next step evaluates what this one commits
	}
	if !b.undecided {
		return nil
	}
	return rl.revisions.selectReleased(b)
}

func (rs *revisionStore) revisionsInUse(b *placementState, status *v1alpha1.ReleaseStatus) (contents []*catalog.Content, _ error) {
	if status != nil && (status.Revision(status.LatestRevision) == nil || status.Revision(status.TargetRevision) == nil) {
		return nil, fmt.Errorf("placement %s is not updated, because its status.release was edited and is invalid. Remove spec.release to reset it", b.key())
	}
	for _, number := range revision.Deployable(status) {
		content := rs.catalog.Content(rs.name, status.Revision(number))
		if content == nil {
			return nil, fmt.Errorf("placement %s is not updated, because the Secret of its revision %d is not loaded. "+
				"If this persists, remove spec.release to deploy the current templates", b.key(), number)
		}
		contents = append(contents, content)
	}
	return contents, nil
}

// stepRelease follows the placement's order. Without one, it starts a release or advances the current release.
func (rl *releaser) stepRelease(ctx context.Context, b *placementState, recorded bool) {
	s, step := b.staging, rl.releaseStep(b, b.previous())
	var frozenUntil time.Time
	step.Frozen, frozenUntil = rl.catalog.ActiveFreeze(rl.name, step.Now)
	committed := b.p.Status.Release
	if committed.InProgress() && committed.Order == nil || len(committed.PendingRollbacks) > 0 {
		rl.observeRelease(b, step)
	}
	switch step.Follow(s.order, b.p); {
	case release.NeedsOrder(s.next):
		request, _ := revision.RequestOf(b.p)
		s.next.ObservedRequest = cmp.Or(request.ID, s.next.ObservedRequest)
	case !rl.startRelease(ctx, b, step, recorded):
		rl.stepAfter(step.Advance(&s.timers))
	}
	if step.Phase == v1alpha1.ReleasePaused && !frozenUntil.IsZero() {
		rl.queue.AddAfter(rl.name, frozenUntil.Sub(step.Now))
	}
	step.Assign()
	rl.stepAfter(step.VerifyRollback(committed, &s.timers))
	if rl.config.CanRetain() {
		rl.stepAfter(step.Retain(committed, retention{rl.catalog, rl.reports, b.p, s.next, b.placed}, &s.timers))
	}
	noteRestoredSecrets(rl.catalog, b.p, s.next)
}

// startRelease starts or refuses the release for a request or for a new revision, and reports whether it has done so.
// A refusal waits until the current release has ended, because it must change no assignment.
func (rl *releaser) startRelease(ctx context.Context, b *placementState, step release.Step, recorded bool) bool {
	request, due := rl.dueRequest(b, recorded)
	if !due {
		isNew := step.LatestRevision != b.p.Status.Release.LatestRevision || step.Revision(step.LatestRevision).Phase == v1alpha1.ReleasePending
		if !recorded || !isNew || step.Policy.Trigger != v1alpha1.ReleaseAutomatic || b.checkWithoutOrder(step.LatestRevision) != nil {
			return false
		}
		request = revision.Request{}
	}
	number := cmp.Or(request.Revision, step.LatestRevision)
	// An automatic release waits, because a pipeline may sign an image after it has applied the manifests.
	unapproved := imagecontroller.CheckRelease(rl.catalog, b.withNextRelease(), number, nil)
	if unapproved != nil && (!due || errors.Is(unapproved, images.ErrPending)) {
		b.staging.unapproved = fmt.Errorf("revision %d is not released yet, because %w", number, unapproved)
		if due {
			step.ObservedRequest = b.p.Status.Release.ObservedRequest
		}
		return false
	}
	switch err := cmp.Or(unapproved, rl.checkRelease(ctx, b, step, number)); {
	case err == nil:
		step.Start(number, request.SkipUnavailable)
	case step.InProgress() || errors.Is(err, staged.ErrNotLoaded) || errors.Is(err, errStaleCache):
		step.ObservedRequest = b.p.Status.Release.ObservedRequest
		return false
	default:
		step.Refuse(number, err)
	}
	return true
}

// checkRelease returns why a revision cannot be released without an order, or nil.
func (rl *releaser) checkRelease(ctx context.Context, b *placementState, step release.Step, number int64) error {
	if number < step.MinRevision {
		return fmt.Errorf("it is incompatible with a migration that has already started. Release revision %d or a later one", step.MinRevision)
	}
	if err := cmp.Or(releaseorder.CheckNotRejected(b.withNextRelease(), number), b.checkWithoutOrder(number)); err != nil {
		return err
	}
	if number == step.StableRevision || step.InProgress() && number == step.TargetRevision {
		return nil
	}
	var routes v1alpha1.GlobalServiceList
	if err := rl.client.List(ctx, &routes, client.InNamespace(rl.name)); err != nil {
		rl.failed = true
		return errors.Join(errStaleCache, err)
	}
	for _, c := range step.Fleet {
		cluster := rl.catalog.Cluster(c.Name)
		if cluster == nil || c.Idle {
			continue
		}
		change, err := staged.LoadChange(rl.catalog, b.withNextRelease(), rl.cluster(c.Name), cmp.Or(step.AssignedTo(c.Name), step.StableRevision), number)
		if err == nil && step.Pods != nil {
			err = releaseorder.CheckAgent(cluster)
		}
		if err != nil {
			return err
		}
		if err := change.Check(step.Policy, routes.Items); err != nil {
			return err
		}
	}
	return nil
}

// dueRequest marks the placement's request as handled when its turn has come, and returns it if it can be executed.
// A request for the current templates waits for the debounce time, because the catalog may lack the requester's last edit.
func (rl *releaser) dueRequest(b *placementState, recorded bool) (revision.Request, bool) {
	s := b.staging
	request, _ := revision.RequestOf(b.p) // admission has refused an invalid request
	if request.ID == "" || request.ID == s.next.ObservedRequest {
		return request, false
	}
	if request.Revision != 0 {
		s.next.ObservedRequest = request.ID
		return request, s.next.Revision(request.Revision) != nil
	}
	if s.request != request.ID {
		s.request, s.changedAt = request.ID, time.Now()
	}
	if !rl.debounced(b) || !recorded && s.refused == nil {
		return request, false
	}
	s.next.ObservedRequest = request.ID
	return request, recorded
}

// releaseStep returns a step for the clusters that have the placement's objects under a decision.
func (rl *releaser) releaseStep(b *placementState, decision placement.Previous) release.Step {
	step := release.Step{ReleaseStatus: b.staging.next, Policy: *b.p.Spec.Release, Now: rl.config.Now()}
	for _, c := range rl.fleet {
		if _, hasShare := v1alpha1.ShareOf(decision.Shares, c.Name); hasShare || slices.Contains(decision.Left, c.Name) {
			step.Fleet = append(step.Fleet, release.ClusterOf(c, decision.Shares))
		}
	}
	return step
}
