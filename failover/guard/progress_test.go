package guard

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func (d *database) Room() (size, free int64)                            { return 0, 0 }
func (d *database) SetOptions(context.Context, map[string]string) error { return nil }
func (d *database) SettingFacts() *agentv1.SettingFacts                 { return nil }
func (d *database) Progress() (*agentv1.WorkProgress, bool) {
	if d.progress == nil {
		return nil, false
	}
	return d.progress()
}

func TestLongWorkEndsOnlyWhenItStandsStill(t *testing.T) {
	for _, work := range []any{&agentv1.FreshCopy{}, &agentv1.StartReplica{Settings: &agentv1.DatabaseSettings{}},
		&agentv1.PromoteReplica{Settings: &agentv1.DatabaseSettings{}}} {
		for _, how := range []string{"bytes grow", "processes work", "nothing moves"} {
			synctest.Test(t, func(t *testing.T) {
				d := &database{saved: []Memory{{Formed: true, Standby: true}}, starting: make(chan struct{})}
				done := int64(1)
				d.progress = func() (*agentv1.WorkProgress, bool) {
					if how == "bytes grow" {
						done++
					}
					return &agentv1.WorkProgress{DoneBytes: done}, how == "processes work"
				}
				g, cmd := newGuard(t, d), command(2, 0, work)
				if cmd.DeadlineMillis = 60_000; cmd.GetPromote() != nil {
					g.core.SetMode(replica)
					prove(t, g, asPrimary, 2, 100*time.Hour)
				}
				defer time.AfterFunc(48*time.Hour, func() { close(d.starting) }).Stop()
				r := (worker{g}).do(t.Context(), cmd)
				stalls := how == "nothing moves"
				if stalls != strings.Contains(r.GetMessage(), "no progress") || stalls == (r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE) {
					t.Errorf("%T, %s: %v %s", work, how, r.GetOutcome(), r.GetMessage())
				}
			})
		}
	}
}

func TestACopyFromAFormerPrimaryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuard(t, &database{starting: make(chan struct{})})
		go (worker{g}).do(t.Context(), command(2, 0, &agentv1.FreshCopy{}))
		for n, want := range []string{"Copy", ""} {
			synctest.Wait()
			prove(t, g, agentv1.Role_ROLE_REPLICA, int64(2+n), time.Minute)
			synctest.Wait()
			if busy := g.Status().GetBusy(); busy != want {
				t.Errorf("at epoch %d the guard is busy with %q, want %q", 2+n, busy, want)
			}
		}
	})
}
