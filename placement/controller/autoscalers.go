package controller

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// maxAutoscalers limits status.autoscalers.
const maxAutoscalers = 100

func (b *placementState) dividesAutoscalers() bool {
	return b.p.Spec.Replicas.Autoscalers == v1alpha1.StrategyDivide
}

// isAutoscaled reports whether the committed decision has bounds for a template, which depend on the clusters' reports.
func (b *placementState) isAutoscaled(id delta.ID) bool {
	shares := b.p.Status.Decisions
	return len(shares) > 0 && placement.BoundsFor(shares[0], b.requirements[id].Ref) != nil
}

// observeAutoscalers returns the pods of each autoscaled workload in the clusters of the shares, sorted by autoscaler.
func (sw *statusWriter) observeAutoscalers(b *placementState, shares []v1alpha1.PlacementDecision) (all []v1alpha1.AutoscalerStatus) {
	byTarget := map[string][]placement.Template{}
	for _, d := range b.requirements {
		if d.Autoscaler != nil {
			byTarget[d.Autoscaler.Target] = append(byTarget[d.Autoscaler.Target], d.Template)
		}
	}
	if len(byTarget) == 0 {
		return nil
	}
	for _, workload := range b.requirements {
		if workload.Replicas == nil {
			continue
		}
		for _, autoscaler := range byTarget[workload.Key()] {
			all = append(all, sw.observeAutoscaler(b, shares, autoscaler, catalog.IDOf(workload.Ref)))
		}
		delete(byTarget, workload.Key()) // Kinds of different API groups can have the same key.
	}
	slices.SortFunc(all, func(a, b v1alpha1.AutoscalerStatus) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (sw *statusWriter) observeAutoscaler(b *placementState, shares []v1alpha1.PlacementDecision, t placement.Template,
	workload delta.ID) v1alpha1.AutoscalerStatus {
	status := v1alpha1.AutoscalerStatus{Name: t.Ref.Name, Target: t.Autoscaler.Target, ReplicaBounds: t.Autoscaler.Bounds}
	for _, share := range shares {
		c := lastObserved(&b.p.Status, status.Name, share.Cluster) // A new leader has no report from a disconnected cluster.
		c.ReplicaBounds, c.Report = ptr.Deref(placement.BoundsFor(share, t.Ref), status.ReplicaBounds), v1alpha1.ReportStale
		desired, ready, known := mirror.Pods(workload.Kind, sw.reports.of(share.Cluster, workload).GetObject().GetState())
		if known {
			c.Replicas, c.ReadyReplicas = int32(desired), int32(ready)
		}
		switch lease := sw.cluster(share.Cluster).Lease; {
		case lease == placement.LeaseOver:
			c.Report = v1alpha1.ReportLost
		case lease == placement.LeaseHeld && known:
			c.Report = v1alpha1.ReportCurrent
		}
		if c.Report != v1alpha1.ReportLost {
			status.Replicas += c.Replicas
			status.ReadyReplicas += c.ReadyReplicas
		}
		status.Clusters = append(status.Clusters, c)
	}
	return status
}

func lastObserved(s *v1alpha1.PlacementStatus, autoscaler, cluster string) v1alpha1.AutoscalerClusterStatus {
	for _, a := range s.Autoscalers {
		if a.Name != autoscaler {
			continue
		}
		for _, c := range a.Clusters {
			if c.Cluster == cluster {
				return c
			}
		}
	}
	return v1alpha1.AutoscalerClusterStatus{Cluster: cluster}
}

func (sw *statusWriter) describeAutoscalers(b *placementState, p *v1alpha1.Placement) {
	all := sw.observeAutoscalers(b, p.Status.Decisions)
	p.Status.Autoscalers = all[:min(len(all), maxAutoscalers)]
}

// undividedAutoscalers returns a notice for each autoscaler that the placement should divide but cannot.
func (b *placementState) undividedAutoscalers(p *v1alpha1.Placement) (notices []string) {
	if !b.dividesAutoscalers() || !b.next.Scheduled() || len(p.Status.Decisions) == 0 {
		return nil
	}
	for _, d := range b.requirements {
		if d.Autoscaler != nil && placement.BoundsFor(p.Status.Decisions[0], d.Ref) == nil {
			notices = append(notices, fmt.Sprintf("the bounds of HorizontalPodAutoscaler %s are not divided. "+
				"Make sure that this Placement selects %s, and that the workload omits spec.replicas and has no other autoscaler", d.Ref.Name, d.Autoscaler.Target))
		}
	}
	return notices
}

// recordBoundsEvents writes an Event when the hub raises an upper bound although the template is unchanged.
func (t *term) recordBoundsEvents(before, p *v1alpha1.Placement) {
	for _, share := range p.Status.Decisions {
		had, _ := v1alpha1.ShareOf(before.Status.Decisions, share.Cluster)
		for _, a := range share.Autoscalers {
			if slices.ContainsFunc(had.Autoscalers, func(old v1alpha1.AutoscalerShare) bool {
				return old.Name == a.Name && old.Fleet == a.Fleet && old.MaxReplicas < a.MaxReplicas
			}) {
				t.recordEvent(p, corev1.EventTypeNormal, "MaxReplicasRaised",
					fmt.Sprintf("HorizontalPodAutoscaler %s may now scale to %d replicas in cluster %s", a.Name, a.MaxReplicas, share.Cluster))
			}
		}
	}
}
