package cellsim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/exhaustive"
)

var (
	moves = flag.Int("moves", exhaustive.Choose(100, 500), "simulate until this many moves have completed")
	first = flag.Uint64("first", 1, "the first seed")
)

// simulate moves slots during random faults, and then lets the world settle without faults.
func simulate(seed uint64, planted bug) *world {
	w := newWorld(seed, 3, 8)
	w.bug, w.faulty = planted, true
	if seed%5 == 0 {
		w.keySpace.Spec.Approvals = &v1alpha1.ApprovalPolicy{Required: 1}
	}
	for w.now < 400 && w.violation == "" {
		w.actAsUsers()
		w.injectFaults(seed&1 != 0, seed&2 != 0)
		w.tick()
	}
	w.faulty = false
	if !w.runUntil(func() bool { w.approve(); return w.settled() }) {
		w.violate(liveness, "the KeySpace does not settle: %+v, move %+v", w.keySpace.Status, w.keySpace.Status.Move)
	}
	w.checkCleanup()
	return w
}

func (w *world) approve() {
	if !w.runEnded() && w.run.Status.Phase == v1alpha1.RunAwaitingApproval && len(w.approvals) == 0 {
		w.answer("ben", v1alpha1.StepApprove, v1alpha1.DecisionApprove)
	}
}

func (w *world) actAsUsers() {
	w.approve()
	switch ranges := w.keySpace.Status.Ranges; {
	case len(ranges) == 0:
	case w.runEnded():
		var planned []v1alpha1.SlotMove
		for _, i := range w.random.Perm(len(ranges))[:min(2, len(ranges))] {
			r := ranges[i]
			others := slices.DeleteFunc(slices.Clone(w.databases), func(d *database) bool { return d.name == r.Cell })
			set := slots.Set{{First: r.First, Last: r.First + w.random.Int32N(r.Last-r.First+1)}}
			planned = append(planned, v1alpha1.SlotMove{Slots: set.String(), From: r.Cell, To: others[w.random.IntN(len(others))].name})
		}
		w.startRun(planned...)
	case w.fault(300):
		w.abort()
	case w.fault(1000):
		w.run = nil
	case w.fault(200):
		if pin := (v1alpha1.PinnedKey{Key: fmt.Sprint(w.random.IntN(keys))}); !slices.Contains(w.keySpace.Spec.PinnedKeys, pin) {
			w.log("key %s is pinned", pin.Key)
			w.editSpec(func(spec *v1alpha1.KeySpaceSpec) { spec.PinnedKeys = append(spec.PinnedKeys, pin) })
		}
	}
}

// injectFaults prefers the moments around the change of owner.
func (w *world) injectFaults(failovers, restores bool) {
	rarity, d := 150, w.databases[w.random.IntN(len(w.databases))]
	switch w.phase() {
	case v1alpha1.SlotsClosing:
		rarity = 50
	case v1alpha1.SlotsOpening, v1alpha1.SlotsReturning:
		rarity = 15
	}
	w.backups = append(w.backups, w.store)
	switch {
	case w.fault(25):
		d.stalledUntil[w.random.IntN(len(clusters))] = w.now + w.random.IntN(30)
	case w.fault(rarity):
		w.counts["leader changes"]++
		w.leaders[len(w.leaders)-1].deposedUntil = w.now + 1 + w.random.IntN(30)
		w.elect()
	case failovers && d.downUntil == 0 && w.fault(rarity/2):
		d.fail(1 + w.random.IntN(6))
	case restores && !w.congested && (w.fault(2*rarity) || w.phase() == v1alpha1.SlotsOpening && w.fault(10)):
		// The last commands of the old hub are slow.
		backup := w.backups[max(0, len(w.backups)-1-w.random.IntN(1<<w.random.IntN(9)))]
		w.congested = true
		w.after(2, func() { w.restore(backup) })
	case restores && w.fault(6*rarity):
		w.recreateKeySpace()
	}
}

func printRows(t *testing.T, all ...report.Row) {
	for _, row := range all {
		if err := row.Print(os.Stdout); err != nil {
			t.Fatal(err)
		}
	}
}

func TestInvariantsHoldDuringFaults(t *testing.T) {
	completed, violations, counts := 0, 0, map[string]int{}
	for seed := *first; completed < *moves && violations < 5; seed++ {
		w := simulate(seed, "")
		if w.violation != "" {
			violations++
			t.Errorf("seed %d violates %s", seed, w.violation)
		}
		if counts["seeds"]++; counts["seeds"] > *moves {
			t.Fatalf("only %d moves have completed", completed)
		}
		completed += w.completedMoves()
		for name, n := range w.counts {
			counts[name] += n
		}
	}
	t.Log(counts)
	printRows(t, report.Row{Bench: "cells/simulated/moves", Ours: float64(completed), Unit: "moves", Better: report.Higher, Goal: new(10000.0)},
		report.Row{Bench: "cells/simulated/lost-duplicated-or-misplaced", Ours: float64(violations), Unit: "violations", Better: report.Lower,
			Rounds: completed, Goal: new(0.0)})
}

func TestPlantedBugsAreCaught(t *testing.T) {
	for planted, invariant := range caughtBy {
		t.Run(string(planted), func(t *testing.T) {
			for seed := range uint64(2000) {
				if w := simulate(seed, planted); strings.HasPrefix(w.violation, invariant) {
					t.Logf("seed %d violates %.100s", seed, w.violation)
					return
				}
			}
			t.Errorf("no seed violates %s", invariant)
		})
	}
}

// moveCost is what a move of ten slots costs until the KeySpace has settled.
type moveCost struct {
	largestCommand, mostRanges, statusBytes int
	turn                                    time.Duration
}

func measureMove(t *testing.T, cells int) (cost moveCost) {
	w := newWorld(1, cells, int32(100*cells))
	w.await(t, "the KeySpace is ready", w.settled)
	w.intercept = func(q *cellcommand.Request, _ *cellcommand.Response) {
		encoded, _ := json.Marshal(q)
		cost.largestCommand, cost.mostRanges = max(cost.largestCommand, len(encoded)), max(cost.mostRanges, len(q.Ranges))
	}
	started, ticks := time.Now(), w.now
	w.startRun(v1alpha1.SlotMove{Slots: "10-19", From: "c0", To: "c1"})
	w.expectEnd(t, v1alpha1.RunCompleted, "")
	w.await(t, "the KeySpace has settled", w.settled)
	status, _ := json.Marshal(w.keySpace.Status)
	cost.turn, cost.statusBytes = time.Since(started)/time.Duration(w.now-ticks), len(status)
	return cost
}

func TestScaleOfAMapChange(t *testing.T) {
	small, large := measureMove(t, 3), measureMove(t, 100)
	limit := 1.1 * float64(small.largestCommand)
	if large.mostRanges != 1 || float64(large.largestCommand) > limit {
		t.Errorf("a move costs %+v with 100 cells, and %+v with 3", large, small)
	}
	const name = "cells/simulated/100-cells-10000-slots/"
	printRows(t, report.Row{Bench: name + "ranges-per-command", Ours: float64(large.mostRanges), Unit: "ranges", Better: report.Lower, Goal: new(1.0)},
		report.Row{Bench: name + "largest-command", Ours: float64(large.largestCommand), Peer: "3 cells", Theirs: float64(small.largestCommand),
			Unit: "bytes", Better: report.Lower, Goal: &limit},
		report.Row{Bench: name + "status-write", Ours: float64(large.statusBytes), Peer: "3 cells", Theirs: float64(small.statusBytes),
			Unit: "bytes", Better: report.Lower, Goal: new(1.1 * float64(small.statusBytes))})
	t.Logf("a turn and the model take %v with 100 cells, and %v with 3", large.turn, small.turn)
}
