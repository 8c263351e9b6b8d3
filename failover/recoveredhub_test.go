package failover

import (
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var north = []string{"north-1", "north-2"}

// recoveredHub returns a fleet that has lost its northern region, and whose hub was recovered on the southern member.
func recoveredHub(t *testing.T, applications ...string) *world {
	w := newPlanWorld(t)
	for _, name := range applications {
		w.add(name)
		w.dbOf(name).Status.Failsafe = true
	}
	w.beat(3)
	w.s.Fleet.Members, w.s.Incarnation = w.s.Fleet.Members[2:], 2
	answer := w.answer
	w.answer = func(c Command) (Result, bool) {
		if !w.det.Connected(c.Cluster) {
			return Result{Outcome: Unreachable, Message: "not connected"}, true
		}
		return answer(c)
	}
	w.pass(time.Minute, north...)
	return w
}

// awaitAttestations requests and approves the failover of the region.
func (w *world) awaitAttestations() {
	w.start("region", v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionFailover, From: v1alpha1.Place{Region: "north"}})
	loss := w.until("region", v1alpha1.RunAwaitingApproval, north...).Status.Loss
	if !loss.Possible {
		w.t.Fatalf("the request shows no loss: %+v", loss)
	}
	w.approve("ben", loss.Seconds)
	w.beat(30, north...)
}

func (w *world) attestRegion(by string) {
	w.attest(by, "north", func(a *v1alpha1.Approval) {
		a.Spec.Run = "region"
		if why := w.s.FindRun("region").Refuses(&a.Spec); why != "" {
			w.t.Fatal(why)
		}
	})
}

func TestARecoveredHubFailsOverARegionWithTwoAttestations(t *testing.T) {
	w := recoveredHub(t, "a", "b")
	w.awaitAttestations()
	if _, asked := w.s.FindRun("region").Question(v1alpha1.StepAttest); !asked {
		t.Fatal("the region's run does not ask for attestations")
	}
	w.attestRegion("ben")
	if w.beat(30, north...); w.count(VerbPromote) != 0 {
		t.Fatal("one attestation was enough")
	}
	w.attestRegion("cleo")
	w.until("region", v1alpha1.RunCompleted, north...)
	for _, d := range w.s.Datasets {
		if d.Status.Primary != "south-1" || d.Status.FenceProof != v1alpha1.FenceAttested {
			t.Errorf("dataset %s: %+v", d.Name, d.Status)
		}
	}
}

func TestAHeartbeatDisprovesTheAttestationsOfASite(t *testing.T) {
	w := recoveredHub(t, "a")
	w.awaitAttestations()
	w.attestRegion("ben")
	w.attestRegion("cleo")
	w.pass(2 * time.Second)
	w.pass(time.Minute, north...)
	if w.beat(30, north...); w.count(VerbPromote) != 0 {
		t.Error("a replica was promoted on attestations from before the last heartbeat")
	}
}

func TestARunThatWaitsWritesNothing(t *testing.T) {
	for name, wait := range map[string]func(*world){
		"for attestations": func(*world) {},
		"for a promotion that always fails": func(w *world) {
			w.answer = func(Command) (Result, bool) { return Result{Outcome: Failed, Message: "the disk is full"}, true }
			w.attestRegion("ben")
			w.attestRegion("cleo")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := recoveredHub(t, "a")
			w.awaitAttestations()
			wait(w)
			w.beat(1300, north...)
			for range 300 {
				w.pass(time.Second, north...)
				if e := w.turn(); len(e.Runs)+len(e.Applications) > 0 {
					t.Fatalf("the turn writes %d runs and %d applications", len(e.Runs), len(e.Applications))
				}
			}
		})
	}
}
