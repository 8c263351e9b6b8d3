package packing

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
)

// shortage says why no packing has room for a group and its competitors. It is empty if a packing may exist.
func (m *model) shortage(g *group, spreads []*spread) string {
	if !slices.Contains(g.possible, true) {
		causes := []string{fmt.Sprintf("0/%d nodes are available", len(m.nodes))}
		for _, cause := range slices.Sorted(maps.Keys(g.excluded)) {
			causes = append(causes, fmt.Sprintf("%s: %d", cause, g.excluded[cause]))
		}
		return strings.Join(causes, "; ") + ". Add a suitable node, or change the pods' requests or constraints"
	}
	slots, count := m.slots(g), float64(g.Count)
	if sum(slots) < count {
		return fmt.Sprintf("the suitable nodes have room for %.0f of %d pods. Add nodes, or lower the requests", sum(slots), g.Count)
	}
	for _, key := range m.conflictKeys(g, g) {
		if byDomain, unlabeled := m.slotsByDomain(slots, key); float64(len(byDomain))+unlabeled < count {
			return fmt.Sprintf("host ports or pod anti-affinity allow at most %.0f of %d pods. Add nodes, or relax the constraint",
				float64(len(byDomain))+unlabeled, g.Count)
		}
	}
	for _, s := range spreads {
		if byDomain, _ := m.slotsByDomain(slots, s.topologyKey); s.matching[g] && s.limit(g, byDomain) < count {
			return fmt.Sprintf("the topology spread over %s does not allow all %d pods. Add nodes to the fullest domain, or raise maxSkew", s.topologyKey, g.Count)
		}
	}
	return m.sharedShortage(g, sum(slots))
}

// slots returns how many pods of a group's size each node can hold.
func (m *model) slots(g *group) []float64 {
	slots := make([]float64, len(m.nodes))
	for i, n := range m.nodes {
		if !g.possible[i] {
			continue
		}
		slots[i] = math.Inf(1)
		for r, request := range g.requests {
			if request > 0 && !isAttachment(m.resources[r]) {
				slots[i] = min(slots[i], max(0, math.Floor(n.free[r]/request)))
			}
		}
	}
	return slots
}

func (m *model) slotsByDomain(slots []float64, topologyKey string) (byDomain map[string]float64, unlabeled float64) {
	byDomain = map[string]float64{}
	for i, n := range m.nodes {
		if name, found := n.domain(topologyKey); !found {
			unlabeled += slots[i]
		} else if slots[i] > 0 {
			byDomain[name] += slots[i]
		}
	}
	return byDomain, unlabeled
}

// limit bounds the pods of a matching group. A full domain keeps the minimum low, which limits all other domains.
func (s *spread) limit(g *group, slots map[string]float64) (limit float64) {
	minimum := math.Inf(1)
	if s.tooFewDomains {
		minimum = 0
	}
	for name, count := range s.counts {
		minimum = min(minimum, float64(count+s.unscheduled-g.Count)+slots[name])
	}
	for name, count := range s.counts {
		limit += max(0, min(slots[name], minimum+float64(s.maxSkew-count)))
	}
	return limit
}

// sharedShortage adds up the additional pods that can run only on the nodes of g.
func (m *model) sharedShortage(g *group, slots float64) string {
	demand, free, atLeastAsLarge := m.vectorOf(nil), m.vectorOf(nil), 0
	for _, other := range m.groups[:m.additional] {
		if other.rejection != "" || !slices.Contains(other.possible, true) ||
			slices.ContainsFunc(m.nodes, func(n *node) bool { return other.possible[n.index] && !g.possible[n.index] }) {
			continue
		}
		demand.add(other.requests, other.Count)
		if slices.EqualFunc(other.requests, g.requests, func(theirs, ours float64) bool { return theirs >= ours }) {
			atLeastAsLarge += other.Count
		}
	}
	for r, name := range m.resources {
		for i, n := range m.nodes {
			if g.possible[i] {
				free[r] += max(0, n.free[r])
			}
		}
		if g.requests[r] > 0 && demand[r] > free[r] && !isAttachment(name) {
			return fmt.Sprintf("the suitable nodes have insufficient %s for all workloads that would arrive together. Add nodes", name)
		}
	}
	if float64(atLeastAsLarge) > slots {
		return fmt.Sprintf("%d pods of at least this size would arrive together, and the suitable nodes have room for %.0f. Add nodes", atLeastAsLarge, slots)
	}
	return ""
}
