package scenario

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/fault"
)

// storageFailoverLimit is the default lease plus 5 s. It ends when the workloads are scaled up, so it excludes the pods' startup.
const storageFailoverLimit = 10 * time.Second

// S124: the center of a shared volume's primary loses power, and later restarts its old pod.
func TestS124SharedStorageFailsOverAfterAPowerLoss(t *testing.T) {
	s := deployOnSharedStorage(t)
	effect, err := s.fleet.Inject(t.Context(), fault.Fault{Kind: fault.PowerOff, Center: scribeHome})
	s.check(err)
	run := s.expectAutomaticFailover(effect)

	s.check(s.fleet.Repair(t.Context()))
	s.expectUnfenced(run)
	s.failBack(scribeAway)
}

// S125: the primary's cluster is cut off from the hub, but not from its clients or the storage.
func TestS125SharedStorageFencesAPodThatKeepsWriting(t *testing.T) {
	s := deployOnSharedStorage(t)
	s.expectStandbyRejectsPods()
	run := s.expectAutomaticFailover(s.partition())
	s.expectOldPodFails()

	s.fleet.inject(t, fault.Fault{Kind: fault.Heal})
	s.expectUnfenced(run)
	s.failBack(scribeAway)
	s.drill(scribeAway)
}

// S126: the same partition occurs twice, first while the metro pair is degraded.
func TestS126ADegradedMetroPairDoesNotFailOverAutomatically(t *testing.T) {
	s := deployOnMetroPair(t, scribeHome, scribeAway)
	s.expectStandbyRejectsPods()
	s.check(s.array(scribeHome).SetStale(s.lun(), scribeAway))
	s.awaitDataset("the standby leaves the sync set", func(d *v1alpha1.Dataset) bool { return slices.Contains(d.Status.SyncSet, scribeAway) })
	s.partition()
	waiting := s.awaitRun(v1alpha1.RunAwaitingApproval)
	s.await(t, scribeHome, 100) // the only complete replica is not fenced
	if n, loss := s.count(scribeAway), waiting.Status.Loss; n != 0 || loss == nil || !loss.Possible {
		t.Fatalf("the outdated standby has acknowledged %d lines, and the run shows the loss %+v", n, loss)
	}
	s.fleet.inject(t, fault.Fault{Kind: fault.Heal})
	s.fleet.comesTo(t, waiting.Name, v1alpha1.RunAborted)

	s.check(s.array(scribeHome).SetStale(s.lun(), ""))
	s.awaitProtected(scribeHome)
	run := s.expectAutomaticFailover(s.partition())
	s.expectOldPodFails()
	s.fleet.inject(t, fault.Fault{Kind: fault.Heal})
	s.expectUnfenced(run)
}

// S127: the application moves from a metro pair to its asynchronous replica and back.
func TestS127AMetroPairHasAThirdAsynchronousMember(t *testing.T) {
	s := deployOnMetroPair(t, scribeHome, scribeAway, scribeThird)
	s.await(t, scribeHome, 100) // this takes longer than one replication interval
	s.drill(scribeThird)

	s.fleet.order(t, "failover", s.application(), "--to", scribeThird)
	run, accepted := s.acceptLoss()
	s.fleet.comesTo(t, run, v1alpha1.RunCompleted)
	s.await(t, scribeThird, 50)
	old := s.acknowledged(scribeHome)
	lost, double, late := judge(old, s.acknowledged(scribeThird), s.lines(scribeThird, 0))
	if double+late != 0 || lost >= len(old) {
		t.Fatalf("of %d lines, %d are lost, %d duplicated, and %d were acknowledged after the promotion", len(old), lost, double, late)
	}
	if span := time.Duration(old[len(old)-1].answered - old[len(old)-max(1, lost)].answered); span > time.Duration(accepted)*time.Second {
		t.Errorf("%v of writes are lost, but only %d s were accepted", span, accepted)
	}
	s.mu.Lock()
	s.accepted[scribeHome] = old[:len(old)-lost] // the failback's audit expects all others
	s.mu.Unlock()

	s.approveDiscard(s.awaitDataset("the pair has diverged", func(d *v1alpha1.Dataset) bool { return !stateIs(d, scribeHome, v1alpha1.StateDiverged) }), scribeHome)
	s.awaitDataset("the pair replicates", func(d *v1alpha1.Dataset) bool { return !stateIs(d, scribeHome, v1alpha1.StateStreaming) })
	s.failBack(scribeThird)
}

// expectAutomaticFailover measures and audits the failover that follows a fault, and returns its run.
func (s sanScribe) expectAutomaticFailover(effect fault.Effect) (run string) {
	s.t.Helper()
	s.await(s.t, scribeAway, 50)
	r := s.awaitRun(v1alpha1.RunCompleted)
	if r.Status.Datasets[0].FenceProof != v1alpha1.FenceStorage {
		s.t.Fatalf("run %s has no storage fence as its proof: %+v", r.Name, r.Status)
	}
	s.audit(r.Name, scribeHome, scribeAway, 0)
	promoted := r.Status.Timeline.PromotedAt.Sub(effect.Wall)
	s.t.Logf("after the fault, the fence was proven at %v, the workload was scaled up at %v, and its pod acknowledged a write at %v",
		r.Status.Timeline.FencedAt.Sub(effect.Wall), promoted, time.Duration(s.acknowledged(scribeAway)[0].answered)-effect.Monotonic)
	if promoted > storageFailoverLimit {
		s.t.Errorf("the failover took %v, want at most %v", promoted, storageFailoverLimit)
	}
	return r.Name
}

// expectStandbyRejectsPods scales up the standby's workload, after the agent has repaired the namespace's annotation.
func (s sanScribe) expectStandbyRejectsPods() {
	s.t.Helper()
	standby, namespace := "direct-"+scribeAway, "namespace/"+s.namespace
	s.kubectl(standby, "", "annotate", namespace, "tripod.dev/blocked-claims-")
	s.kubectl(standby, "", "run", "without-claims", "--image=tripod.dev/scribe:dev", "--dry-run=server")
	s.kubectl(standby, "", "wait", namespace, `--for=jsonpath={.metadata.annotations.tripod\.dev/blocked-claims}=data`, "--timeout=30s")
	s.awaitProtected(scribeHome)
	s.kubectl(standby, "", "scale", "deployment/scribe", "--replicas=1")
	says(s.t, s.kubectl(standby, "", "wait", "deployment/scribe", "--for=condition=ReplicaFailure", "--timeout=15s",
		"-o", "jsonpath={.status.conditions[*].message}"), "could corrupt a volume")
}

// expectOldPodFails checks that the old pod is still running, and that only the storage stops its writes.
func (s sanScribe) expectOldPodFails() {
	s.t.Helper()
	_, err := s.request(s.t.Context(), http.MethodPost, s.address(scribeHome), "fenced")
	says(s.t, fmt.Sprint(err), "500 Internal Server Error", "/data/lines")
}

// expectUnfenced waits until the old cluster is a standby with storage access, and checks that it has not written in the meantime.
func (s sanScribe) expectUnfenced(run string) {
	s.t.Helper()
	s.awaitProtected(scribeAway)
	if pods := s.kubectl("direct-"+scribeHome, "", "get", "pods", "-o", "jsonpath={.items[*].metadata.name}"); pods != "" {
		s.t.Errorf("the fence is lifted, and the old cluster has the pods %s", pods)
	}
	s.await(s.t, scribeAway, 50)
	s.audit(run, scribeHome, scribeAway, 0)
}

// failBack switches over to the home center, whose new mount reads the audited lines from the storage instead of a cache.
func (s sanScribe) failBack(from string) {
	s.t.Helper()
	before, approved := s.count(scribeHome), false
	run := s.fleet.order(s.t, "switchover", s.application(), "--to", scribeHome, "--pause-limit", "45s")
	s.check(s.fleet.await(s.t.Context(), time.Minute, run+" is Completed", func(ctx context.Context) (string, error) {
		r, err := s.fleet.recoveryRun(ctx, run)
		if err != nil || r.Status.Phase == v1alpha1.RunCompleted {
			return "", err
		}
		if r.Status.Phase == v1alpha1.RunAwaitingApproval && !approved {
			s.as(s.people[0], "approve", run)
			approved = true
		}
		return fmt.Sprintf("it is %s: %s", r.Status.Phase, r.Status.Message), nil
	}))
	s.await(s.t, scribeHome, 50)
	s.audit(run, from, scribeHome, before)
	s.awaitProtected(scribeHome)
}
