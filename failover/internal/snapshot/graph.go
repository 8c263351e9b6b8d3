package snapshot

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
)

// Graph holds the dependencies of Application.spec.dependsOn. It omits dependencies that do not exist.
type Graph struct {
	needs map[types.NamespacedName][]types.NamespacedName
	// CycleOf numbers the dependency cycles. Applications in one cycle have the same number, which is not
	// 0.
	CycleOf map[types.NamespacedName]int
}

// Graph returns the dependency graph of all applications.
func (s *Snapshot) Graph() *Graph {
	ix := s.Index()
	if ix.graph != nil {
		return ix.graph
	}
	g := &Graph{needs: make(map[types.NamespacedName][]types.NamespacedName, len(s.Applications)), CycleOf: map[types.NamespacedName]int{}}
	for _, app := range s.Applications {
		for _, ref := range app.Spec.DependsOn {
			if ix.applications[ApplicationKey(ref)] != nil {
				g.needs[Key(app)] = append(g.needs[Key(app)], ApplicationKey(ref))
			}
		}
	}
	t := tarjan{Graph: g, order: map[types.NamespacedName]int{}, low: map[types.NamespacedName]int{}, open: map[types.NamespacedName]bool{}}
	for _, app := range s.Applications {
		if t.order[Key(app)] == 0 {
			t.visit(Key(app))
		}
	}
	ix.graph = g
	return g
}

// tarjan finds the cycles of a graph in one pass (R. Tarjan, Depth-first search and linear graph
// algorithms, 1972).
type tarjan struct {
	*Graph
	n          int
	order, low map[types.NamespacedName]int
	open       map[types.NamespacedName]bool
	stack      []types.NamespacedName
}

func (t *tarjan) visit(v types.NamespacedName) {
	t.n++
	t.order[v], t.low[v], t.open[v] = t.n, t.n, true
	t.stack = append(t.stack, v)
	for _, w := range t.needs[v] {
		if t.order[w] == 0 {
			t.visit(w)
			t.low[v] = min(t.low[v], t.low[w])
		} else if t.open[w] {
			t.low[v] = min(t.low[v], t.order[w])
		}
	}
	if t.low[v] != t.order[v] {
		return
	}
	i := slices.Index(t.stack, v)
	for _, w := range t.stack[i:] {
		t.open[w] = false
		if len(t.stack)-i > 1 || slices.Contains(t.needs[v], v) {
			t.CycleOf[w] = t.order[v]
		}
	}
	t.stack = t.stack[:i]
}

// Cycle describes the shortest path from an application in a cycle back to itself.
func (g *Graph) Cycle(from types.NamespacedName) string {
	before := map[types.NamespacedName]types.NamespacedName{}
	for next := []types.NamespacedName{from}; len(next) > 0; next = next[1:] {
		for _, w := range g.needs[next[0]] {
			if w == from {
				path := []string{from.String()}
				for v := next[0]; v != from; v = before[v] {
					path = append(path, v.String())
				}
				path = append(path, from.String())
				slices.Reverse(path)
				return strings.Join(path, " → ")
			}
			if _, seen := before[w]; !seen && g.CycleOf[w] == g.CycleOf[from] {
				before[w] = next[0]
				next = append(next, w)
			}
		}
	}
	return ""
}

// Depth is the length of the longest path through the dependencies of v, which must have no cycle. known
// caches the results.
func (g *Graph) Depth(v types.NamespacedName, known map[types.NamespacedName]int) int {
	if d, ok := known[v]; ok {
		return d
	}
	deepest := 0
	for _, w := range g.needs[v] {
		if g.CycleOf[w] == 0 {
			deepest = max(deepest, g.Depth(w, known)+1)
		}
	}
	known[v] = deepest
	return deepest
}

// Nearest returns the first members of a run on each path through the dependencies of v. It does not
// follow a path into a cycle.
func (g *Graph) Nearest(v types.NamespacedName, member func(types.NamespacedName) bool) []types.NamespacedName {
	var found []types.NamespacedName
	seen := map[types.NamespacedName]bool{v: true}
	for next := []types.NamespacedName{v}; len(next) > 0; next = next[1:] {
		for _, w := range g.needs[next[0]] {
			if seen[w] || g.CycleOf[w] != 0 {
				continue
			}
			seen[w] = true
			if member(w) {
				found = append(found, w)
			} else {
				next = append(next, w)
			}
		}
	}
	slices.SortFunc(found, func(a, b types.NamespacedName) int { return strings.Compare(a.String(), b.String()) })
	return found
}
