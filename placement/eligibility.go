package placement

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Selects tells whether a cluster selector picks the cluster. Every field that
// is given must match.
func Selects(sel v1alpha1.ClusterSelector, c Cluster) (bool, error) {
	reasons, err := selectorReasons(sel, c)
	return len(reasons) == 0, err
}

func selectorReasons(sel v1alpha1.ClusterSelector, c Cluster) ([]string, error) {
	var reasons []string
	if len(sel.Regions) > 0 && !slices.Contains(sel.Regions, c.Region) {
		reasons = append(reasons, fmt.Sprintf("the cluster's region %s is not selected by spec.clusters.regions", c.Region))
	}
	if len(sel.Centers) > 0 && !slices.Contains(sel.Centers, c.Center) {
		reasons = append(reasons, fmt.Sprintf("the cluster's data center %s is not selected by spec.clusters.centers", c.Center))
	}
	if len(sel.Names) > 0 && !slices.Contains(sel.Names, c.Name) {
		reasons = append(reasons, fmt.Sprintf("cluster %s is not listed in spec.clusters.names", c.Name))
	}
	if sel.LabelSelector != nil {
		s, err := metav1.LabelSelectorAsSelector(sel.LabelSelector)
		if err != nil {
			return nil, fmt.Errorf("cannot read the cluster label selector: %w", err)
		}
		if !s.Matches(labels.Set(c.Labels)) {
			reasons = append(reasons, fmt.Sprintf("the cluster's labels do not match the selector %q", s.String()))
		}
	}
	return reasons, nil
}

// rejections are all reasons against a cluster. A cluster that holds a share
// keeps it through silence, a NoPlacement taint and a withdrawn acceptance:
// those stop new placements and never remove what runs.
func rejections(p *v1alpha1.Placement, c Cluster, holds bool) ([]string, error) {
	reasons, err := selectorReasons(p.Spec.Clusters, c)
	if err != nil {
		return nil, err
	}
	if !p.MayUse(c.Name) {
		reasons = append(reasons,
			fmt.Sprintf("the user who wrote the placement has no permission to use this cluster. "+
				"A user with the RBAC verb %q on the Cluster can allow it with `kubectl -n %s annotate placement %s '%s=%s' --overwrite`",
				v1alpha1.VerbUse, p.Namespace, p.Name, v1alpha1.AnnotationClusters, v1alpha1.AllClusters))
	}
	for _, t := range c.Taints {
		if t.Effect == v1alpha1.TaintEvacuate || !holds {
			reasons = append(reasons, fmt.Sprintf("the cluster is excluded, because its taint %s has effect %s", t.Key, t.Effect))
		}
	}
	if !holds && !c.Accepted {
		reasons = append(reasons, "the cluster is not accepted into the hub yet. Set spec.admission of the Cluster to Accepted")
	}
	switch {
	case !holds && c.Lease != LeaseHeld:
		reasons = append(reasons, "the cluster cannot receive new workloads, because its agent is disconnected from the hub")
	case holds && c.Lease == LeaseOver && p.Spec.WhenLost == v1alpha1.WhenLostMove:
		reasons = append(reasons,
			"the cluster is lost (its agent stopped responding), so its workloads move to other clusters, as the placement's spec.whenLost requests")
	}
	if !divides(p) {
		return reasons, nil
	}
	if byFreeCapacity(p) {
		if !holds && c.Free == nil {
			reasons = append(reasons, "the cluster cannot receive new workloads, because its free capacity is not known yet")
		}
	} else if weight(p, c.Name) == 0 {
		reasons = append(reasons, "the cluster's weight in the Placement is 0, so it receives no replicas")
	}
	return reasons, nil
}

// lostByMove tells whether loss alone takes the cluster's share away.
func lostByMove(p *v1alpha1.Placement, c Cluster) bool {
	if c.Lease != LeaseOver || p.Spec.WhenLost != v1alpha1.WhenLostMove || evacuated(c) {
		return false
	}
	selected, err := Selects(p.Spec.Clusters, c)
	return err == nil && selected
}

func evacuated(c Cluster) bool { return v1alpha1.Evacuates(c.Taints) }

// withoutEvacuation returns the cluster with taints that only keep new placements away.
func withoutEvacuation(c Cluster) Cluster {
	c.Taints = slices.Clone(c.Taints)
	for i := range c.Taints {
		c.Taints[i].Effect = v1alpha1.TaintNoPlacement
	}
	return c
}

func divides(p *v1alpha1.Placement) bool {
	return p.Spec.Replicas.Strategy == v1alpha1.StrategyDivide
}

func byFreeCapacity(p *v1alpha1.Placement) bool {
	return p.Spec.Replicas.By == v1alpha1.DivideByFreeCapacity
}

func weight(p *v1alpha1.Placement, cluster string) int64 {
	if w, ok := p.Spec.Replicas.Weights[cluster]; ok {
		return int64(max(0, w))
	}
	return 1
}

// describeSelectors says in one line what a placement selects.
func describeSelectors(selectors []v1alpha1.ResourceSelector) string {
	var parts []string
	for _, s := range selectors {
		what := s.Name
		if s.LabelSelector != nil {
			what = "with labels " + metav1.FormatLabelSelector(s.LabelSelector)
		}
		parts = append(parts, fmt.Sprintf("%s %s %s", s.APIVersion, s.Kind, what))
	}
	return strings.Join(parts, "; ")
}
