package pledging

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// standbyGuard is the guard of one dataset.
type standbyGuard struct {
	epoch        int64
	pledgedUntil time.Time
	err          error
}

func (g *standbyGuard) ConfirmPledge(_ context.Context, role *agentv1.PledgedRole, hold time.Duration) error {
	if role.GetEpoch() < g.epoch {
		return errors.New("the epoch is old")
	}
	g.pledgedUntil = time.Now().Add(hold)
	return g.err
}

func (g *standbyGuard) WithholdPledges(_ context.Context, role *agentv1.PledgedRole, _ time.Duration) (time.Duration, error) {
	g.epoch = role.GetEpoch()
	return max(0, time.Until(g.pledgedUntil)), g.err
}

func guardedReplica(record Record, g Guards, upgraded bool) *replica {
	r := newReplica(record)
	r.guards = g
	r.granted(grant(3, func(g *agentv1.Grant) { g.GuardPledges = upgraded }))
	return r
}

func (r *replica) pledges(t *testing.T, epoch int64) bool {
	t.Helper()
	request := &agentv1.PledgeRequest{TtlMillis: 5000, Roles: []*agentv1.PledgedRole{{Dataset: dbKey, Incarnation: 1, Epoch: epoch}}}
	response, err := r.answer("a", request)
	if err != nil {
		t.Fatal(err)
	}
	r.confirm(t.Context(), request, response)
	return response.GetAnswers()[0].GetPledged()
}

// The caretaker cannot reach the API server, and the active replica never hears of the new epoch.
func TestACaretakerEndsThePledgesOfTheActiveReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &standbyGuard{}
		active, caretaker := guardedReplica(&shelf{}, g, true), guardedReplica(&shelf{err: errors.New("connection refused")}, g, true)
		active.begin(t)
		pledged := time.Now()
		if !active.pledges(t, 3) {
			t.Fatal("the active replica has refused a pledge")
		}
		if err := caretaker.withhold(t.Context(), &agentv1.PledgedRole{Dataset: dbKey, Incarnation: 1, Epoch: 4}); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(pledged); waited < active.config.Lease.OverAfter() {
			t.Errorf("the promotion may begin %v after a pledge", waited)
		}
		if active.pledges(t, 3) {
			t.Error("the active replica still pledges to the old primary")
		}
	})
}

func TestWithoutTheGuardOnlyTheActiveReplicaEndsPledges(t *testing.T) {
	for name, tc := range map[string]struct {
		guardErr error
		upgraded bool
	}{
		"the guard is gone":                        {errors.New("not connected"), true},
		"an older agent replica ignores the guard": {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			record, role := &shelf{}, &agentv1.PledgedRole{Dataset: dbKey, Incarnation: 1, Epoch: 4}
			r := guardedReplica(record, &standbyGuard{err: tc.guardErr}, tc.upgraded)
			if err := r.withhold(t.Context(), role); !errors.Is(err, errInactive) {
				t.Errorf("a passive replica returns %v", err)
			}
			r.begin(t)
			r.now += time.Minute
			if err := r.withhold(t.Context(), role); err != nil || record.held.Epochs[db] != 4 {
				t.Errorf("the active replica returns %v, and has stored %v", err, record.held.Epochs)
			}
		})
	}
}

func TestSimultaneousPromotionsShareWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		record := &shelf{delay: 10 * time.Millisecond}
		r := newReplica(record)
		r.begin(t)
		r.now += time.Minute
		var promotions sync.WaitGroup
		for i := range 1000 {
			promotions.Go(func() {
				if err := r.yield(t.Context(), 1, fmt.Sprint("pay/db-", i), 2); err != nil {
					t.Error(err)
				}
			})
		}
		promotions.Wait()
		if len(record.held.Epochs) != 1000 || record.kept > 3 {
			t.Errorf("%d writes have stored %d epochs", record.kept, len(record.held.Epochs))
		}
	})
}
