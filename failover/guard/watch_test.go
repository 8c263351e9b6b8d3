package guard

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// suspendable is a database whose processes can be paused.
type suspendable struct {
	*database
	paused  atomic.Bool
	refuses bool
}

func (s *suspendable) SuspendAll() bool { s.paused.Store(!s.refuses); return !s.refuses }
func (s *suspendable) ResumeAll()       { s.paused.Store(false) }

func TestAPrimaryIsSuspendedAfterAShortLease(t *testing.T) {
	const stopsAt, killedAt = 1350 * time.Millisecond, 4500 * time.Millisecond
	for name, c := range map[string]struct {
		suspendMillis int64
		refuses       bool
		// next arrives after two seconds, unless it is nil.
		next                      *agentv1.Proof
		killedAfter, resumedAfter time.Duration
	}{
		"until a full lease would have ended": {suspendMillis: 3150, killedAfter: killedAt},
		"until the next proof":                {suspendMillis: 3150, next: proofOf(asPrimary, 1, 2, time.Minute), resumedAfter: 2 * time.Second},
		"until a newer epoch":                 {suspendMillis: 3150, next: proofOf(agentv1.Role_ROLE_REPLICA, 2, 2, time.Minute), killedAfter: 2 * time.Second},
		"despite a proof that is too short":   {suspendMillis: 3150, next: proofOf(asPrimary, 1, 2, time.Millisecond), killedAfter: 5001 * time.Millisecond},
		"but not for an older hub":            {killedAfter: stopsAt},
		"but not if that fails":               {suspendMillis: 3150, refuses: true, killedAfter: stopsAt},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &suspendable{database: &database{}, refuses: c.refuses}
				g := newGuard(t, d.database)
				g.parts.Processes = d
				learn := func(proof *agentv1.Proof) {
					proof.Pace = &agentv1.Pace{TickMillis: 250, MarginMillis: 150, SuspendMillis: c.suspendMillis}
					if err := g.learn(g.cfg.Clock(), proof, false); err != nil {
						t.Fatal(err)
					}
				}
				learn(proofOf(asPrimary, 1, 1, 1500*time.Millisecond))
				if r := (worker{g}).do(t.Context(), &agentv1.GuardCommand{Incarnation: 1, Epoch: 1, Work: &agentv1.GuardCommand_StartPrimary{
					StartPrimary: &agentv1.StartPrimary{Form: true, Settings: &agentv1.DatabaseSettings{}}}}); r.GetMessage() != "" {
					t.Fatal(r.GetMessage())
				}
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				go g.watch(ctx)
				for now := time.Duration(0); now < 6*time.Second; now += 50 * time.Millisecond {
					if now == 2*time.Second && c.next != nil {
						learn(c.next)
					}
					synctest.Wait()
					killed, serves := d.killed() > 0, d.killed() == 0 && !d.paused.Load()
					if want := now < stopsAt || c.resumedAfter > 0 && now >= c.resumedAfter; serves != want {
						t.Fatalf("after %v the primary serves: %t", now, serves)
					}
					if want := c.killedAfter > 0 && now >= c.killedAfter; killed != want {
						t.Fatalf("after %v the primary is killed: %t", now, killed)
					}
					<-time.After(50 * time.Millisecond)
				}
			})
		})
	}
}

func TestTheBootClocksAlarmRingsAtItsLatestTime(t *testing.T) {
	alarm := Config{}.withDefaults().newAlarm()
	defer alarm.close()
	<-alarm.at(BootClock().Add(time.Hour)) // it rings once after its start
	due := BootClock().Add(2 * watchInterval)
	select {
	case <-alarm.at(due):
	case <-time.After(time.Minute):
		t.Fatal("the alarm did not ring")
	}
	if BootClock() < due {
		t.Error("the alarm polls, or rang early")
	}
}
