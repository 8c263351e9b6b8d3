package view

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/google/btree"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/syncer"
)

// serveSearch answers the routes of package search. Nothing was authorized before: scope does that.
func (h *Handler) serveSearch(w http.ResponseWriter, r *http.Request) {
	var answer any
	var err error
	switch ctx, query := r.Context(), r.URL.RawQuery; {
	case r.Method != http.MethodGet:
		err = notAllowed(schema.GroupResource{}, "the hub's multi-cluster view is read-only")
	case r.URL.Path == search.Path:
		answer, err = h.search(ctx, parametersOf(query, slices.Concat(choosers, []string{"sort", "limit", "offset", "groupBy", "asOf"})...))
	case r.URL.Path == search.DifferencePath:
		answer, err = h.difference(ctx, parametersOf(query, slices.Concat(choosers, []string{"limit", "offset", "from", "to"})...))
	default:
		p := parametersOf(query, "kind", "cluster", "region", "center")
		answer = h.digests(h.scopeOf(ctx, p))
		err = p.err
	}
	var text []byte
	if err == nil {
		text, err = json.Marshal(answer)
	}
	if err != nil {
		refuse(w, err)
		return
	}
	send(w, r, text)
}

func (p *parameters) page() (offset, limit int) {
	return p.number("offset", 0, search.MostOffset), p.number("limit", search.DefaultLimit, search.MostLimit)
}

// orNow is a moment as an answer names it.
func (v *View) orNow(moment time.Time) time.Time {
	if moment.IsZero() {
		return v.config.Clock.Now().UTC()
	}
	return moment
}

func (h *Handler) search(ctx context.Context, p *parameters) (*search.Result, error) {
	v := h.config.View
	moment, err := v.moment("asOf", p.values.Get("asOf"))
	if err != nil {
		return nil, err
	}
	result := &search.Result{At: v.orNow(moment), HistoryFrom: v.historyFrom(v.config.Clock.Now()), Items: []search.Hit{}}
	s, wanted := h.scopeOf(ctx, p), p.criteria(result.At)
	offset, limit := p.page()
	best, counts := p.ranking(offset+limit), p.tally(s)
	if p.err != nil {
		return nil, p.err
	}
	for i := range s.kinds {
		k := &s.kinds[i]
		taken := k.collection.snapshotAt(moment, func(cluster string) bool { return s.asked[cluster] })
		s.lacks(k.resource, taken.forgotten)
		matcher := wanted.matcher(k.resource)
		for _, cluster := range taken.clusters {
			before := result.Total
			s.scan(k.resource, taken.trees[cluster], matcher, moment, func(o *object) {
				result.Total++
				best.offer(found{k, o})
				counts.count(found{k, o})
			})
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			s.shown[cluster] = s.shown[cluster] || result.Total > before
		}
	}
	present := namesakes{scope: s, trees: map[*kind]snapshot{}, ages: map[*kind][]Freshness{}}
	for _, f := range best.from(offset) {
		hit := s.hit(f.kind.resource, f.object)
		if !moment.IsZero() {
			hit.Now = present.of(f)
		}
		result.Items = append(result.Items, hit)
	}
	result.Groups, result.Clusters = counts.largest(), s.clusters(moment)
	return result, nil
}

// scan yields the objects of one tree that match and that the person may see. It leaps over a
// namespace that is closed, and asks RBAC only about a namespace that has a match.
func (s *scope) scan(r syncer.Resource, tree *btree.BTreeG[*object], m *matcher, moment time.Time, yield func(*object)) {
	for pivot := (&object{}); pivot != nil && s.audience.ctx.Err() == nil; {
		var namespace string
		var entered, allowed bool
		from := pivot
		pivot = nil
		tree.AscendGreaterOrEqual(from, func(o *object) bool {
			open := true
			if !entered || o.key.Namespace != namespace {
				namespace, entered, allowed = o.key.Namespace, true, false
				open = s.opens(o.cluster, namespace, moment)
			}
			if open && !m.matches(o) {
				return true
			}
			if allowed = allowed || open && s.mayList(r, namespace); !allowed {
				pivot = &object{key: syncer.Key{Namespace: namespace + "\x00"}}
				return false
			}
			if m.matchesUnpacked(o) {
				yield(o)
			}
			return len(m.unpacked) == 0 || s.audience.ctx.Err() == nil // unpacking takes long
		})
	}
}

// namesakes finds the objects of the present that have the name of one of the past, in all
// clusters that the person sees, whichever were searched.
type namesakes struct {
	scope *scope
	trees map[*kind]snapshot
	ages  map[*kind][]Freshness
}

func (n namesakes) of(past found) (now []search.Namesake) {
	k := past.kind
	if _, taken := n.trees[k]; !taken {
		n.trees[k] = k.collection.snapshot(func(string) bool { return true })
		n.ages[k] = n.scope.handler.config.View.Freshness(k.resource.GroupVersionResource)
	}
	for _, f := range n.ages[k] {
		tree := n.trees[k].trees[f.Cluster]
		if tree == nil {
			continue
		}
		if o, _ := tree.Get(past.object); n.scope.shows(k.resource, o, time.Time{}) {
			now = append(now, search.Namesake{Cluster: f.Cluster, Status: o.traits.Value().status, AgeSeconds: f.Age.Seconds()})
		}
	}
	return now
}
