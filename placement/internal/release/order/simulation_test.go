package order

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const (
	forever     = 1 << 30
	secondOrder = "applications: [{name: web, revision: 3}, {name: ledger, revision: 3}]"
)

var (
	seeds             = flag.Uint64("order-seeds", 60, "number of random simulations of release orders")
	exhaustive        = flag.Bool("order-exhaustive", false, "inject every fault at every write of every variant of the reference order")
	irreversibleOrder = strings.Replace(referenceOrder, "name: schema", "name: schema, compatibility: PointOfNoReturn", 1)
)

var faults = map[string]func(*world){
	"the leader dies":     (*world).killLeader,
	"a center is lost":    func(w *world) { w.cluster("n1").lostUntil, w.cluster("n2").lostUntil = w.tick+6, w.tick+6 },
	"a check fails":       func(w *world) { w.checkFailsUntil = w.tick + 6 },
	"a check has no data": func(w *world) { w.noDataUntil = w.tick + 6 },
	"a migration fails":   func(w *world) { w.migrationFailsUntil = w.tick + 6 },
	"a freeze begins":     func(w *world) { w.frozenUntil = w.tick + 6 },
	"a user pauses":       func(w *world) { w.pausedUntil = w.tick + 6; w.setState(v1alpha1.ControlPaused) },
	"a user aborts":       func(w *world) { w.setState(v1alpha1.ControlAborted) },
	"a cluster joins":     func(w *world) { w.join(fmt.Sprint("new", w.writes), []string{"south", "east"}[w.writes%2]) },
	"the cluster n2 leaves": func(w *world) {
		w.clusters = slices.DeleteFunc(w.clusters, func(c *simulatedCluster) bool { return c.name == "n2" })
	},
}

func (w *world) require(holds bool, violation string) {
	if !holds {
		w.violations = append(w.violations, fmt.Sprintf("%s at tick %d", violation, w.tick))
	}
}

// checkWrite checks the invariants of placement/DESIGN.md for one status write.
func (w *world) checkWrite(before, next *v1alpha1.ReleaseOrder) {
	complete := true
	for i, had := range before.Status.Steps {
		step := next.Status.Steps[i]
		if !step.StartedAt.Equal(had.StartedAt) {
			w.require(complete && (had.StartedAt == nil || step.Attempt > 1), "R1: a step started early or twice")
			w.checkStart(before, next)
		}
		if step.Phase == v1alpha1.ReleaseSucceeded && had.Phase != step.Phase {
			w.checkSuccess(next, step)
		}
		complete = complete && (step.Phase == v1alpha1.ReleaseSucceeded || step.Phase == v1alpha1.ReleaseSkipped)
	}
	w.require(complete || next.Status.Phase != v1alpha1.ReleaseSucceeded, "R1: the order succeeded with an incomplete step")
	if before.Status.PointOfNoReturn != "" {
		w.require(next.Status.RollbackStartedAt == nil || !w.migrated, "R5: the order rolled back after a point of no return")
	} else if before.Spec.Control.State == v1alpha1.ControlAborted && lastInEffect(before) != nil {
		w.require(next.Status.RollbackStartedAt != nil, "R3: the rollback was delayed")
	}
	if before.Status.PointOfNoReturn != "" && w.migrated {
		w.require(next.Status.PointOfNoReturn != "", "R5: the order withdrew a point of no return whose Job had run")
	}
	for _, other := range w.orders {
		if o := other.latest(); o.UID != next.UID && next.Status.StartedAt != nil && !next.Status.Finished() {
			w.require(o.Status.StartedAt == nil || o.Status.Finished(), "R6: two orders run together")
		}
	}
}

func (w *world) checkStart(before, next *v1alpha1.ReleaseOrder) {
	w.require(w.tick >= w.frozenUntil || before.Spec.Override != "", "R3: a step started during a freeze")
	w.require(before.Spec.Control.State != v1alpha1.ControlPaused, "R3: a step started during a pause")
	if before.Spec.Control.WhenUnavailable == v1alpha1.UnavailableSkip {
		return
	}
	for _, c := range w.clusters {
		w.require(w.tick >= c.lostUntil, "R3: a step started during an outage")
	}
	for _, s := range next.Status.Checks {
		w.require(s.Last == nil || s.Last.Result == v1alpha1.MeasurementPassed || s.WaivedBy != "", "R3: a step started although a check had not passed")
	}
}

func (w *world) checkSuccess(o *v1alpha1.ReleaseOrder, step v1alpha1.ReleaseStep) {
	if step.Type == v1alpha1.ReleaseStepApproval {
		w.require(slices.Equal(step.Approvers, []string{"ann"}), "R4: an invalid approval counted")
	}
	if step.Type != v1alpha1.ReleaseStepUpdate {
		return
	}
	w.require(w.tick-w.leaderSince >= soakTicks, "R2: the leader has not observed the soak time")
	target := find(o.Spec.Applications, func(app v1alpha1.ReleaseApplication) bool { return app.Name == step.Application }).Revision
	for _, name := range step.Clusters {
		c := w.cluster(name)
		runs := c.runs[step.Application]
		updated := runs.Revision == target || runs.Candidate != nil && runs.Candidate.Revision == target && runs.Candidate.GroupPercent == step.GroupPercent
		skipped := w.tick < c.lostUntil && o.Spec.Control.WhenUnavailable == v1alpha1.UnavailableSkip
		w.require(skipped || updated && w.tick-c.since[step.Application] >= soakTicks, "R2: a cluster has not run the update for the soak time")
	}
}

// finish runs all orders to their end, and returns the violations.
func (w *world) finish() string {
	if w.require(w.runUntil(w.settled), "the orders did not finish"); len(w.violations) > 0 {
		return fmt.Sprintf("%v (%s, %s)", w.violations, w.status().Phase, w.status().Message)
	}
	want := int64(1)
	for _, s := range w.orders {
		o, last := s.latest(), s.entries[len(s.entries)-1]
		w.require(s.entries[0].Kind == releaseorder.EntryOrder && last.Subject == string(o.Status.Phase), "the report is incomplete")
		w.require(o.Status.Phase == v1alpha1.ReleaseSucceeded || w.checkFailsUntil > 0 || o.Spec.Control.State == v1alpha1.ControlAborted, o.Status.Message)
		if o.Status.Phase == v1alpha1.ReleaseSucceeded {
			want = o.Spec.Applications[0].Revision
		} else if o.Status.PointOfNoReturn != "" {
			want = 0
		}
	}
	for _, h := range w.placements {
		s := h.latest().Status.Release
		w.require(want == 0 || slices.Equal(s.RevisionsInUse(), []int64{want}), fmt.Sprintf("the clusters run %v, want %d", s.RevisionsInUse(), want))
		w.require(s.Phase == v1alpha1.ReleaseHalted || s.StableRevision >= s.MinRevision, "R5: a Placement returned to an incompatible revision")
	}
	return strings.Join(w.violations, "; ")
}

func TestAFaultAtEveryWrite(t *testing.T) {
	reference := newWorld(referenceOrder)
	if violations := reference.finish(); violations != "" {
		t.Fatal(violations)
	}
	unsampled := []string{"the leader dies", "a center is lost", "a check fails", "a user aborts"}
	for name, fault := range faults {
		for at := 1; at <= reference.writes; at++ {
			for variant, spec := range []string{referenceOrder, irreversibleOrder, referenceOrder} {
				losesWrite := variant == 2
				sampled := !*exhaustive && (spec == irreversibleOrder || !slices.Contains(unsampled, name))
				if losesWrite && name != "the leader dies" || sampled && at%7 != 0 {
					continue
				}
				w := newWorld(spec)
				w.beforeWrite = func() bool {
					if w.writes == at {
						fault(w)
					}
					return w.writes != at || !losesWrite
				}
				if violations := w.finish(); violations != "" {
					t.Fatalf("%s at write %d of variant %d: %s", name, at, variant, violations)
				}
			}
		}
	}
}

func randomWorld(seed uint64) *world {
	w, names := newWorld([]string{referenceOrder, irreversibleOrder}[seed%2]), slices.Sorted(maps.Keys(faults))
	w.random = rand.New(rand.NewPCG(seed, 0))
	if w.oneIn(2) {
		w.create(secondOrder)
	}
	w.beforeWrite = func() bool {
		if w.tick < 150 && w.oneIn(12) {
			faults[names[w.random.IntN(len(names))]](w)
		}
		return true
	}
	return w
}

func TestRandomFaults(t *testing.T) {
	for seed := range *seeds {
		if violations := randomWorld(seed).finish(); violations != "" {
			t.Fatalf("seed %d: %s", seed, violations)
		}
	}
}

// In these seeds, a cluster joins during a point of no return that an abort then withdraws.
func TestAClusterThatJoinsDuringAWithdrawnPointOfNoReturnIsRolledBack(t *testing.T) {
	for _, seed := range []uint64{1927, 4077} {
		if violations := randomWorld(seed).finish(); violations != "" {
			t.Errorf("seed %d: %s", seed, violations)
		}
	}
}

func TestTheSimulationFindsPlantedBugs(t *testing.T) {
	for invariant, bug := range map[string]func(*v1alpha1.ReleaseOrder, *Input){
		"R1": func(o *v1alpha1.ReleaseOrder, _ *Input) {
			if step := currentStep(o); step != nil {
				step.Phase = v1alpha1.ReleasePending
			}
		},
		"R2": func(_ *v1alpha1.ReleaseOrder, in *Input) {
			for i := range in.Applications[0].Clusters {
				in.Applications[0].Clusters[i].Unhealthy = ""
			}
		},
		"R3": func(_ *v1alpha1.ReleaseOrder, in *Input) { in.Frozen = "" },
		"R4": func(o *v1alpha1.ReleaseOrder, in *Input) {
			for _, a := range in.Approvals {
				a.Spec.Approver, o.Spec.Requester = "rita", ""
			}
		},
		"R5": func(o *v1alpha1.ReleaseOrder, _ *Input) {
			if o.Spec.Control.State == v1alpha1.ControlAborted {
				o.Status.PointOfNoReturn = ""
			}
		},
		"R6": func(_ *v1alpha1.ReleaseOrder, in *Input) { in.Queued = "" },
	} {
		found := false
		for seed := uint64(0); seed < 100 && !found; seed++ {
			w := randomWorld(seed)
			w.distort = bug
			found = strings.Contains(w.finish(), invariant)
		}
		if !found {
			t.Errorf("the simulation found no violation of %s", invariant)
		}
	}
}
