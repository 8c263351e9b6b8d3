package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/revision"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/proto/agent/delta"
)

// stage computes a staged placement's next release status and selection. It runs before scheduling.
func (n *namespace) stage(ctx context.Context, b *placementState) error {
	s, committed := b.staging, b.p.Status.Release
	if s == nil || b.err != nil {
		return nil
	}
	if b.blocker != nil {
		s.timers, b.undescribed = release.Timers{}, true
		s.released.Reason, s.released.Message = revision.ReasonReleaseBlocked, "releases and rollbacks are blocked, because "+b.blocker.message
		return nil
	}
	if _, err := n.revisionsInUse(b, committed); err != nil {
		return err
	}
	if b.undecided || committed.InProgress() {
		draft, err := n.currentDraft(ctx, b)
		if err != nil {
			return err
		}
		if s.draft.Templates == nil || !sameContent(&draft, &s.draft) {
			s.changedAt, s.stored, s.refused, b.undecided = time.Now(), nil, nil, true
		}
		s.draft = draft
	}
	s.next = committed.DeepCopy()
	recorded := n.recordDraft(ctx, b)
	if committed != nil {
		n.stepRelease(b, recorded)
	}
	if released := b.releasedCondition(recorded); released != s.released || !equality.Semantic.DeepEqual(committed, s.next) {
		s.released, b.undecided = released, true
		n.queue.AddAfter(n.name, debounce) // the next step evaluates what this one commits
	}
	if !b.undecided {
		return nil
	}
	return n.selectReleased(b)
}

func (n *namespace) revisionsInUse(b *placementState, status *v1alpha1.ReleaseStatus) (contents []*catalog.Content, _ error) {
	if status != nil && (status.Revision(status.LatestRevision) == nil || status.Revision(status.TargetRevision) == nil) {
		return nil, fmt.Errorf("placement %s is not updated, because its status.release was edited and is invalid. Remove spec.release to reset it", b.key())
	}
	for _, number := range revision.Deployable(status) {
		content := n.catalog.Content(n.name, status.Revision(number))
		if content == nil {
			return nil, fmt.Errorf("placement %s is not updated, because the Secret of its revision %d is not loaded. "+
				"If this persists, remove spec.release to deploy the current templates", b.key(), number)
		}
		contents = append(contents, content)
	}
	return contents, nil
}

// stepRelease starts a release for a request or for a new revision, or else advances the current release.
func (n *namespace) stepRelease(b *placementState, recorded bool) {
	s := b.staging
	step := n.releaseStep(b, b.previous())
	request, due := n.dueRequest(b, recorded)
	isNew := step.LatestRevision != b.p.Status.Release.LatestRevision || step.Revision(step.LatestRevision).Phase == v1alpha1.ReleasePending
	switch {
	case due:
		step.Start(cmp.Or(request.Revision, step.LatestRevision), request.SkipUnavailable)
	case recorded && isNew && step.Policy.Trigger == v1alpha1.ReleaseAutomatic:
		step.Start(step.LatestRevision, false)
	default:
		for i, c := range step.Fleet {
			if step.InProgress() {
				step.Fleet[i].Unhealthy = n.unhealthyObject(b, c.Name)
			}
		}
		if wait := step.Advance(&s.timers); wait > 0 {
			n.queue.AddAfter(n.name, wait)
		}
	}
	step.Assign()
}

// dueRequest marks the placement's request as handled when its turn has come, and returns it if it can be executed.
// A request for the current templates waits for the debounce time, because the catalog may lack the requester's last edit.
func (n *namespace) dueRequest(b *placementState, recorded bool) (revision.Request, bool) {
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
	if !n.debounced(b) || !recorded && s.refused == nil {
		return request, false
	}
	s.next.ObservedRequest = request.ID
	return request, recorded
}

// releaseStep returns a step for the clusters that have the placement's objects under a decision.
func (n *namespace) releaseStep(b *placementState, decision placement.Previous) release.Step {
	step := release.Step{ReleaseStatus: b.staging.next, Policy: *b.p.Spec.Release, Now: n.config.Now()}
	for _, c := range n.fleet {
		cluster := release.Cluster{Name: c.Name, Center: c.Center}
		switch _, hasShare := v1alpha1.ShareOf(decision.Shares, c.Name); {
		case !hasShare && !slices.Contains(decision.Left, c.Name):
			continue
		case c.Maintenance != "":
			cluster.Unavailable = "is under maintenance"
		case c.Lease != placement.LeaseHeld:
			cluster.Unavailable = "is disconnected"
		case !hasShare:
			cluster.Unavailable, cluster.Idle = "has no share", true
		}
		step.Fleet = append(step.Fleet, cluster)
	}
	return step
}

// unhealthyObject describes a staged object that is not healthy under the committed decision, or returns an empty
// string. A report about an earlier decision counts as unhealthy.
func (n *namespace) unhealthyObject(b *placementState, cluster string) string {
	var failures, unreported []string
	for id := range b.placed.entries {
		entry, _ := b.placed.get(id)
		switch o, counter := n.reports.of(cluster, id).GetObject(), b.counters[cluster]; {
		case entry.StagedVersion == 0 || n.catalog.Omits(b.p, entry, cluster):
		case counter != nil && counter.refused[id] != "":
			failures = append(failures, counter.refused[id])
		case o.GetPlacement() != b.key() || !isCurrent(o, b.key(), &b.p.Status, b.p.Status.RevisionOf(entry, cluster), 0):
			unreported = append(unreported, fmt.Sprintf("The cluster has not confirmed the update of %s %s", id.Kind, id.Name))
		case !o.GetApplied() || !o.GetHealthy() && !n.ignoresHealth(b.p.Status.Release, id):
			failures = append(failures, describeFailure(o))
		}
	}
	slices.Sort(failures)
	slices.Sort(unreported)
	return cmp.Or(append(failures, unreported...)...)
}

// ignoresHealth is true for an unchanged Job, which does not run again, and for every unchanged object during a rollback.
// Other unchanged objects count, because a new revision can break them.
func (n *namespace) ignoresHealth(s *v1alpha1.ReleaseStatus, id delta.ID) bool {
	stable, target := n.catalog.ContentFor(s, s.StableRevision, id), n.catalog.ContentFor(s, s.TargetRevision, id)
	unchanged := stable != nil && target != nil && stable.Fingerprints[id] == target.Fingerprints[id] && sameOverrides(stable, target)
	return unchanged && (s.TargetRevision < s.StableRevision || id.Group == "batch" && id.Kind == "Job")
}
