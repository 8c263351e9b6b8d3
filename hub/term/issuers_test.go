package term

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate/fleetstatetest"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func (d *desk) grantFor(t *testing.T, cluster string, heartbeat *agentv1.Heartbeat) *agentv1.Grant {
	t.Helper()
	heartbeat.Seq = 1
	response, err := d.leaser.Hear(t.Context(), &hubv1.RelayRequest{Member: "a", Heartbeats: []*hubv1.RelayedHeartbeat{{Cluster: cluster, Heartbeat: heartbeat}}})
	if err != nil {
		t.Fatal(err)
	}
	return response.GetGrants()[0]
}

func TestTheLeaserAccountsForEveryIssuerOfProofs(t *testing.T) {
	ledger := []*agentv1.DatasetKey{{Namespace: "pay", Name: "ledger"}}
	for name, c := range map[string]struct {
		other *agentv1.Heartbeat
		over  bool
	}{
		"a replica with a clean account": {&agentv1.Heartbeat{Replica: "b", Proofs: &agentv1.ProofAccount{Incarnation: 1, Revision: 1000}}, true},
		"another dataset's guard":        {&agentv1.Heartbeat{Replica: "guard/pay/cards", Guard: true}, true},
		"the guard itself":               {&agentv1.Heartbeat{Replica: "guard/pay/ledger", Guard: true}, false},
		"an older program":               {&agentv1.Heartbeat{Replica: "b"}, false},
		"an earlier process of the replica": {&agentv1.Heartbeat{Replica: "a", Proofs: &agentv1.ProofAccount{Process: "earlier", Incarnation: 1, Revision: 1}},
			false},
		"an account of another incarnation": {&agentv1.Heartbeat{Replica: "b", Proofs: &agentv1.ProofAccount{Incarnation: 2, Revision: 1000}}, false},
		"an outstanding proof": {&agentv1.Heartbeat{Replica: "b", Proofs: &agentv1.ProofAccount{Incarnation: 1, Revision: 1000, Outstanding: ledger}},
			false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDesk(t)
				defer d.lead(t)()
				<-time.After(time.Minute)
				d.grantFor(t, "north-1", c.other)
				revision := d.store.Revision()
				d.grantFor(t, "north-1", &agentv1.Heartbeat{Replica: "a", Proofs: &agentv1.ProofAccount{Process: "now", Incarnation: 1, Revision: revision}})
				if got := d.leaser.ProofsOver("north-1", "pay/ledger", revision); got != c.over {
					t.Errorf("the proofs are over: %t, want %t", got, c.over)
				}
				<-time.After(lease.LAN().OverAfter())
				if !d.leaser.ProofsOver("north-1", "pay/ledger", revision) {
					t.Error("the proofs are not over a lease after the last heartbeat")
				}
			})
		})
	}
}

func TestALeaseIsShortOnlyForAHeartbeatThatAllowsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.leaser.config.Lease = lease.Fast()
		defer d.lead(t)()
		if g := d.grantFor(t, "north-1", &agentv1.Heartbeat{Replica: "a", ShortLease: true}); g.GetTtlMillis() != 1500 || g.GetPace().GetTickMillis() != 250 ||
			!slices.Equal(d.store.short, []string{"north-1"}) {
			t.Errorf("the grant is %v, and the renewal calls %v short", g, d.store.short)
		}
		// These two share a renewal.
		other := beat("a", "north-1", 2)
		other.Heartbeats[0].Heartbeat.ShortLease = true
		go func() { _, _ = d.leaser.Hear(t.Context(), other) }()
		if g := d.grantFor(t, "north-1", &agentv1.Heartbeat{Replica: "b"}); g.GetTtlMillis() != 5000 || g.GetPace() != nil || len(d.store.short) > 0 {
			t.Errorf("an older program's grant is %v, and the renewal calls %v short", g, d.store.short)
		}
		synctest.Wait()
	})
}

func TestAWaitingHeartbeatIsAnsweredWhenTheRolesChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, applied := newDesk(t), make(chan struct{})
		var reads atomic.Int32
		d.leaser.config.NextApplied = func() <-chan struct{} { reads.Add(1); return applied }
		defer d.lead(t)()
		d.grantFor(t, "north-1", &agentv1.Heartbeat{Replica: "a"})
		began, change := time.Now(), d.leaser.config.Batch/2
		time.AfterFunc(change, func() {
			d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetPromoting, "north-2", "north-1", 4))
			close(applied)
		})
		d.grantFor(t, "north-2", &agentv1.Heartbeat{Replica: "a"})
		if waited := time.Since(began); waited < change || waited > change+d.leaser.config.Batch/10 || reads.Load() != 2 {
			t.Errorf("the roles changed after %v, and the grant came after %v and %d reads", change, waited, reads.Load())
		}
	})
}

func TestAChangeOfRolesDoesNotWaitForTheNextBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		defer d.lead(t)()
		d.grantFor(t, "north-1", &agentv1.Heartbeat{Replica: "a"})
		d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetPromoting, "north-2", "north-1", 4))
		began := time.Now()
		d.grantFor(t, "north-2", &agentv1.Heartbeat{Replica: "a"})
		if waited := time.Since(began); waited > d.leaser.config.Batch/10 {
			t.Errorf("the grant of a new epoch took %v of the bubble's time", waited)
		}
	})
}

func TestAnAgentThatMissedTheRenewalWithNewRolesDoesNotWaitForTheNextBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.leaser.config.NextApplied = func() <-chan struct{} { return nil }
		defer d.lead(t)()
		holding := func(g *agentv1.Grant) *agentv1.Heartbeat {
			return &agentv1.Heartbeat{Replica: "a", Roles: &agentv1.RolesHeld{Incarnation: g.GetIncarnation(), Term: g.GetTerm(), Version: g.GetVersion()}}
		}
		d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetSteady, "north-1", "", 3))
		old := d.grantFor(t, "north-2", &agentv1.Heartbeat{Replica: "a"})
		d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetPromoting, "north-2", "north-1", 4))
		current := d.grantFor(t, "north-1", holding(old))

		// An agent with the current roles already waits for the batch when the target asks.
		batch, other := d.leaser.config.Batch, beat("a", "north-1", 2)
		other.Heartbeats[0].Heartbeat.Roles = holding(current).Roles
		go func() { _, _ = d.leaser.Hear(t.Context(), other) }()
		<-time.After(batch / 4)
		began := time.Now()
		if d.grantFor(t, "north-2", holding(old)); time.Since(began) > batch/10 {
			t.Errorf("the target got its new role after %v", time.Since(began))
		}
		began = time.Now()
		if d.grantFor(t, "north-2", holding(current)); time.Since(began) != batch {
			t.Errorf("an agent with the current roles was answered after %v, want %v", time.Since(began), batch)
		}
	})
}
