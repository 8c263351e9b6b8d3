package sim

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

var chances = flag.Uint64("chances", 30, "schedules of TestATurnIsAFunctionWhateverComes")

// TestATurnIsAFunctionWhateverComes plays schedules of nothing but chance: applications
// of several datasets, agents that answer anything, people who say anything, leaders that
// forget, writes that are lost. Nothing good can come of them; but the same snapshot gives
// the same effects, a turn changes nothing of what it was given, and no two clusters are
// ever named the primary of one epoch.
func TestATurnIsAFunctionWhateverComes(t *testing.T) {
	r := newRecord(1, *chances)
	for seed := uint64(1); seed <= *chances && !t.Failed(); seed++ {
		c := newChance(seed)
		for turn := range 160 {
			before := ""
			if turn%16 == 0 {
				before = text(t, c.s)
			}
			e := failover.Turn(&c.s)
			said := effects(t, e)
			if before != "" && (text(t, c.s) != before || effects(t, failover.Turn(&c.s)) != said) {
				t.Fatalf("schedule %d, turn %d: the turn changed its snapshot, or the same snapshot gives other effects", seed, turn)
			}
			r.add(t, seed, said)
			c.commit(e)
			c.live()
		}
		for d, primaries := range c.named {
			if len(primaries) > 1 {
				t.Errorf("schedule %d: dataset %s had the primaries %v in epoch %d", seed, d.name, slices.Sorted(maps.Keys(primaries)), d.epoch)
			}
		}
	}
	r.compare(t)
}

func text(t *testing.T, s failover.Snapshot) string {
	t.Helper()
	var observed []string
	for c, o := range s.Observed {
		observed = append(observed, fmt.Sprintf("%v %+v", c, o))
	}
	slices.Sort(observed)
	return encode(t, observed, fmt.Sprintf("%+v", s.Fleet), s.Previous, s.Applications, s.Datasets, s.Services, s.Runs,
		s.Plans, s.Approvals, s.Placements, s.Kubernetes, s.Results)
}

// commit takes over what a turn wants, but for some writes that are lost, and lets the
// agents and hooks answer what they like.
func (c *chance) commit(e failover.Effects) {
	c.s.Previous = e.Detection
	for _, r := range e.Create {
		if !c.ill(0.1) && !slices.ContainsFunc(c.s.Runs, func(old *v1alpha1.RecoveryRun) bool { return old.Name == r.Name }) {
			c.s.Runs = append(c.s.Runs, c.made(r))
		}
	}
	for _, r := range e.Runs {
		keep(c, c.s.Runs, r)
	}
	for _, d := range e.Datasets {
		keep(c, c.s.Datasets, d)
	}
	for _, g := range e.Services {
		keep(c, c.s.Services, g)
	}
	for _, a := range e.Applications {
		keep(c, c.s.Applications, a)
	}
	for _, p := range e.Plans {
		keep(c, c.s.Plans, p)
	}
	for _, cmd := range e.Commands {
		c.command(cmd)
	}
	for _, h := range e.Hooks {
		if !c.ill(0.5) {
			c.s.Results[h.ID] = failover.Result{Outcome: c.outcome(), Message: "hook", At: c.s.Uptime}
		}
	}
	for _, d := range c.s.Datasets {
		if st := d.Status; st.Phase == v1alpha1.DatasetPromoting || st.Phase == v1alpha1.DatasetSteady {
			at := epochOf{d.Name, st.Epoch}
			if c.named[at] == nil {
				c.named[at] = map[string]bool{}
			}
			c.named[at][st.Primary] = true
		}
	}
}
