package etcd

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/test/exhaustive"
)

// failsSafetyCheck runs the preflight without the driver's cache.
func (s *site) failsSafetyCheck(name string) bool {
	m, err := s.memberOf(s.t.Context(), s.set)
	noError(s.t, err)
	return traits.IsSafetyCheck(name) &&
		slices.ContainsFunc(m.preflight(s.t.Context(), s.state()), func(c driver.Check) bool { return c.Name == name && c.Problem != "" })
}

// wantNoForeignWrite first waits until the audit has passed every earlier write.
func (s *site) wantNoForeignWrite(primary *site) {
	s.t.Helper()
	revision := s.state().StoreRevision
	s.await(func(driver.Observation) bool { primary.put("marker", ""); return s.state().Audited > revision })
	noError(s.t, s.store().CheckForeignWrites(s.t.Context()))
}

func TestAWriteThatPassesTheFenceFailsASafetyCheck(t *testing.T) {
	t.Parallel()
	north, south := newPair(t, siteOptions{})
	lease, err := north.root.Grant(t.Context(), 3600)
	noError(t, err)
	north.put("leased", "1", clientv3.WithLease(lease.ID))
	north.fill("k", 0, 2100, 8)
	south.follow(north, 1)
	switchover(north, south, 2)
	north.follow(south, 2)
	south.delete("k/") // The mirror needs several transactions for this revision.
	north.wantNoForeignWrite(south)

	writes := map[string]func(){
		"a put by root": func() { north.put("a", "1") },
		"a deletion while the agent is down": func() {
			north.Close()
			north.delete("marker")
			north.follow(south, 2)
		},
	}
	if north.failsSafetyCheck(traits.StoreVersionCheck) {
		writes["a client's nested transaction"] = func() {
			nested := clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut(testPrefix+"b", "1")}, nil)
			noError(t, errorOf(north.login(clientUser).Txn(t.Context()).Then(nested).Commit()))
		}
	}
	for name, write := range writes {
		t.Log(name)
		write()
		north.await(func(o driver.Observation) bool {
			return o.State == driver.StateStreaming && north.failsSafetyCheck(traits.ReplicaWritesCheck)
		})
		noError(t, errorOf(north.root.Delete(t.Context(), north.store().Key("foreign-write"))))
		north.wantNoForeignWrite(south)
	}
}

// Every source has the last heartbeat, and reaches the replica's revision again.
func TestADiskRollbackAfterTheLastHeartbeatIsDetected(t *testing.T) {
	t.Parallel()
	type history struct{ lost, later func(*site) }
	otherValue := history{func(s *site) { s.put("a", "lost") }, func(s *site) { s.put("a", "later") }}
	for name, h := range exhaustive.Choose(map[string]history{"another value": otherValue}, map[string]history{
		"another value":   otherValue,
		"a lost deletion": {func(s *site) { s.delete("a") }, func(s *site) { s.root.Put(t.Context(), "/unmirrored", "") }},
		"no rollback":     {lost: func(s *site) { s.delete("a") }},
	}) {
		t.Log(name)
		north, south := newPair(t, siteOptions{fsync: true})
		south.heartbeatInterval = time.Hour
		eventually(t, south.resyncFrom(north, 1, false))
		south.awaitRevision(1)
		north.put("a", "1")
		snapshot := filepath.Join(t.TempDir(), "snapshot")
		noError(t, exec.Command("cp", "-a", "--sparse=always", north.data, snapshot).Run())
		h.lost(north)
		revision := south.awaitRevision(north.state().StoreRevision).Checkpoint.Revision
		south.Close()
		if north.kill(); h.later != nil {
			noError(t, errors.Join(os.RemoveAll(north.data), os.Rename(snapshot, north.data)))
		}
		for north.start(); north.state().StoreRevision < revision; {
			h.later(north)
		}
		if _, err := mirror.CheckLineage(t.Context(), north.store(), south.store(), south.state()); errors.Is(err, mirror.ErrRestored) != (h.later != nil) {
			t.Errorf("%s: the check returned %v", name, err)
		}
	}
}
