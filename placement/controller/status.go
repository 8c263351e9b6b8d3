package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// statusWriter describes placements in their status. It owns placementState.counters.
type statusWriter struct {
	*scope
	assignment *assignment
}

// maxFailures limits the failures that a status lists for one cluster.
const maxFailures = 8

func (c *Controller) setScheduled(p *v1alpha1.Placement, reason placement.Reason, message string) {
	status := metav1.ConditionFalse
	if reason == placement.ReasonScheduled {
		status = metav1.ConditionTrue
	}
	c.set(p, v1alpha1.ConditionScheduled, status, string(reason), message)
}

func (c *Controller) set(p *v1alpha1.Placement, kind string, status metav1.ConditionStatus, reason, message string) {
	if len(message) > 2048 {
		message = strings.ToValidUTF8(message[:2045], "") + "..."
	}
	meta.SetStatusCondition(&p.Status.Conditions, metav1.Condition{
		Type: kind, Status: status, Reason: reason, Message: message,
		ObservedGeneration: p.Generation, LastTransitionTime: metav1.NewTime(c.config.Now()),
	})
}

func (c *Controller) unset(p *v1alpha1.Placement, kind string) {
	meta.RemoveStatusCondition(&p.Status.Conditions, kind)
}

// writeStatus adds the clusters' outcomes to p's status, and commits it if it has changed.
func (sw *statusWriter) writeStatus(ctx context.Context, b *placementState, p *v1alpha1.Placement) error {
	p.Status.ObservedGeneration = p.Generation
	if b.blocker != nil {
		sw.setScheduled(p, b.blocker.reason, b.blocker.message)
		sw.describeRelease(b, p)
	}
	sw.count(b, p)
	sw.describeConflicts(b, p)
	sw.describeTaken(b, p)
	sw.describeLeft(b, p)
	sw.describeNotices(b, p)
	sw.describeAutoscalers(b, p)
	var names []string
	var clusters []v1alpha1.PlacementClusterStatus
	for _, share := range p.Status.Decisions {
		names = append(names, share.Cluster)
		clusters = append(clusters, sw.clusterStatus(p, share.Cluster, b.counters[share.Cluster]))
	}
	p.Status.Clusters, p.Status.ClusterNames = clusters, strings.Join(names, ",")
	sw.summarize(p, int32(len(b.placed.entries)))
	sw.describeAvailability(b, p)
	if !equality.Semantic.DeepEqual(&b.p.Status, &p.Status) {
		if err := sw.config.WriteStatus(ctx, p); err != nil {
			return fmt.Errorf("cannot write the status of placement %s: %w", b.key(), err)
		}
		sw.observe(catalog.Revision(p))
		sw.recordChangeEvents(b, p)
		b.p, sw.wrote = p, true
	}
	b.undescribed = false
	return nil
}

func (c *Controller) describeConflicts(b *placementState, p *v1alpha1.Placement) {
	var conflicts []string
	for id, owner := range b.conflicts {
		conflicts = append(conflicts, fmt.Sprintf("%s %s (placement %s)", id.Kind, id.Name, owner))
	}
	if slices.Sort(conflicts); len(conflicts) == 0 {
		c.unset(p, v1alpha1.ConditionConflict)
		return
	}
	c.set(p, v1alpha1.ConditionConflict, metav1.ConditionTrue, "TemplateConflict",
		"this placement skips some objects, "+
			"because an older placement already manages "+strings.Join(conflicts, ", ")+". Select each object in one placement only")
}

// clusterStatus converts the counts to their API form. Without a report it keeps the last committed
// counts, with their age.
func (c *Controller) clusterStatus(p *v1alpha1.Placement, cluster string, t *clusterCounter) v1alpha1.PlacementClusterStatus {
	old := statusIn(&p.Status, cluster)
	if !t.reported && len(t.refused) == 0 {
		return old
	}
	now := v1alpha1.PlacementClusterStatus{Cluster: cluster, Applied: t.sum.applied, Healthy: t.sum.healthy, Adopted: t.sum.adopted, Failures: t.failures(),
		Omitted: t.sum.omitted, ReadyPods: t.sum.readyPods, Stuck: t.sum.stuck + int32(len(t.refused))}
	now.Failures = now.Failures[:min(len(now.Failures), maxFailures)]
	now.UpdatedAt = old.UpdatedAt
	if now.Applied != old.Applied || now.Healthy != old.Healthy || now.Adopted != old.Adopted || now.ReadyPods != old.ReadyPods ||
		!slices.Equal(now.Failures, old.Failures) || old.UpdatedAt.IsZero() {
		now.UpdatedAt = metav1.NewTime(c.config.Now()).Rfc3339Copy()
	}
	return now
}

func statusIn(s *v1alpha1.PlacementStatus, cluster string) v1alpha1.PlacementClusterStatus {
	if i := slices.IndexFunc(s.Clusters, func(c v1alpha1.PlacementClusterStatus) bool { return c.Cluster == cluster }); i >= 0 {
		return s.Clusters[i]
	}
	return v1alpha1.PlacementClusterStatus{Cluster: cluster}
}

func describeFailure(o *agentv1.AppliedObject) string {
	if o.GetHolder() != "" {
		return fmt.Sprintf("%s %s already exists and is not managed by Tripod (see condition %s)",
			o.GetKey().GetKind(), o.GetKey().GetName(), v1alpha1.ConditionNamesTaken)
	}
	return fmt.Sprintf("%s %s: %s", o.GetKey().GetKind(), o.GetKey().GetName(), cmp.Or(o.GetMessage(), "the object is not healthy. "+
		"Check the object in the cluster"))
}

// summarize sets conditions Applied and Healthy from the counts.
func (c *Controller) summarize(p *v1alpha1.Placement, templates int32) {
	if templates == 0 || len(p.Status.Decisions) == 0 {
		c.set(p, v1alpha1.ConditionApplied, metav1.ConditionFalse, "NothingPlaced",
			"the Placement has not deployed objects to any cluster. The condition \"Scheduled\" gives the reason")
		c.set(p, v1alpha1.ConditionHealthy, metav1.ConditionFalse, "NothingPlaced",
			"the Placement has not deployed objects to any cluster. The condition \"Scheduled\" gives the reason")
		return
	}
	var silent, unapplied, unhealthy []string
	for _, s := range p.Status.Clusters {
		first, want := "", templates-s.Omitted
		if len(s.Failures) > 0 {
			first = ". " + s.Failures[0]
		}
		if s.UpdatedAt.IsZero() {
			silent = append(silent, s.Cluster)
		}
		if s.Applied < want {
			unapplied = append(unapplied, fmt.Sprintf("in cluster %s, %d of %d objects are not applied%s", s.Cluster, want-s.Applied, want, first))
		}
		if s.Healthy < want {
			unhealthy = append(unhealthy, fmt.Sprintf("in cluster %s, %d of %d objects are not healthy%s", s.Cluster, want-s.Healthy, want, first))
		}
	}
	c.summary(p, v1alpha1.ConditionApplied, "Applied", silent, unapplied)
	c.summary(p, v1alpha1.ConditionHealthy, "Healthy", silent, unhealthy)
}

func (c *Controller) summary(p *v1alpha1.Placement, kind, reason string, silent, missing []string) {
	switch {
	case len(missing) == 0:
		c.set(p, kind, metav1.ConditionTrue, reason, fmt.Sprintf("all objects are %s in every scheduled cluster", strings.ToLower(reason)))
	case len(silent) == len(missing):
		c.set(p, kind, metav1.ConditionUnknown, "NotReported", "the hub has no status report yet from these clusters: "+strings.Join(silent, ", "))
	default:
		c.set(p, kind, metav1.ConditionFalse, "Not"+reason, strings.Join(missing, "; "))
	}
}
