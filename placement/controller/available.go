package controller

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/mirror"
	"tripod.dev/tripod/proto/agent/delta"
)

// describeAvailability sets the condition Available: each workload that wants pods has a ready one
// in a cluster that is not lost. Pods in a lost cluster may still run, so they make the condition Unknown.
func (sw *statusWriter) describeAvailability(b *placementState, p *v1alpha1.Placement) {
	var lost []string
	suspects := sets.New[delta.ID]()
	for _, share := range p.Status.Decisions {
		suspects = suspects.Union(sets.KeySet(b.counters[share.Cluster].troubled))
		if sw.cluster(share.Cluster).Lease == placement.LeaseOver {
			lost = append(lost, share.Cluster)
		}
	}
	if len(lost) > 0 { // the last report of a lost cluster shows no trouble
		suspects = sets.KeySet(b.placed.entries)
	}
	var down, unobserved []string
	for id := range suspects {
		if !mirror.IsWorkload(id.Group, id.Kind) {
			continue
		}
		if inConnected, inLost := sw.lacksPods(b, p, id, lost); inConnected {
			down = append(down, id.Kind+" "+id.Name)
		} else if inLost {
			unobserved = append(unobserved, id.Kind+" "+id.Name)
		}
	}
	switch slices.Sort(down); {
	case len(p.Status.Decisions) == 0:
		sw.set(p, v1alpha1.ConditionAvailable, metav1.ConditionFalse, "NothingPlaced",
			"the Placement has not deployed objects to any cluster. The condition \"Scheduled\" gives the reason")
	case len(lost) == len(p.Status.Decisions):
		sw.set(p, v1alpha1.ConditionAvailable, metav1.ConditionUnknown, v1alpha1.ReasonClustersLost, "the hub has lost contact with all of the "+
			"placement's clusters: "+strings.Join(lost, ", "))
	case len(down) > 0:
		sw.set(p, v1alpha1.ConditionAvailable, metav1.ConditionFalse, "NoReadyPod",
			fmt.Sprintf("no reachable cluster has a ready pod of %s", strings.Join(down[:min(len(down), maxFailures)], ", ")))
	case len(unobserved) > 0:
		sw.set(p, v1alpha1.ConditionAvailable, metav1.ConditionUnknown, v1alpha1.ReasonClustersLost,
			fmt.Sprintf("the hub has lost contact with all clusters that run %s: %s", slices.Min(unobserved), strings.Join(lost, ", ")))
	default:
		sw.set(p, v1alpha1.ConditionAvailable, metav1.ConditionTrue, "Available", "every workload that the clusters have reported on has a ready pod")
	}
}

// lacksPods reports where a workload should have pods: in a connected cluster, and in a lost one. Both are false if a
// connected cluster has a ready pod, or has reported no status and so may have one.
func (sw *statusWriter) lacksPods(b *placementState, p *v1alpha1.Placement, id delta.ID, lost []string) (inConnected, inLost bool) {
	for _, share := range p.Status.Decisions {
		switch c := b.counters[share.Cluster].counted[id]; {
		case slices.Contains(lost, share.Cluster):
			// A new leader has no report from a lost cluster, so the share says whether it had pods.
			inLost = inLost || c.desiredPods > 0 || share.Replicas != nil && *share.Replicas > 0 || share.Templates[id.Kind+"/"+id.Name] > 0
		case c.readyPods > 0, c.podsKnown == 0:
			return false, false
		default:
			inConnected = inConnected || c.desiredPods > 0
		}
	}
	return inConnected, inLost
}
