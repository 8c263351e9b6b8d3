package controller

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release"
	"tripod.dev/tripod/placement/render"
)

// AfterLoss implements component.Forecaster. It schedules and renders a Placement as if some clusters were lost, and commits nothing.
func (c *Controller) AfterLoss(p *v1alpha1.Placement, lost sets.Set[string]) map[string]component.Forecast {
	moves := p.Spec.WhenLost == v1alpha1.WhenLostMove
	reduction := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReduced)
	reduced := reduction != nil && reduction.Reason != v1alpha1.ReasonRunsDatabase && len(placement.LostCenters(p, c.clustersWithout(lost))) > 0
	if p.DeletionTimestamp != nil || !moves && !reduced && len(p.Status.Autoscalers) == 0 {
		return nil
	}
	entries := slices.SortedFunc(slices.Values(c.catalog.Placed(p)), func(a, b v1alpha1.PlacedTemplate) int {
		return placement.CompareReferences(a.TemplateReference, b.TemplateReference)
	})
	decision := placement.Decision{Shares: p.Status.Decisions}
	if moves || p.Spec.Replicas.Autoscalers == v1alpha1.StrategyDivide {
		decision = c.scheduleOn(p, entries, c.clustersWithout(lost))
	}
	survivors := slices.DeleteFunc(placement.WithReduction(p, decision.Shares, reduced), func(s v1alpha1.PlacementDecision) bool { return lost.Has(s.Cluster) })
	arrivals := map[string]component.Forecast{}
	for _, share := range survivors {
		before, _ := v1alpha1.ShareOf(p.Status.Decisions, share.Cluster)
		if moves && decision.Reason == placement.ReasonInsufficientCapacity {
			arrivals[share.Cluster] = component.Forecast{
				Unplaced: fmt.Sprintf("the surviving clusters lack the free capacity for Placement %s/%s. Add nodes", p.Namespace, p.Name)}
		} else if len(p.Status.Autoscalers) > 0 || !reflect.DeepEqual(before, share) {
			arrivals[share.Cluster] = c.renderArrival(withAssignment(p, share.Cluster), entries, share, autoscaledAfterLoss(p, lost, survivors, share.Cluster))
		}
	}
	return arrivals
}

func (c *Controller) scheduleOn(p *v1alpha1.Placement, entries []v1alpha1.PlacedTemplate, clusters []placement.Cluster) placement.Decision {
	s := placement.Snapshot{Placement: p, Clusters: clusters, Observed: p.Status.Autoscalers,
		Previous: placement.Previous{Shares: p.Status.Decisions, Left: p.Status.Left}}
	for _, entry := range entries {
		if template := c.catalog.Template(entry.TemplateReference); template != nil {
			s.Templates = append(s.Templates, placement.TemplateFrom(template))
		}
	}
	s.Others = len(entries) - len(s.Templates)
	return placement.Schedule(s)
}

func (c *Controller) clustersWithout(lost sets.Set[string]) (clusters []placement.Cluster) {
	for _, object := range c.catalog.Clusters() {
		cluster := placement.ClusterFrom(object)
		if lost.Has(cluster.Name) {
			cluster.Lease = placement.LeaseOver
		}
		clusters = append(clusters, cluster)
	}
	return clusters
}

// withAssignment assigns a revision to a cluster that would join a staged Placement.
func withAssignment(p *v1alpha1.Placement, cluster string) *v1alpha1.Placement {
	if p.Status.Release == nil || p.Status.Release.AssignedTo(cluster) != 0 {
		return p
	}
	p = p.DeepCopy()
	p.Status.Release.Clusters = append(p.Status.Release.Clusters, release.KeptAssignment(p.Status.Release, cluster))
	return p
}

// autoscaledAfterLoss estimates a cluster's replicas of each autoscaled workload. It assumes that the load stays the same, and that
// the survivors share the lost pods in proportion to their own, within the bounds that they have after the loss.
func autoscaledAfterLoss(p *v1alpha1.Placement, lost sets.Set[string], survivors []v1alpha1.PlacementDecision, cluster string) map[string]int64 {
	replicas := map[string]int64{}
	for _, a := range p.Status.Autoscalers {
		var lostPods, weights int64
		running := map[string]int64{}
		for _, c := range a.Clusters {
			if running[c.Cluster] = int64(c.Replicas); lost.Has(c.Cluster) && c.Report != v1alpha1.ReportLost {
				lostPods += int64(c.Replicas)
			}
		}
		bounds := map[string]v1alpha1.ReplicaBounds{}
		for _, share := range survivors {
			bounds[share.Cluster] = a.ReplicaBounds
			if i := slices.IndexFunc(share.Autoscalers, func(s v1alpha1.AutoscalerShare) bool { return s.Target == a.Target }); i >= 0 {
				bounds[share.Cluster] = share.Autoscalers[i].ReplicaBounds
			}
			if bounds[share.Cluster].MaxReplicas > 0 {
				weights += max(1, running[share.Cluster])
			}
		}
		share, _ := v1alpha1.ShareOf(survivors, cluster)
		wanted := running[cluster] + (lostPods*max(1, running[cluster])+weights-1)/max(1, weights)
		replicas[a.Target] = min(max(wanted, share.Reduce(int64(bounds[cluster].MinReplicas))), share.Reduce(int64(bounds[cluster].MaxReplicas)))
	}
	return replicas
}

func (c *Controller) renderArrival(p *v1alpha1.Placement, entries []v1alpha1.PlacedTemplate, share v1alpha1.PlacementDecision,
	autoscaled map[string]int64) (arrival component.Forecast) {
	before, holds := v1alpha1.ShareOf(p.Status.Decisions, share.Cluster)
	arrival.Reduced = share.ReducedToPercent != nil
	for _, entry := range entries {
		ref := entry.TemplateReference
		replicas, isAutoscaled := autoscaled[placement.TemplateKey(ref)]
		grows := isAutoscaled || entry.Replicas > 0 && !reflect.DeepEqual(placement.ReplicasFor(before, ref), placement.ReplicasFor(share, ref))
		if holds && !grows && !arrival.Reduced || ref.Kind == "Secret" || ref.Kind == "ConfigMap" || c.catalog.Omits(p, entry, share.Cluster) {
			continue
		}
		object := c.renderShare(p, entry, share)
		if object == nil {
			arrival.Unpredictable = cmp.Or(arrival.Unpredictable,
				fmt.Sprintf("the hub cannot render %s %s for this cluster. Check the overrides and images of Placement %s/%s", ref.Kind, ref.Name, p.Namespace, p.Name))
			continue
		}
		if _, scaled, _ := render.Replicas(object); holds && !grows && !scaled && ref.Kind != "Job" {
			continue // The reduction does not change it.
		}
		if isAutoscaled {
			_ = unstructured.SetNestedField(object.Object, replicas, "spec", "replicas") // A workload's spec is a map.
		}
		arrival.Objects = append(arrival.Objects, object)
	}
	return arrival
}

// renderShare returns nil if the template is missing or cannot be rendered.
func (c *Controller) renderShare(p *v1alpha1.Placement, entry v1alpha1.PlacedTemplate, share v1alpha1.PlacementDecision) *unstructured.Unstructured {
	template, cluster := c.catalog.Template(entry.TemplateReference), c.catalog.Cluster(share.Cluster)
	if entry.StagedVersion != 0 {
		p, template = c.catalog.Released(p, entry, share.Cluster)
	}
	if template == nil || cluster == nil {
		return nil
	}
	target := render.TargetOf(p, placement.ClusterFrom(cluster))
	target.Share, target.PinImages = share, c.catalog.ImageGate(p).Pin
	object, err := c.catalog.AdmittedRecord(p).Render(template, &target)
	if err != nil {
		return nil
	}
	return object
}
