package view

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// clockSlack is how far a client's clock may be ahead.
const clockSlack = 5 * time.Second

// moment reads a time or a duration before now. Empty text is the zero time, which means now.
func (v *View) moment(parameter, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	now := v.config.Clock.Now()
	// The + of a zone that was not escaped arrives as a space.
	at, err := time.Parse(time.RFC3339, strings.ToUpper(strings.ReplaceAll(text, " ", "+")))
	if ago, ok := parseDuration(text); ok {
		at = now.Add(-ago)
	} else if err != nil {
		return at, badParameter(parameter, text, "the value must be a time with its zone, such as 2026-11-21T08:30:00+08:00, or a duration before now, such as 5m")
	}
	switch from := v.historyFrom(now); {
	case at.After(now.Add(clockSlack)):
		return at, badParameter(parameter, text, "the time is in the future. This hub member's clock says "+now.UTC().Format(time.RFC3339))
	case at.Before(from):
		return at, apierrors.NewResourceExpired(fmt.Sprintf(
			"%s=%s is too early, because this hub member's history of cluster objects begins at %s. Another hub member may have a longer history",
			parameter, text, from.UTC().Format(time.RFC3339)))
	case at.After(now):
		at = now
	case now.Sub(at) > exactFor:
		at = at.Truncate(grain)
	}
	return at.UTC(), nil
}

// parseDuration also reads whole days, as kubectl prints them.
func parseDuration(text string) (time.Duration, bool) {
	text = strings.ToLower(text)
	var days uint64
	if number, rest, found := strings.Cut(text, "d"); found {
		var err error
		if days, err = strconv.ParseUint(number, 10, 16); err != nil {
			return 0, false
		}
		text = "0s" + rest
	}
	d, err := time.ParseDuration(text)
	d += time.Duration(days) * 24 * time.Hour
	return d, err == nil && d >= 0
}

func badParameter(name, value, remedy string) error {
	if shown := fmt.Sprintf("%.80s", value); shown != value {
		value = fmt.Sprintf("%.30s...", value)
	}
	return apierrors.NewBadRequest(fmt.Sprintf("%s=%q: %s", name, value, remedy))
}

// historyFrom is the earliest moment that can be asked for: a whole second, or a whole grain.
func (v *View) historyFrom(now time.Time) time.Time {
	from, unit := now.Add(-v.config.Past), time.Second
	if v.began.After(from) {
		from = v.began
	}
	if now.Sub(from) > exactFor {
		unit = grain
	}
	return from.Add(unit - 1).Truncate(unit).UTC()
}

// gap is a time in which a part was not fresh: until Until it was as old as From. A zero From
// means that the part was not whole.
type gap struct {
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until"`
}

// mostGaps bounds the gaps of a part whose cluster comes and goes; the oldest become one.
const mostGaps = 64

func (p *part) fresh() bool { return p.current && !p.unheard }

// closeGap notes that the present gap ends.
func (p *part) closeGap(now time.Time) {
	p.gaps = append(slices.Clip(p.gaps), gap{From: p.asOf, Until: now})
	if len(p.gaps) > mostGaps {
		p.gaps[1].From = p.gaps[0].From
		p.gaps = p.gaps[1:]
	}
}

// gapAt returns the start of the gap that a moment lies in.
func (p *part) gapAt(moment time.Time) (from time.Time, found bool) {
	for _, g := range p.gaps {
		if moment.Before(g.Until) && !moment.Before(g.From) {
			return g.From, true
		}
	}
	return p.asOf, !p.fresh() && !moment.Before(p.asOf)
}

// freshnessAt is a cluster's freshness at a moment of the past.
func (c *cluster) freshnessAt(name string, gvr schema.GroupVersionResource, moment time.Time) Freshness {
	from, stale := time.Time{}, true
	if p := c.parts[gvr]; p != nil {
		from, stale = p.gapAt(moment)
	} else if c.served != nil && !c.served[gvr] {
		stale = false
	}
	switch {
	case !stale:
		return Freshness{Cluster: name, Whole: true}
	case from.IsZero():
		return Freshness{Cluster: name, Reason: "this hub member had not read all of the cluster's objects at the requested time, so some may be missing"}
	}
	age := max(moment.Sub(from), time.Millisecond)
	return Freshness{Cluster: name, Whole: true, Age: age,
		Reason: fmt.Sprintf("the data shown is %s older than requested, because this hub member was not connected to the cluster at the requested time",
			short(age))}
}

func forgottenAt(name string) Freshness {
	return Freshness{Cluster: name, Reason: "the hub's history of this cluster no longer reaches back to the requested time, " +
		"so some of its objects are not shown"}
}

// worse is the freshness of an answer that is made of both.
func worse(a, b Freshness) Freshness {
	if a.Whole && (!b.Whole || b.Age > a.Age) {
		return b
	}
	return a
}

// standing is the worst freshness of some resources at a moment (zero is now), for every cluster
// that was heard or is expected, in order of name. forgotten are those of snapshot.forgotten.
func (v *View) standing(resources []schema.GroupVersionResource, moment time.Time, forgotten []string) []Freshness {
	expected, now := v.config.Expected(), v.config.Clock.Now()
	found := map[string]Freshness{}
	for _, name := range expected {
		found[name] = Freshness{Cluster: name, Reason: "this hub member has never been connected to the cluster, so its objects are not shown"}
	}
	v.mu.Lock()
	for name, c := range v.clusters {
		worst := Freshness{Cluster: name, Whole: true}
		for _, gvr := range resources {
			switch {
			case len(resources) > 1 && len(c.parts) > 0 && c.parts[gvr] == nil && !c.served[gvr]: // a kind of other clusters
			case moment.IsZero():
				worst = worse(worst, c.freshness(name, gvr, now))
			default:
				worst = worse(worst, c.freshnessAt(name, gvr, moment))
			}
		}
		found[name] = worst
	}
	v.mu.Unlock()
	for _, name := range forgotten {
		found[name] = forgottenAt(name)
	}
	sorted := make([]Freshness, 0, len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		sorted = append(sorted, found[name])
	}
	return sorted
}
