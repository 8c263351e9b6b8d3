package failover

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// proofAge is how old the standbys' proof of a commit is under constant load.
const proofAge = 2 * time.Second

// silence is a day on which north-1 is disconnected from the hub, and its primary may keep running on pledges.
// north-2 is the synchronous standby, and south-1 is asynchronous.
type silence struct{ *day }

func newSilence(t *testing.T, policy v1alpha1.FailoverMode) silence {
	d := silence{newDay(t)}
	d.s.Traits = map[string]traits.Set{d.db().Spec.Driver: {StreamsLog: true}}
	d.app().Spec.Failover.WithinRegion, d.db().Status.Failsafe = policy, true
	d.dark = []string{"north-1"}
	return d
}

// receive lets time pass while only the given standbys receive new writes.
func (d silence) receive(length time.Duration, standbys ...string) {
	const step = 100 * time.Millisecond
	for range length / step {
		for _, cluster := range []string{"north-2", "south-1"} {
			d.report(cluster, func(o *Observed) {
				if slices.Contains(standbys, cluster) {
					o.SinceReceived = proofAge
				} else if o.SinceReceived > 0 {
					o.SinceReceived += step
				}
			})
		}
		d.play(step)
	}
}

// holdPromotion withholds the result of the promotion until release is called.
func (d silence) holdPromotion() (release func()) {
	answer := d.answer
	d.answer = func(c Command) (Result, bool) {
		result, done := answer(c)
		return result, done && c.Verb != VerbPromote
	}
	return func() { d.answer = answer }
}

// restartLeader replaces the leader with a member that has just started, and has had no heartbeat from north-1.
func (d silence) restartLeader() {
	d.renewed["north-1"] = []renewal{{at: d.s.Uptime}}
	d.s.Fleet.Sightings["north-1"] = Sighting{}
	delete(d.s.Observed, Copy{Dataset: snapshot.Key(d.db()), Cluster: "north-1"})
}

func (d silence) failOver() {
	d.move("one", v1alpha1.ActionFailover, "north-2", "")
	d.receive(300 * time.Millisecond)
	d.word("one", "", v1alpha1.DecisionApprove)
	d.receive(2 * time.Second)
}

func (d silence) wantAvailable(status metav1.ConditionStatus, reason string) {
	d.t.Helper()
	for _, conditions := range [][]metav1.Condition{d.db().Status.Conditions, d.app().Status.Conditions} {
		if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionAvailable); c.Status != status || c.Reason != reason {
			d.failf("Available is %s %s (%s), want %s %s", c.Status, c.Reason, c.Message, status, reason)
		}
	}
}

func TestASilentPrimaryIsAvailableWhileItsStandbyReceivesCommits(t *testing.T) {
	d := newSilence(t, v1alpha1.FailoverManual)
	d.receive(20*time.Second, "north-2")
	d.wantAvailable(metav1.ConditionTrue, "PrimaryCommits")
	d.wantHealth("Degraded RecoveryBlocked")
	if e := d.turn(); len(e.Datasets)+len(e.Applications) > 0 {
		t.Errorf("the status changes although nothing has happened: %+v", e)
	}

	d.receive(10 * time.Second)
	d.wantAvailable(metav1.ConditionUnknown, "PrimarySilent")
	d.wantHealth("Unknown PrimarySilent")

	d.report("north-2", func(o *Observed) { o.State = v1alpha1.StateDetached })
	d.receive(time.Second)
	d.wantAvailable(metav1.ConditionFalse, "PrimaryLost")
	d.wantHealth("Unavailable PrimaryLost")

	d.blackout()
	if d.wantHealth("Healthy"); d.db().Status.LastServedAt != nil {
		t.Errorf("lastServedAt is %v after the cluster has reconnected", d.db().Status.LastServedAt)
	}
}

func TestTheAvailabilityOfASilentPrimary(t *testing.T) {
	for name, c := range map[string]struct {
		prepare   func(silence)
		receiving []string
		status    metav1.ConditionStatus
		reason    string
	}{
		"an idle database":                         {func(silence) {}, nil, metav1.ConditionUnknown, "PrimarySilent"},
		"commits wait for the synchronous standby": {func(silence) {}, []string{"south-1"}, metav1.ConditionUnknown, "PrimarySilent"},
		"only an asynchronous replica is detached": {func(d silence) { d.report("south-1", func(o *Observed) { o.State = v1alpha1.StateDetached }) },
			[]string{"north-2"}, metav1.ConditionTrue, "PrimaryCommits"},
		"a driver whose positions prove nothing": {func(d silence) { d.s.Traits = nil }, []string{"north-2"}, metav1.ConditionUnknown, "PrimarySilent"},
		"a guard without pledges":                {func(d silence) { d.db().Status.Failsafe = false }, nil, metav1.ConditionFalse, "PrimaryLost"},
		"no guard": {func(d silence) {
			d.db().Status.Failsafe = false
			d.report("north-1", func(o *Observed) { o.Guarded = v1alpha1.Unguarded })
		}, nil, metav1.ConditionUnknown, "PrimarySilent"},
		"a primary that waits for no standby": {func(d silence) {
			d.db().Spec.Protection, d.db().Status.SyncSet, d.db().Status.SyncTarget = v1alpha1.Asynchronous, []string{"north-1"}, nil
			d.report("north-1", func(o *Observed) { o.Acknowledges = nil })
		}, []string{"south-1"}, metav1.ConditionTrue, "PrimaryCommits"},
		"one standby of a quorum": {func(d silence) {
			d.db().Status.SyncSet, d.db().Status.Quorum = []string{"north-1"}, &v1alpha1.Quorum{Standbys: []string{"north-2", "south-1"}}
			d.report("north-1", func(o *Observed) { o.Acknowledges, o.Quorum, o.Age = nil, []string{"north-2", "south-1"}, time.Minute })
			d.report("north-2", func(o *Observed) { o.State = v1alpha1.StateDetached })
		}, []string{"south-1"}, metav1.ConditionTrue, "PrimaryCommits"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSilence(t, v1alpha1.FailoverManual)
			c.prepare(d)
			d.receive(10*time.Second, c.receiving...)
			d.wantAvailable(c.status, c.reason)
		})
	}
}

func TestTheRTOStartsAtTheLastCommit(t *testing.T) {
	d := newSilence(t, v1alpha1.FailoverAutomatic)
	d.app().Spec.Objectives.RTOSeconds = 5
	release := d.holdPromotion()
	d.receive(10*time.Second, "north-2", "south-1") // The old primary still runs on the target's last pledge.
	d.wantAvailable(metav1.ConditionUnknown, "PrimarySilent")
	d.receive(time.Second, "south-1") // That standby already follows the target.
	release()
	d.receive(2 * time.Second)
	d.wantRTO(d.run().Name, time.Second+proofAge, 2*time.Second+proofAge)
	if m := d.run().Status.Measured; m.DetectSeconds != "0.000" || m.FenceSeconds != "0.000" {
		t.Errorf("the outage began during the promotion, but the run has measured %+v", m)
	}
	if !meta.IsStatusConditionTrue(d.app().Status.Conditions, v1alpha1.ConditionObjectivesMet) {
		t.Errorf("the objectives are not met: %+v", d.app().Status.Health)
	}
}

// In each case the outage has lasted 30 s when the failover is requested.
func TestTheRTOOfASilentPrimaryIsNotTooShort(t *testing.T) {
	for name, outage := range map[string]func(silence){
		"an idle database": func(d silence) { d.receive(30 * time.Second) },
		"the commits stop": func(d silence) {
			d.receive(time.Minute, "north-2")
			d.receive(30 * time.Second)
		},
		"only the asynchronous replica receives WAL": func(d silence) { d.receive(30*time.Second, "south-1") },
		"a driver whose positions prove nothing": func(d silence) {
			d.s.Traits = nil
			d.receive(30*time.Second, "north-2")
		},
		"the database had stopped before its cluster fell silent": func(d silence) {
			for range 200 {
				d.report("north-1", func(o *Observed) { o.State = v1alpha1.StateStopped })
				d.turn()
				d.pass(100 * time.Millisecond)
			}
			d.receive(11 * time.Second)
		},
		"the leader restarts": func(d silence) {
			d.receive(time.Minute, "north-2")
			d.receive(20 * time.Second)
			d.report("north-2", func(o *Observed) { o.SinceReceived = 0 })
			d.restartLeader()
			d.receive(time.Second)
			d.wantAvailable(metav1.ConditionUnknown, "PrimarySilent")
			d.receive(9 * time.Second)
		},
		"the primary was lost during an outage of the hub": func(d silence) {
			lost := d.s.Now
			d.pass(20*time.Second, "north-1")
			d.restartLeader()
			d.s.Fleet.AfterOutage, d.s.Fleet.Sightings["north-1"] = true, Sighting{StoredHeartbeat: lost}
			d.receive(10 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSilence(t, v1alpha1.FailoverManual)
			outage(d)
			d.failOver()
			d.wantRTO("one", 30*time.Second, 32*time.Second+proofAge)
		})
	}
}

// The primary may have missed that the hub removed its standby north-2.
func TestWhichStandbysProveTheCommitsOfAStoppedPrimary(t *testing.T) {
	for name, tc := range map[string]struct {
		receiving, held []string
		heldEpoch       int64
		known           bool
	}{
		"not another one than its guard remembers": {[]string{"south-1"}, []string{"north-2"}, 1, false},
		"the one that its guard remembers":         {[]string{"north-2"}, []string{"north-2"}, 1, true},
		"not one alone without a guard's report":   {[]string{"south-1"}, nil, 0, false},
		"all of them without a guard's report":     {[]string{"north-2", "south-1"}, nil, 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSilence(t, v1alpha1.FailoverManual)
			d.db().Spec.Protection, d.db().Status.SyncSet, d.db().Status.SyncTarget = v1alpha1.Asynchronous, []string{"north-1"}, nil
			d.receive(10*time.Second, tc.receiving...)
			d.report("north-1", func(o *Observed) {
				o.State, o.Acknowledges, o.HeldEpoch, o.HeldSyncSet = v1alpha1.StateStopped, nil, tc.heldEpoch, tc.held
			})
			if _, known := replicas.SinceLastCommit(&d.s, d.db(), "north-1", 0); known != tc.known {
				t.Errorf("the time of the last commit is known: %t", known)
			}
		})
	}
}

func TestARestartOfTheLeaderDuringAFailoverDoesNotShortenTheRTO(t *testing.T) {
	d := newSilence(t, v1alpha1.FailoverAutomatic)
	release := d.holdPromotion()
	d.receive(30 * time.Second)
	d.restartLeader()
	release()
	d.receive(2 * time.Second)
	d.wantRTO(d.run().Name, 30*time.Second, 32*time.Second)
}

func TestAPlacementInLostClustersIsUnknownUnlessAProbeAnswers(t *testing.T) {
	d := newDay(t)
	d.s.Datasets, d.app().Spec.Datasets, d.app().Spec.Services = nil, nil, nil
	p := d.addPlacement("north-1", "north-2")
	meta.SetStatusCondition(&p.Status.Conditions,
		metav1.Condition{Type: v1alpha1.ConditionAvailable, Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonClustersLost})
	d.blackout("north-1", "north-2")
	d.wantHealth("Unknown ClustersLost")
	d.app().Spec.Probe = &v1alpha1.ApplicationProbe{Service: "ledger"}
	for want, result := range map[string]ProbeResult{"Degraded ClusterLost": {Succeeded: 1}, "Unavailable ProbeFailed": {Failures: []string{"timeout"}}} {
		d.s.Probes = map[types.NamespacedName]ProbeResult{snapshot.Key(d.app()): result}
		d.play(time.Second)
		d.wantHealth(want)
	}
}
