package packing

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
)

// spread is the state of one topology spread constraint with whenUnsatisfiable: DoNotSchedule.
type spread struct {
	topologyKey string
	maxSkew     int
	// counts has the number of matching scheduled pods in each eligible domain.
	counts map[string]int
	// minimum is the lowest count. It is always zero if there are fewer domains than minDomains.
	minimum       int
	tooFewDomains bool
	// matching has the groups that the constraint counts, and unscheduled is the number of their pods.
	matching    map[*group]bool
	unscheduled int
}

func hasSpreadKeys(pod *corev1.Pod, n *node) bool {
	return !slices.ContainsFunc(pod.Spec.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) bool {
		return c.WhenUnsatisfiable == corev1.DoNotSchedule && !labels.Set(n.Labels).Has(c.TopologyKey)
	})
}

func (m *model) spreadsOf(g *group) (spreads []*spread) {
	for _, c := range g.Pod.Spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			spreads = append(spreads, m.newSpread(g.Pod, c))
		}
	}
	return spreads
}

func (m *model) newSpread(pod *corev1.Pod, c corev1.TopologySpreadConstraint) *spread {
	s := &spread{topologyKey: c.TopologyKey, maxSkew: int(c.MaxSkew), counts: map[string]int{}, matching: map[*group]bool{}}
	required, eligible := nodeaffinity.GetRequiredNodeAffinity(pod), make([]bool, len(m.nodes))
	for _, n := range m.nodes {
		selected, _ := required.Match(n.Node)
		if hasSpreadKeys(pod, n) && (selected || ptr.Deref(c.NodeAffinityPolicy, "") == corev1.NodeInclusionPolicyIgnore) &&
			(ptr.Deref(c.NodeTaintsPolicy, "") != corev1.NodeInclusionPolicyHonor || tolerates(pod, n.Spec.Taints...)) {
			eligible[n.index], s.counts[n.Labels[c.TopologyKey]] = true, 0
		}
	}
	selector := withLabelKeys(parseSelector(c.LabelSelector), pod, selection.In, c.MatchLabelKeys)
	matches := func(other *corev1.Pod) bool {
		return other.Namespace == pod.Namespace && other.DeletionTimestamp == nil && !selector.Empty() && selector.Matches(labels.Set(other.Labels))
	}
	for _, other := range m.scheduled {
		if eligible[other.node.index] && matches(other.Pod) {
			s.counts[other.node.Labels[c.TopologyKey]]++
		}
	}
	for _, other := range m.groups {
		if matches(other.Pod) {
			s.matching[other] = true
			s.unscheduled += other.Count
		}
	}
	if s.tooFewDomains = len(s.counts) < max(1, int(ptr.Deref(c.MinDomains, 1))); !s.tooFewDomains {
		s.minimum = slices.Min(slices.Collect(maps.Values(s.counts)))
	}
	return s
}

// allows reports whether the constraint accepts a pod on a node now. The minimum never falls, so the answer stays true
// until a matching pod lands in the node's domain.
func (s *spread) allows(g *group, n *node) bool {
	skew := s.counts[n.Labels[s.topologyKey]] - s.minimum
	return skew < s.maxSkew || skew == s.maxSkew && !s.matching[g]
}

// highestMinimum bounds the lowest count while a pod of g is still pending.
func (s *spread) highestMinimum(g *group) int {
	total := s.unscheduled
	if s.matching[g] {
		total--
	}
	// The lowest count is at most the average of the i emptiest domains after they have received all pods.
	highest := s.minimum + total
	for i, count := range slices.Sorted(maps.Values(s.counts)) {
		total += count
		highest = min(highest, total/(i+1))
	}
	return highest
}
