package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// quorumWorld has a committed quorum, of which the remote standby is ahead. That one answers DETACH
// while remoteAnswers is true.
func quorumWorld(t *testing.T, remoteAnswers *bool) *world {
	w := newWorld(t).steady()
	st := &w.db().Status
	st.SyncSet, st.Quorum = []string{"north-1"}, &v1alpha1.Quorum{Standbys: []string{"north-2", "south-1"}}
	for c, o := range w.s.Observed {
		o.Streaming, o.Age = nil, 2*time.Second // nobody can take every commit, so the quorum stays
		w.s.Observed[c] = o
	}
	w.answer = func(c Command) (Result, bool) {
		switch {
		case c.Verb == VerbDetach && c.Cluster == "south-1":
			return Result{Outcome: Done, Position: "0/200", PositionBytes: 200}, *remoteAnswers
		case c.Verb == VerbDetach:
			return Result{Outcome: Done, Position: "0/100", PositionBytes: 100}, true
		}
		return Result{Outcome: Done, PositionBytes: c.PositionBytes}, true
	}
	return w
}

func TestTheNearStandbyFetchesBeforeItIsPromoted(t *testing.T) {
	w := quorumWorld(t, new(true))
	w.lose("north-1")
	w.beats(10, "north-1")
	fetch := slices.IndexFunc(w.sent, func(c Command) bool {
		return c.Verb == VerbFetch && c.Cluster == "north-2" && c.Primary == "south-1" && c.PositionBytes == 200
	})
	promote := slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote && c.Epoch == 2 })
	if st := w.db().Status; fetch < 0 || promote < fetch || st.Quorum != nil || !slices.Equal(st.LosslessEpochs, []int64{2}) {
		t.Errorf("FETCH is command %d and PROMOTE %d; the quorum is %v, and the lossless epochs are %v", fetch, promote, st.Quorum, st.LosslessEpochs)
	}
	if st := w.run().Status; !st.Automatic || st.Loss != nil {
		t.Errorf("the run is automatic: %t, with the loss %+v", st.Automatic, st.Loss)
	}
}

func TestTheStandbysDetachRightAfterTheEpochIsCommitted(t *testing.T) {
	w := quorumWorld(t, new(true))
	w.pass(6*time.Second, "north-1")
	for turns := 0; w.db().Status.Phase != v1alpha1.DatasetFencing; turns++ {
		if w.turn(); turns == 10 {
			t.Fatalf("the dataset is still %s", w.db().Status.Phase)
		}
	}
	before := w.count(VerbDetach)
	if w.turn(); before != 0 || w.count(VerbDetach) != 2 {
		t.Errorf("%d standbys were detached before the commit and %d in the next turn, want 0 and 2", before, w.count(VerbDetach))
	}
}

func TestAStandbyThatCannotBeComparedMakesTheRunAskUntilItReturns(t *testing.T) {
	answers := false
	w := quorumWorld(t, &answers)
	w.lose("north-1")
	remote := Copy{Dataset: ledger, Cluster: "south-1"}
	well := w.s.Observed[remote]
	failed := well
	failed.Age, failed.Fault = 0, Fault{Reason: v1alpha1.FaultCannotStart, Lasted: time.Minute, Epoch: 2}
	w.s.Observed[remote] = failed
	w.beats(5, "north-1")
	if st := w.run().Status; st.Reason != ReasonLossGrown || !strings.Contains(st.Message, "--accept-loss") || w.promoted("north-2") {
		t.Fatalf("the run is %s (%s): %s", st.Phase, st.Reason, st.Message)
	}
	w.s.Observed[remote], answers = well, true
	w.beats(15, "north-1")
	if st := w.run().Status; !w.promoted("north-2") || !strings.HasPrefix(fence.DescribeRPO(&st), "0") {
		t.Errorf("the run is %s (%s): %s; its RPO is %s", st.Phase, st.Reason, st.Message, fence.DescribeRPO(&st))
	}
}

func TestAComparisonThatNeverEndsMakesTheRunAsk(t *testing.T) {
	w := quorumWorld(t, new(false))
	w.lose("north-1")
	w.beats(5, "north-1")
	if st := w.run().Status; !strings.Contains(st.Message, "cluster south-1 to stop replicating from the old primary in cluster north-1") {
		t.Fatalf("the run is %s: %s", st.Phase, st.Message)
	}
	w.pass(w.s.Config.Directive, "north-1")
	w.beats(10, "north-1")
	if st := w.run().Status; st.Reason != ReasonLossGrown || w.promoted("north-2") {
		t.Errorf("the run is %s (%s): %s", st.Phase, st.Reason, st.Message)
	}
}

func TestAComparisonThatHasTimedOutIsRepeatedWhenTheTargetHasCaughtUp(t *testing.T) {
	answers := false
	w := quorumWorld(t, &answers)
	w.lose("north-1")
	w.beats(5, "north-1")
	w.pass(w.s.Config.Directive, "north-1")
	w.beats(10, "north-1")
	report := func(remoteLead int64) {
		w.alter("north-2", func(o *Observed) { o.Epoch, o.State, o.PositionBytes = 2, v1alpha1.StateDetached, final })
		w.alter("south-1", func(o *Observed) { o.Epoch, o.State, o.PositionBytes = 2, v1alpha1.StateDetached, final+remoteLead })
		w.beats(15, "north-1")
	}
	if report(1); w.run().Status.Reason != ReasonLossGrown {
		t.Fatalf("while the target is behind, the run is %s (%s)", w.run().Status.Phase, w.run().Status.Reason)
	}
	answers = true
	if report(0); !w.promoted("north-2") || !slices.Contains(w.db().Status.LosslessEpochs, 2) {
		t.Errorf("the run is %s (%s), with the loss %+v", w.run().Status.Phase, w.run().Status.Reason, w.run().Status.Loss)
	}
}

// The primary of a quorum needs the pledge of its synchronous standby. While the quorum ends it may
// need another standby's instead.
func TestWhoeverThePrimaryOfAQuorumAsksIsTheTargetOrWithholds(t *testing.T) {
	w := newWorld(t)
	d, standbys := w.db().DeepCopy(), []string{"north-2", "south-1"}
	d.Status.Failsafe, d.Status.SyncSet = true, []string{"north-1"}
	for ending, asked := range map[bool][]string{false: standbys[:1], true: standbys} {
		for _, target := range standbys {
			d.Status.Primary, d.Status.Quorum = target, &v1alpha1.Quorum{Standbys: standbys, Ending: ending}
			stops := append(replicas.PledgersToStop(&w.s, d, "north-1"), target)
			if slices.ContainsFunc(asked, func(name string) bool { return !slices.Contains(stops, name) }) {
				t.Errorf("ending %t, target %s: the primary may live on a pledge of any of %v, and only %v stop", ending, target, asked, stops)
			}
		}
	}
}

// A detached replica reports the timeline of its last restartpoint, which may be an older one.
func TestTheOtherStandbyFollowsTheTargetDuringItsPromotion(t *testing.T) {
	w := quorumWorld(t, new(true))
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {QuickAttach: true}}
	remote := w.s.Observed[Copy{Dataset: ledger, Cluster: "south-1"}]
	remote.Timeline--
	w.s.Observed[Copy{Dataset: ledger, Cluster: "south-1"}] = remote
	w.lose("north-1")
	w.beats(10, "north-1")
	attach := slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbFetch && c.Cluster == "south-1" && c.Primary == "north-2" })
	promote := slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote && slices.Contains(c.SyncSet, "south-1") })
	if attach < 0 || promote < 0 {
		t.Errorf("the standby's FETCH is command %d, and the PROMOTE that waits for it is command %d", attach, promote)
	}
}

func TestANewPrimaryWaitsForAComparedStandbyRatherThanForTheFailedPrimary(t *testing.T) {
	w := quorumWorld(t, new(true))
	w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: {QuickAttach: true}}
	w.db().Spec.MinimumReplicas = 2
	answer := w.answer
	w.answer = func(c Command) (Result, bool) {
		if c.Verb == VerbDetach {
			w.alter("south-1", func(o *Observed) { o.State = v1alpha1.StateUnknown })
		}
		return answer(c)
	}
	w.lose("north-1")
	w.beats(10, "north-1")
	promote := slices.IndexFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote && c.Epoch == 2 })
	if promote < 0 || !slices.Contains(w.sent[promote].SyncSet, "south-1") {
		t.Errorf("the commands are %+v", w.sent)
	}
}

func TestAFailoverThatTheBreakerHasPausedContinuesWhenTheBreakerCloses(t *testing.T) {
	answers := false
	w := quorumWorld(t, &answers)
	w.lose("north-1")
	w.lose("north-1", "south-1")
	if st := w.run().Status; st.Reason != ReasonBreaker {
		t.Fatalf("after the second outage, the run is %s (%s)", st.Phase, st.Reason)
	}
	answers = true
	w.alter("south-1", func(o *Observed) { o.Age = 0 })
	if w.beats(120); !w.promoted("north-2") || !w.run().Status.Automatic {
		t.Errorf("after all clusters have returned, the run is %s (%s)", w.run().Status.Phase, w.run().Status.Reason)
	}
}

func TestAnIntactOldPrimaryResumesWhenTheFailoverCouldOnlyLoseWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		source  func(*Observed)
		resumes bool
	}{
		"it is intact":            {func(*Observed) {}, true},
		"its volume is empty":     {func(o *Observed) { o.Copy, o.HeldEpoch = v1alpha1.CopyEmpty, 0 }, false},
		"its volume has an error": {func(o *Observed) { o.Fault = Fault{Reason: v1alpha1.FaultStorageError, Epoch: 2} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := quorumWorld(t, new(false))
			w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: likePostgreSQL}
			w.lose("north-1")
			w.alter("south-1", func(o *Observed) { o.Fault = Fault{Reason: v1alpha1.FaultCannotStart, Lasted: time.Minute, Epoch: 2} })
			w.beats(10, "north-1")
			w.alter("north-1", func(o *Observed) {
				*o = Observed{Role: v1alpha1.RoleNone, State: v1alpha1.StateStopped, Epoch: 2, HeldEpoch: 1, Guarded: v1alpha1.Guarded}
				tc.source(o)
			})
			w.beats(80)
			st := w.db().Status
			if resumed := st.Primary == "north-1" && st.Epoch == 3 && st.Phase == v1alpha1.DatasetSteady; resumed != tc.resumes || w.promoted("north-2") {
				t.Errorf("the primary is %s at epoch %d in phase %s, and the last run is %s (%s)", st.Primary, st.Epoch, st.Phase, w.run().Status.Phase, w.run().Status.Reason)
			}
		})
	}
}

func TestAnIntactOldPrimaryResumesWhenTheTargetCannotBePromoted(t *testing.T) {
	for name, tc := range map[string]struct {
		outcome Outcome
		// beforeFence and atFence change what the target reports.
		beforeFence, atFence func(*Observed)
		resumes              bool
	}{
		"the promotion fails":                 {Failed, func(*Observed) {}, func(*Observed) {}, true},
		"the promotion is refused":            {Refused, func(*Observed) {}, func(*Observed) {}, true},
		"the target has begun its promotion":  {Failed, func(o *Observed) { o.HeldEpoch = 2 }, func(*Observed) {}, false},
		"the target opens before its fence":   {Failed, func(*Observed) {}, func(o *Observed) { o.HeldEpoch = 2 }, false},
		"the target's volume has been erased": {Failed, func(*Observed) {}, func(o *Observed) { o.Copy = v1alpha1.CopyEmpty }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w := quorumWorld(t, new(true))
			w.s.Traits = map[string]traits.Set{w.db().Spec.Driver: likePostgreSQL}
			usual := w.answer
			w.answer = func(c Command) (Result, bool) {
				if c.Cluster == "north-2" && c.Verb == VerbPromote {
					return Result{Outcome: tc.outcome, Message: "planted"}, true
				}
				return usual(c)
			}
			w.lose("north-1")
			w.beats(10, "north-1")
			w.alter("north-2", tc.beforeFence)
			w.alter("north-1", func(o *Observed) {
				*o = Observed{Role: v1alpha1.RoleNone, State: v1alpha1.StateStopped, Epoch: 2, HeldEpoch: 1, Guarded: v1alpha1.Guarded}
			})
			for range 200 {
				if w.beats(1); slices.ContainsFunc(w.sent, func(c Command) bool { return c.Cluster == "north-2" && c.Verb == VerbFence }) {
					w.alter("north-2", func(o *Observed) {
						o.Role, o.State, o.Epoch = v1alpha1.RoleNone, v1alpha1.StateFenced, 3
						tc.atFence(o)
					})
				}
			}
			st, run := w.db().Status, w.run().Status
			promoted := slices.ContainsFunc(w.sent, func(c Command) bool { return c.Verb == VerbPromote && c.Epoch == 3 })
			if resumed := st.Primary == "north-1" && st.Epoch == 3 && st.Phase == v1alpha1.DatasetSteady; resumed != tc.resumes || promoted != tc.resumes {
				t.Errorf("the primary is %s at epoch %d in phase %s, and the last run is %s (%s)", st.Primary, st.Epoch, st.Phase, run.Phase, run.Message)
			}
			for _, r := range w.s.Runs {
				if _, possible := r.Status.PossibleLoss(); tc.resumes && possible {
					t.Errorf("run %s reports a possible data loss: %+v", r.Name, r.Status.Loss)
				}
			}
		})
	}
}

func TestAStandbyWhoseAPIServerIsDownTakesOverIfItsGuardEndsThePledges(t *testing.T) {
	for _, guardPledges := range []bool{true, false} {
		w := quorumWorld(t, new(true))
		w.alter("north-2", func(o *Observed) { o.GuardPledges = guardPledges })
		for range 70 {
			w.pass(100*time.Millisecond, "north-1")
			sighting := w.s.Fleet.Sightings["north-2"]
			sighting.Unobservable = "the API server does not respond"
			w.s.Fleet.Sightings["north-2"] = sighting
			w.turn()
		}
		if st := w.run().Status; w.promoted("north-2") != guardPledges || guardPledges && st.Loss != nil {
			t.Errorf("with guard pledges %t, the run is %s (%s): %s", guardPledges, st.Phase, st.Reason, st.Message)
		}
	}
}

func TestARequestedFailoverDoesNotStopThePrimaryBesideASilentStandby(t *testing.T) {
	for _, silent := range [][]string{nil, {"south-1"}} {
		w := quorumWorld(t, new(true))
		for _, standby := range []string{"north-2", "south-1"} {
			w.alter(standby, func(o *Observed) { o.Age = 0 })
		}
		w.order("north-2")
		w.beats(24, silent...)
		if stopped := w.count(VerbFence) > 0; stopped != (silent == nil) {
			t.Errorf("with %v silent, the primary is stopped: %t; the run is %s (%s)", silent, stopped, w.run().Status.Phase, w.run().Status.Reason)
		}
	}
}

// tripodctl remove protection removes both standbys in one edit, so that neither can end the quorum.
func TestAQuorumEndsWhenBothOfItsStandbysAreRemoved(t *testing.T) {
	w := quorumWorld(t, new(true))
	if w.beats(3); w.db().Status.Quorum == nil {
		t.Fatal("the quorum has ended before the edit")
	}
	w.db().Spec.Members = w.db().Spec.Members[:1]
	w.beats(3)
	released := slices.ContainsFunc(w.sent, func(c Command) bool { return c.Verb == VerbSetSyncSet && len(c.SyncSet)+len(c.Alternates) == 1 })
	if st := w.db().Status; st.Quorum != nil || len(st.SyncTarget) > 0 || !released {
		t.Errorf("the quorum is %v, the sync target is %v, and the primary was told to commit alone: %t", st.Quorum, st.SyncTarget, released)
	}
}
