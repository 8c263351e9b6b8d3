package term

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"tripod.dev/tripod/failover/lease"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/fleetstate"
	"tripod.dev/tripod/hub/fleetstate/fleetstatetest"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// store plays the replicated store of one member.
type store struct {
	fleetstatetest.Reader
	mu        sync.Mutex
	proposals [][]string
	short     []string // of the last proposal
	fail      error
	delay     time.Duration
	leases    *fleetstate.Leases
}

func (s *store) ProposeRenewal(ctx context.Context, r *raftlogv1.LeaseRenewal) (Applied, error) {
	if s.delay > 0 {
		<-time.After(s.delay)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fail != nil {
		return Applied{}, s.fail
	}
	s.proposals, s.short = append(s.proposals, r.GetClusters()), r.GetShortClusters()
	if s.leases != nil {
		s.leases.Renewed(r.GetClusters(), s.Revision(), time.Duration(r.GetSteadyMillis())*time.Millisecond)
	}
	return Applied{Term: 7, Revision: s.Revision()}, nil
}

func (s *store) proposed() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.proposals)
}

// desk is a Leaser with everything around it.
type desk struct {
	store        *store
	leases       *fleetstate.Leases
	vantages     *Vantages
	observations *fleetstate.Observations
	committed    *fleetstate.Committed
	leaser       *Leaser
}

func newDesk(t *testing.T) *desk {
	t.Helper()
	d := &desk{store: &store{}}
	clock := fleetstate.Monotonic()
	config := lease.LAN()
	d.leases = fleetstate.NewLeases(config, clock)
	d.store.leases = d.leases
	d.store.Put(t, "clusters", "north-1", fleetstatetest.Cluster("north-1"))
	d.store.Put(t, "clusters", "north-2", fleetstatetest.Cluster("north-2"))
	pending := fleetstatetest.Cluster("north-9")
	pending.Spec.Admission = v1alpha1.AdmissionPending
	d.store.Put(t, "clusters", "north-9", pending)
	d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetSteady, "north-1", "", 3))
	d.vantages = NewVantages(3*config.Tick, clock)
	d.observations = fleetstate.NewObservations(2*config.Tick, clock)
	d.committed = fleetstate.NewCommitted(d.store, fleetstate.DefaultPrefix, clock, nil)
	d.leaser = NewLeaser(LeaserConfig{
		Steady: d.leases.ShortSteady,
		Lease:  config, Incarnation: func() uint64 { return 1 }, Proposer: d.store, Roster: d.committed,
		Vantages: d.vantages, Observations: d.observations, Clock: clock, Logger: slog.New(slog.DiscardHandler),
	})
	return d
}

func (d *desk) lead(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = d.leaser.Run(ctx, 7)
	}()
	synctest.Wait()
	return func() { cancel(); <-done }
}

func beat(member, cluster string, seq uint64) *hubv1.RelayRequest {
	return &hubv1.RelayRequest{Member: member, Center: member, Heartbeats: []*hubv1.RelayedHeartbeat{
		{Cluster: cluster, Heartbeat: &agentv1.Heartbeat{Seq: seq, Replica: "r1", Observable: true}},
	}}
}

func TestAGrantComesAfterTheRenewalWithTheRolesOfThatState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		if _, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 1)); err == nil {
			t.Fatal("a member that does not lead answers")
		}
		defer d.lead(t)()
		response, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 1))
		if err != nil {
			t.Fatal(err)
		}
		grant := response.GetGrants()[0]
		if grant.GetSeq() != 1 || grant.GetTerm() != 7 || grant.GetRevision() != d.store.Revision() || grant.GetTtlMillis() != 5000 || grant.GetIncarnation() != 1 {
			t.Errorf("got %v", grant)
		}
		if grant.GetRoles()[0].GetRole() != agentv1.Role_ROLE_PRIMARY {
			t.Errorf("got %v", grant.GetRoles())
		}
		// The commit of a fence takes the role out of the very next grant.
		d.store.Put(t, "datasets", "pay/ledger", fleetstatetest.Dataset(v1alpha1.DatasetFencing, "north-2", "north-1", 4))
		fencing := d.store.Revision()
		response, err = d.leaser.Hear(t.Context(), beat("a", "north-1", 2))
		if err != nil {
			t.Fatal(err)
		}
		if got := response.GetGrants()[0]; got.GetRevision() < fencing || got.GetRoles()[0].GetRole() == agentv1.Role_ROLE_PRIMARY {
			t.Errorf("got %v", got)
		}
		// The lease goes on, the fenced role runs out.
		elapse(lease.LAN().OverAfter() - time.Second)
		if d.leases.OverBefore("north-1", fencing) {
			t.Error("the role is called over before its time")
		}
		_, _ = d.leaser.Hear(t.Context(), beat("a", "north-1", 3))
		elapse(time.Second)
		if !d.leases.OverBefore("north-1", fencing) || d.leases.SurelyOver("north-1") {
			t.Error("the fenced role must be over and the lease not")
		}
	})
}

func TestHeartbeatsOfOneTickShareOneProposal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.store.delay = 10 * time.Millisecond
		defer d.lead(t)()
		var all sync.WaitGroup
		for i := range 40 {
			all.Go(func() {
				response, err := d.leaser.Hear(t.Context(), beat("b", fmt.Sprintf("north-%d", 1+i%2), uint64(i+1)))
				if err != nil || response.GetGrants()[0].GetSeq() != uint64(i+1) {
					t.Errorf("heartbeat %d: %v, %v", i, response, err)
				}
			})
		}
		all.Wait()
		if n := d.store.proposed(); n > 2 { // the first goes at once, the rest together
			t.Errorf("%d proposals for 40 heartbeats", n)
		}
	})
}

func TestTheFirstHeartbeatDoesNotWaitForATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		defer d.lead(t)()
		asked := time.Now()
		if _, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 1)); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(asked); waited > 0 {
			t.Errorf("answered after %v", waited)
		}
		// The next one waits for the batch, not for a tick.
		asked = time.Now()
		if _, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 2)); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(asked); waited > lease.LAN().Tick/4 {
			t.Errorf("answered after %v", waited)
		}
	})
}

func TestAFailedProposalGrantsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		d.store.fail = errors.New("no quorum")
		stop := d.lead(t)
		if response, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 1)); err == nil {
			t.Errorf("granted %v", response)
		}
		// Who waits when the term ends is told so.
		d.store.mu.Lock()
		d.store.fail = nil
		d.store.mu.Unlock()
		done := make(chan error, 1)
		go func() {
			_, err := d.leaser.Hear(t.Context(), beat("a", "north-1", 2))
			done <- err
		}()
		synctest.Wait()
		stop()
		if err := <-done; err == nil {
			t.Error("a grant after the term")
		}
	})
}

func TestAClusterThatIsNotAcceptedGetsNoGrantAndNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		defer d.lead(t)()
		for _, name := range []string{"north-9", "unheard-of"} {
			response, err := d.leaser.Hear(t.Context(), beat("a", name, 1))
			if err != nil || response.GetGrants()[0].GetSeq() != 0 {
				t.Errorf("%s: %v, %v", name, response, err)
			}
			if d.committed.Admitted(name) == nil {
				t.Errorf("%s is admitted", name)
			}
		}
		if d.store.proposed() != 0 {
			t.Error("a lease was renewed")
		}
	})
}

func TestVantages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDesk(t)
		defer d.lead(t)()
		_, _ = d.leaser.Hear(t.Context(), &hubv1.RelayRequest{Member: "c", Center: "south-1"})
		_, _ = d.leaser.Hear(t.Context(), beat("a", "north-1", 1))
		elapse(2 * time.Second)
		silent := beat("b", "north-1", 2)
		silent.Heartbeats[0].Heartbeat.Observable = false
		silent.Heartbeats[0].Heartbeat.UnobservableReason = "the API server is away"
		_, _ = d.leaser.Hear(t.Context(), silent)
		want := []Vantage{{"a", "a", 2 * time.Second}, {"b", "b", 0}, {"c", "south-1", 2 * time.Second}}
		if diff := cmp.Diff(want, d.vantages.Members()); diff != "" {
			t.Error(diff)
		}
		if diff := cmp.Diff(map[string]time.Duration{"a": 2 * time.Second, "b": 0}, d.vantages.HeardBy("north-1")); diff != "" {
			t.Error(diff)
		}
		if got := d.vantages.Unobservable("north-1"); got != "the API server is away" {
			t.Error(got)
		}
		if got := d.vantages.Stable("north-1"); got != 2*time.Second {
			t.Errorf("stable for %v", got)
		}
		elapse(4 * time.Second)
		guard := beat("a", "north-1", 9)
		guard.Heartbeats[0].Heartbeat.Guard = true
		_, _ = d.leaser.Hear(t.Context(), guard)
		if got := d.vantages.Unobservable("north-1"); !strings.Contains(got, "the cluster's agent is disconnected, although") {
			t.Errorf("a cluster of which only a guard is heard: %q", got)
		}
		elapse(4 * time.Second)
		if got := d.vantages.Stable("north-1"); got != 0 {
			t.Errorf("stable for %v while silent", got)
		}
	})
}

// elapse lets time pass in a synctest bubble.
func elapse(d time.Duration) { <-time.After(d) }
