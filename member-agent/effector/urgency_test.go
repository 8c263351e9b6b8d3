package effector

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestTheWatchWakesWhenAPrimaryShowsSymptoms(t *testing.T) {
	const reportedAgo = 330 * time.Millisecond
	for name, c := range map[string]struct {
		health *agentv1.DatabaseHealth
		want   time.Duration
	}{
		"a report is overdue":      {want: 1500*time.Millisecond - reportedAgo},
		"a report names a problem": {health: &agentv1.DatabaseHealth{StorageError: "I/O error"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, hurry := context.WithTimeout(t.Context(), time.Minute)
				e := &Effector{cfg: Config{Tick: time.Second, Hurry: hurry}.withDefaults(), grants: newGrants(), symptoms: make(chan struct{}, 1)}
				e.guards = newGuardSessions(e)
				k, session := key{"pay", "db"}, &guardSession{}
				e.guards.recordStatus(k, session, &agentv1.GuardStatus{HeldEpoch: 1, ConfirmsPledges: true})
				e.guards.add(k, session)
				go e.watchSymptoms(ctx)
				<-time.After(reportedAgo)
				began := time.Now()
				if c.health != nil {
					e.guards.recordStatus(k, session, &agentv1.GuardStatus{HeldEpoch: 1, ConfirmsPledges: true, Health: c.health})
				}
				if <-ctx.Done(); time.Since(began) != c.want {
					t.Errorf("a heartbeat was requested after %v, want %v", time.Since(began), c.want)
				}
			})
		})
	}
}
