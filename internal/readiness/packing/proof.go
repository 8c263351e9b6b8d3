package packing

import (
	"maps"
	"math"
	"slices"
)

// A pod stays pending only if other pods have blocked every node that accepts it now. They block a node by using up one of
// its resources, or by landing in its topology domain with a conflict. The proof shows that there are too few other pods for
// that, wherever they land. It therefore holds for every queue order and every scoring plugin.

// scope is a set of nodes, one of which must stay available for a group's last pod.
type scope struct {
	nodes []*node
	// spreads are treated like anti-affinity: one matching pod is assumed to block its domain.
	spreads []*spread
	// At most siblings pods of the same group land in the area, which includes all of nodes.
	siblings int
	inArea   func(*node) bool
}

// competitor is a number of pods that may use the resources of a scope.
type competitor struct {
	requests vector
	count    int
}

func (m *model) fitsInEveryOrder(g *group, spreads []*spread) bool {
	if m.keepsANode(g, scope{nodes: g.feasible, spreads: spreads, siblings: g.Count - 1, inArea: func(*node) bool { return true }}) {
		return true
	}
	for i, s := range spreads {
		if !s.tooFewDomains && m.fitsInEmptiestDomain(g, s, slices.Concat(spreads[:i], spreads[i+1:])) {
			return true
		}
	}
	return false
}

// fitsInEmptiestDomain relies on a spread constraint always accepting the domain with the fewest matching pods.
// It requires an available node in each domain that could become the emptiest.
func (m *model) fitsInEmptiestDomain(g *group, s *spread, others []*spread) bool {
	nodes := map[string][]*node{}
	for _, n := range g.feasible {
		nodes[n.Labels[s.topologyKey]] = append(nodes[n.Labels[s.topologyKey]], n)
	}
	highest := s.highestMinimum(g)
	for name, count := range s.counts {
		domain := scope{nodes: nodes[name], spreads: others, siblings: g.Count - 1, inArea: func(n *node) bool { return n.Labels[s.topologyKey] == name }}
		if s.matching[g] {
			domain.siblings = min(domain.siblings, highest-count)
		}
		if count <= highest && !m.keepsANode(g, domain) {
			return false
		}
	}
	return true
}

func (m *model) keepsANode(g *group, s scope) bool {
	s.nodes = slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool {
		return slices.ContainsFunc(s.spreads, func(c *spread) bool { return !c.allows(g, n) })
	})
	competitors, conflicts := m.competition(g, s)
	largest, demand, slack := m.vectorOf(nil), m.vectorOf(nil), m.vectorOf(nil)
	for _, c := range competitors {
		demand.add(c.requests, c.count)
		for r := range largest {
			largest[r] = max(largest[r], c.requests[r], 1)
		}
	}
	for _, n := range s.nodes {
		for r := range slack {
			if amount, possible := amountToBlock(g, n, r); possible {
				slack[r] += amount
			}
		}
	}
	// Any positive units give a valid proof. The first are exact for identical pods, the second suit a few large pods,
	// and the others suit many small ones.
	return slices.ContainsFunc([]vector{g.requests, largest, fineUnits(slack), fineUnits(demand)}, func(units vector) bool {
		costs, budget := blockingCosts(g, s.nodes, competitors, units)
		return costAfterConflicts(s.nodes, costs, conflicts) > budget
	})
}

// competition returns the pods that may use the scope's resources, and how many domains of each topology key conflicting pods may block.
func (m *model) competition(g *group, s scope) (competitors []competitor, conflicts map[string]int) {
	conflicts = map[string]int{}
	for _, other := range m.groups {
		inArea, anywhere := other.Count, other.Count
		if other == g {
			inArea, anywhere = s.siblings, g.Count-1
		}
		keys := m.conflictKeys(g, other)
		for _, c := range s.spreads {
			if c.matching[other] {
				keys = append(keys, c.topologyKey)
			}
		}
		slices.Sort(keys)
		keys = slices.Compact(keys)
		domains := domainSet{}
		for _, key := range keys {
			for _, n := range s.nodes {
				domains.add(n, key)
			}
			blocksFrom := func(n *node) bool { return other.possible[n.index] && domains.has(n, key) }
			if slices.ContainsFunc(m.nodes, func(n *node) bool { return blocksFrom(n) && !s.inArea(n) }) {
				conflicts[key] += anywhere
			} else if slices.ContainsFunc(m.nodes, blocksFrom) {
				conflicts[key] += inArea
			}
		}
		// The requests of a conflicting pod do not matter on a node that the conflict blocks anyway.
		if inArea > 0 && slices.ContainsFunc(s.nodes, func(n *node) bool { return other.possible[n.index] && !domains.contains(n) }) {
			competitors = append(competitors, competitor{other.requests, inArea})
		}
	}
	return competitors, conflicts
}

// amountToBlock returns how much of a resource other pods must use before a pod of g no longer fits on a node.
func amountToBlock(g *group, n *node, r int) (amount float64, possible bool) {
	return n.free[r] - g.requests[r] + 1, g.requests[r] > 0 && n.demand[r] > n.free[r]
}

// fineUnits divides totals into about a million units each. Whole numbers and powers of two keep the arithmetic exact.
func fineUnits(totals vector) vector {
	units := make(vector, len(totals))
	for r, total := range totals {
		if units[r] = total / (1 << 20); units[r] > 1 {
			units[r] = math.Floor(units[r])
		}
	}
	return units
}

// blockingCosts converts all resources into common units. A pod weighs as much as its largest request, and a node costs as
// much as its scarcest resource. Pods that block a node then weigh at least its cost. The budget is the weight of all competitors.
func blockingCosts(g *group, nodes []*node, competitors []competitor, units vector) (costs []float64, budget float64) {
	scarce, highest := make([]bool, len(units)), 0.0
	for _, n := range nodes {
		cost := math.Inf(1)
		for r, unit := range units {
			if amount, possible := amountToBlock(g, n, r); possible && unit > 0 { // No competitor requests a resource whose unit is zero.
				cost, scarce[r] = min(cost, math.Ceil(amount/unit)), true
			}
		}
		costs, highest = append(costs, cost), max(highest, cost)
	}
	for _, c := range competitors {
		weight := 0.0
		for r, unit := range units {
			if scarce[r] {
				weight = max(weight, math.Ceil(c.requests[r]/unit))
			}
		}
		budget += min(weight, highest) * float64(c.count) // A pod uses the resources of only one node.
	}
	for i := range costs {
		costs[i] = min(costs[i], budget+1)
	}
	return costs, budget
}

// costAfterConflicts is the least cost of the nodes that remain when conflicting pods have blocked the most costly domains.
func costAfterConflicts(nodes []*node, costs []float64, conflicts map[string]int) float64 {
	remaining := sum(costs)
	for key, blocked := range conflicts {
		byDomain := map[string]float64{}
		for i, n := range nodes {
			if name, found := n.domain(key); found {
				byDomain[name] += costs[i]
			}
		}
		remaining -= sum(slices.Sorted(maps.Values(byDomain))[max(0, len(byDomain)-blocked):])
	}
	return remaining
}

func sum(values []float64) (total float64) {
	for _, value := range values {
		total += value
	}
	return total
}
