package view

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/rawjson"
)

// Limits of the paths that a change names. Each level of a path reads its value once more.
const (
	mostFields = 20
	mostDepth  = 12
)

// difference reads only the events between the two moments. An object counts if it matches at
// either of them.
func (h *Handler) difference(ctx context.Context, p *parameters) (*search.Difference, error) {
	v := h.config.View
	from, to, err := v.span(p)
	if err != nil {
		return nil, err
	}
	d := &search.Difference{From: from, To: v.orNow(to), HistoryFrom: v.historyFrom(v.config.Clock.Now()), Items: []search.Change{}}
	s, wanted := h.scopeOf(ctx, p), p.criteria(d.To)
	offset, limit := p.page()
	if p.err != nil {
		return nil, p.err
	}
	counts := map[string]*int{search.Added: &d.Added, search.Removed: &d.Removed, search.Changed: &d.Changed}
	for _, k := range s.kinds {
		events, lacking := k.collection.between(from, d.To, func(cluster string) bool { return s.asked[cluster] })
		s.lacks(k.resource, lacking)
		for _, cluster := range slices.Sorted(maps.Keys(events)) {
			for _, e := range s.changes(k.resource, events[cluster], wanted.matcher(k.resource), from, to) {
				if d.Added+d.Removed+d.Changed >= offset && len(d.Items) < limit {
					d.Items = append(d.Items, s.change(k.resource, e))
				}
				*counts[e.kind()]++
				s.shown[cluster] = true
			}
			if err := ctx.Err(); err != nil {
				return nil, err
			}
		}
	}
	d.Clusters = s.clusters(from, to)
	return d, nil
}

// span reads the two moments; to is zero for now.
func (v *View) span(p *parameters) (from, to time.Time, err error) {
	if p.err != nil {
		return from, to, p.err
	}
	if from, err = v.moment("from", p.values.Get("from")); err != nil {
		return from, to, err
	}
	if to, err = v.moment("to", p.values.Get("to")); err != nil {
		return from, to, err
	}
	if from.IsZero() || from.After(v.orNow(to)) {
		err = badParameter("from", p.values.Get("from"),
			"the comparison needs a start time (--changed-since) that is earlier than its end time (--as-of), such as from=10m for ten minutes ago")
	}
	return from, to, err
}

// changes are the differences of one shard in order of name, as far as the person may see them.
func (s *scope) changes(r syncer.Resource, events []event, m *matcher, from, to time.Time) (kept []event) {
	matches := func(o *object) bool { return o != nil && m.matches(o) && m.matchesUnpacked(o) }
	for _, e := range merged(events) {
		if !s.shows(r, e.before, from) {
			e.before = nil
		}
		if !s.shows(r, e.after, to) {
			e.after = nil
		}
		if (e.before == nil || e.after == nil || e.before.source != e.after.source) && (matches(e.before) || matches(e.after)) {
			kept = append(kept, e)
		}
	}
	slices.SortFunc(kept, func(a, b event) int {
		return cmp.Or(cmp.Compare(a.key().Namespace, b.key().Namespace), cmp.Compare(a.key().Name, b.key().Name))
	})
	return kept
}

func (e event) kind() string {
	switch {
	case e.before == nil:
		return search.Added
	case e.after == nil:
		return search.Removed
	}
	return search.Changed
}

func (s *scope) change(r syncer.Resource, e event) search.Change {
	c := search.Change{Change: e.kind()}
	if e.before != nil {
		c.Before = new(s.hit(r, e.before))
	}
	if e.after != nil {
		c.After = new(s.hit(r, e.after))
	}
	if c.Change == search.Changed {
		// With one version, which is no difference that a person asks for.
		c.Fields = differingFields(nil, nil, e.before.at(e.after.version).json(nil), e.after.json(nil))
	}
	return c
}

// differingFields appends the paths at which two values differ. A list counts as one value.
func differingFields(paths, path []string, a, b []byte) []string {
	if bytes.Equal(a, b) || len(paths) == mostFields {
		return paths
	}
	left, errLeft := rawjson.Parse(a)
	right, errRight := rawjson.Parse(b)
	if errLeft != nil || errRight != nil || len(path) == mostDepth {
		return append(paths, strings.Join(path, "."))
	}
	values := map[string][2][]byte{}
	for side, object := range []rawjson.Object{left, right} {
		for _, field := range object {
			both := values[field.Name]
			both[side] = field.Value
			values[field.Name] = both
		}
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		paths = differingFields(paths, append(path, name), values[name][0], values[name][1])
	}
	return paths
}
