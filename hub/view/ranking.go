package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/search"
)

// found is an object that a search has found.
type found struct {
	kind   *kind
	object *object
}

// orders compare by the values of the parameter sort.
var orders = map[string]func(a, b found) int{
	"name":      func(a, b found) int { return strings.Compare(a.object.key.Name, b.object.key.Name) },
	"namespace": func(a, b found) int { return strings.Compare(a.object.key.Namespace, b.object.key.Namespace) },
	"cluster":   func(a, b found) int { return strings.Compare(a.object.cluster, b.object.cluster) },
	"kind":      func(a, b found) int { return strings.Compare(a.kind.resource.Kind, b.kind.resource.Kind) },
	"node":      func(a, b found) int { return strings.Compare(a.object.node, b.object.node) },
	"age":       func(a, b found) int { return cmp.Compare(b.object.created, a.object.created) },
	"status": func(a, b found) int {
		return strings.Compare(a.object.traits.Value().status, b.object.traits.Value().status)
	},
}

// ranking keeps the first objects in an order, with memory for twice as many. Objects that
// compare equal stay in the order of the scan.
type ranking struct {
	// compare is nil for the order of the scan.
	compare func(a, b found) int
	keep    int
	kept    []ranked
	offered int
	// full is true once kept[keep-1] is an object that every later one has to beat.
	full bool
}

type ranked struct {
	found
	arrival int
}

func (p *parameters) ranking(keep int) *ranking {
	name, reversed := strings.CutPrefix(strings.ToLower(p.values.Get("sort")), "-")
	compare, known := orders[name]
	if !known && (name != "" || reversed) {
		p.fail("sort", "use one of "+strings.Join(slices.Sorted(maps.Keys(orders)), ", ")+", with - in front to reverse it")
	}
	if reversed {
		return &ranking{keep: keep, compare: func(a, b found) int { return compare(b, a) }}
	}
	return &ranking{keep: keep, compare: compare}
}

func (r *ranking) offer(f found) {
	r.offered++
	if r.keep == 0 || r.compare == nil && len(r.kept) == r.keep || r.full && r.compare(f, r.kept[r.keep-1].found) >= 0 {
		return
	}
	if r.kept = append(r.kept, ranked{f, r.offered}); len(r.kept) == 2*r.keep {
		r.cut()
		r.full = true
	}
}

func (r *ranking) cut() {
	if r.compare != nil {
		slices.SortFunc(r.kept, func(a, b ranked) int { return cmp.Or(r.compare(a.found, b.found), a.arrival-b.arrival) })
	}
	r.kept = r.kept[:min(r.keep, len(r.kept))]
}

// from returns the kept objects after the first offset ones.
func (r *ranking) from(offset int) (page []found) {
	r.cut()
	for _, one := range r.kept[min(offset, len(r.kept)):] {
		page = append(page, one.found)
	}
	return page
}

// Limits of groups.
const (
	mostGroups      = 8
	mostGroupValues = 100
)

// tally counts what a search finds. Neighbours that differ in name and node alone are counted at once.
type tally struct {
	scope  *scope
	by     []string
	counts []map[string]int
	// nodes is the count by node; nil if there is none.
	nodes map[string]int
	run   found
	ran   int
}

var groupings = []string{"cluster", "region", "center", "namespace", "kind", "node", "image", "owner", "status"}

func (p *parameters) tally(s *scope) *tally {
	g := &tally{scope: s}
	for _, by := range p.split("groupBy", strings.Join(p.values["groupBy"], ",")) {
		if !strings.HasPrefix(by, "label:") {
			if by = strings.ToLower(by); !slices.Contains(groupings, by) {
				p.fail("groupBy", "use "+strings.Join(groupings, ", ")+" or label:KEY")
			}
		}
		if slices.Contains(g.by, by) {
			continue
		}
		g.by, g.counts = append(g.by, by), append(g.counts, map[string]int{})
		if by == "node" {
			g.nodes = g.counts[len(g.counts)-1]
		}
	}
	if len(g.by) > mostGroups {
		p.fail("groupBy", "the parameter accepts at most 8 values")
	}
	return g
}

func (g *tally) count(f found) {
	if len(g.by) == 0 {
		return
	}
	if g.nodes != nil {
		g.nodes[f.object.node]++
	}
	a, b := g.run.object, f.object
	if g.run.kind != f.kind || a.traits != b.traits || a.cluster != b.cluster || a.key.Namespace != b.key.Namespace {
		g.endRun()
		g.run = f
	}
	g.ran++
}

func (g *tally) endRun() {
	for i, by := range g.by {
		if g.ran == 0 || by == "node" {
			continue
		}
		for _, value := range g.valuesOf(by) {
			g.counts[i][value] += g.ran
		}
	}
	g.ran = 0
}

// valuesOf are the run's values of one property; an object without any has the empty one.
func (g *tally) valuesOf(by string) (values []string) {
	o, value := g.run.object, ""
	switch t := o.traits.Value(); by {
	case "cluster":
		value = o.cluster
	case "region":
		value, _ = g.scope.place(o.cluster)
	case "center":
		_, value = g.scope.place(o.cluster)
	case "namespace":
		value = o.key.Namespace
	case "kind":
		value = g.run.kind.resource.Kind
	case "status":
		value = t.status
	case "image":
		for image := range t.images.all() {
			values = append(values, image)
		}
	case "owner":
		for kind, name := range t.owners.all() {
			values = append(values, kind+"/"+name)
		}
	default:
		value = objectLabels{o}.Get(strings.TrimPrefix(by, "label:"))
	}
	if values == nil {
		return []string{value}
	}
	return values
}

func (g *tally) largest() (all []search.Group) {
	g.endRun()
	for i, by := range g.by {
		group := search.Group{By: by, Values: []search.Count{}}
		for value, count := range g.counts[i] {
			group.Values = append(group.Values, search.Count{Value: value, Count: count})
		}
		slices.SortFunc(group.Values, func(a, b search.Count) int { return cmp.Or(b.Count-a.Count, strings.Compare(a.Value, b.Value)) })
		shown := min(len(group.Values), mostGroupValues)
		for _, other := range group.Values[shown:] {
			group.Others += other.Count
		}
		group.Values = group.Values[:shown]
		all = append(all, group)
	}
	return all
}
