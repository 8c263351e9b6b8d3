package sim

import (
	"slices"
	"time"

	"tripod.dev/tripod/failover"
)

// scheduleAPIOutage stops one cluster's API server, in addition to the schedule's other faults. That cluster gives no pledges
// meanwhile, and its caretaker executes commands only for a guarded database. In the schedules of single failures the outage
// lasts throughout and spares the primary's cluster, so that I11 covers a target without an API server.
func (w *world) scheduleAPIOutage() {
	s := w.lanes[0].sites[w.rng.IntN(centers)]
	from := w.between(faultsFrom, 25*time.Second)
	if w.opt.Failures {
		if from = faultsFrom; !s.guarded || s.name() == w.first().dataset.Spec.Members[0].Cluster {
			return
		}
	} else {
		w.after(from+w.between(5*time.Second, 25*time.Second), func() { s.apiDown = false })
	}
	w.after(from, func() {
		w.trace("FAULT the API server of %s stops", s.name())
		s.apiDown = true
		if c := s.lane.check; c.steadfast != nil && c.steadfast.hasPledgerWithoutAPI() {
			c.steadfast = nil
		}
	})
}

// hasPledgerWithoutAPI is true if the primary needs a pledge from a cluster that cannot give one. I9 then does not apply.
func (s *site) hasPledgerWithoutAPI() bool {
	return slices.ContainsFunc(s.pledgers(), func(name string) bool { return s.lane.sites[siteOf(name)].apiDown })
}

// unattended is true while no replica of the agent manages the site's database.
func (s *site) unattended() bool { return s.apiDown && !s.guarded }

// reportAPIOutage completes what the hub sees of a cluster.
func (s *site) reportAPIOutage(sighting *failover.Sighting) {
	if s.apiDown {
		sighting.Unobservable = "the API server does not respond"
	}
}
