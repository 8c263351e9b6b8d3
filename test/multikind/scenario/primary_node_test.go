package scenario

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/fault"
)

func TestS80ThePrimarysNodeLosesPower(t *testing.T) { failsOverAfter(t, fault.PowerOffNode) }

func TestS80ThePrimarysNodeIsPartitioned(t *testing.T) { failsOverAfter(t, fault.IsolateNode) }

func TestS81ThePrimarysVolumeIsFull(t *testing.T) { failsOverAfter(t, fault.FillVolume) }

func TestS81ThePrimarysVolumeFails(t *testing.T) { failsOverAfter(t, fault.FailVolume) }

// failsOverAfter injects a fault on the primary's node while the rest of its cluster runs.
// The standby in the same region must take over automatically, and the old primary must
// rejoin as a replica after the repair.
func failsOverAfter(t *testing.T, kind fault.Kind) {
	f := fleetWithWorkers(t)
	x := failure{ofPrimary: true, fault: ofNode(kind)}
	r, err := x.awaitRoles(t.Context(), f)
	noError(t, err)
	b := business(t, f)
	noError(t, b.AwaitTransfers(t.Context(), 200, time.Minute))
	t.Log("the active agent replica and the pods:\n" +
		must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+r.primary, "-n", "tripod-system", "get", "leases,pods", "-o", "wide")))
	effect, err := x.inject(t.Context(), f, r)
	noError(t, err)

	noError(t, f.awaitPromotion(t.Context(), r, time.Minute))
	noError(t, b.AwaitTransfers(t.Context(), 100, time.Minute))
	// A full volume still takes some writes, so the outage need not begin with the fault.
	b.longest, err = b.longestPause(int64(effect.Monotonic))
	noError(t, err)
	t.Logf("the longest time without an acknowledged write was %s", b.longest)
	if s, err := b.OpenSession(t.Context(), r.primary); s != nil {
		s.Close()
		if err == nil {
			t.Errorf("the old primary %s accepts a write after the failover", r.primary)
		}
	}
	result := Result{Lost: r.primary}
	noError(t, b.fleet.describeRun(t.Context(), &result))
	if !result.EvidenceVerified {
		t.Errorf("the evidence of %s could not be verified", result.Run)
	}

	noError(t, x.repair(t.Context(), f, r))
	audit(t, b)
}

// A failed start says nothing about the commits before it, so nobody is asked to approve the rewind.
func TestS92APrimaryThatCouldNotStartRejoinsWithoutApproval(t *testing.T) {
	f := fleetWithWorkers(t)
	trial := failureTrial{fleet: f, journals: filepath.Join(f.Lab.Folder(""), "journals")}
	round, err := trial.measure(t.Context(), failureRow{failure: failure{ofPrimary: true, cannotStart: true}}, false)
	noError(t, errors.Join(err, round.audit.Err()))
	if !round.ours.recovered {
		t.Error("writes did not resume on the standby")
	}
}
