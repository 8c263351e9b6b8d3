package effector_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// replayBlockers keep the replay of the given standbys from advancing, while north-1 is the primary.
var replayBlockers = map[string]func(f *fleet, standbys ...string){
	"a reader's lock": func(f *fleet, standbys ...string) {
		f.openTransactions(standbys, "BEGIN; SELECT count(*) FROM bulk")
		f.exec("north-1", "TRUNCATE bulk")
		f.replayWaitsFor(standbys, "relation")
	},
	"a reader's snapshot": func(f *fleet, standbys ...string) {
		f.openTransactions(standbys, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
		f.exec("north-1", "INSERT INTO bulk VALUES (1); DELETE FROM bulk")
		f.exec("north-1", "VACUUM bulk")
		f.replayWaitsFor(standbys, "RecoveryConflictSnapshot")
	},
	"paused replay": func(f *fleet, standbys ...string) {
		for _, name := range standbys {
			f.superuser(name, "SELECT pg_wal_replay_pause()")
		}
		f.replayWaitsFor(standbys, "RecoveryPause")
	},
	// Parameters and ALTER SYSTEM refuse these settings, and the guard removes them from the file.
	"a delay in postgresql.auto.conf": func(f *fleet, standbys ...string) {
		for _, name := range standbys {
			must(f.t, os.WriteFile(f.volume(name, "data", "postgresql.auto.conf"), []byte("recovery_min_apply_delay = '1h'\nhot_standby = off\n"), 0o600))
			f.superuser(name, "SELECT pg_reload_conf()")
		}
		f.exec("north-1", "INSERT INTO bulk VALUES (1)")
	},
}

func (f *fleet) openTransactions(standbys []string, statements string) (conns []*pgx.Conn) {
	f.t.Helper()
	for _, name := range standbys {
		f.answers(name, "SELECT count(*)::text FROM bulk", "0")
		conn := f.enter(name)
		f.t.Cleanup(func() { conn.Close(context.Background()) })
		_, err := conn.Exec(f.t.Context(), statements)
		must(f.t, err)
		conns = append(conns, conn)
	}
	return conns
}

func (f *fleet) replayWaitsFor(standbys []string, event string) {
	f.t.Helper()
	for _, name := range standbys {
		f.rootSees(name, "SELECT wait_event FROM pg_stat_activity WHERE backend_type = 'startup'", event)
	}
}

func formedWithPatientStandbys(t *testing.T) *fleet {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.commit(func() {
		f.parameters = map[string]string{"max_standby_streaming_delay": "15min", "max_standby_archive_delay": "15min", "hot_standby_feedback": "off"}
	})
	f.form()
	return f
}

func TestBlockedReplayDoesNotStopAFailover(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	for name, block := range replayBlockers {
		t.Run(name, func(t *testing.T) {
			f, l := formedWithPatientStandbys(t), &ledger{}
			f.enterQuorum()
			f.start(l, "north-1")
			block(f, "north-2", "south-1")
			// The primary still runs, so the WAL receiver does not end by itself.
			f.must("north-2", agentv1.Verb_VERB_DETACH, func(d *agentv1.Directive) { d.Epoch = 2 })
			f.goesOn(l, "with north-2 detached")
			f.powerOff("north-1")
			<-l.done
			f.commit(func() { f.primary, f.epoch, f.fencing = "", 2, true })
			f.compareAndPromote()
			f.mustHold("north-2", l.acknowledged())
		})
	}
}

func TestBlockedReplayDoesNotStopASwitchover(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	for _, name := range []string{"a reader's lock", "paused replay"} {
		t.Run(name, func(t *testing.T) {
			f, l := formedWithPatientStandbys(t), &ledger{}
			f.start(l, "north-1")
			bystander := f.openTransactions([]string{"north-2"}, "BEGIN; SELECT count(*) FROM transfer")[0]
			replayBlockers[name](f, "north-2", "south-1")
			f.goesOn(l, "while replay is blocked")
			final := f.must("north-1", agentv1.Verb_VERB_CLOSE, f.decide(func() {})).GetObservation().GetPositionBytes()
			<-l.done
			f.must("north-2", agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = final })

			// Without grants, south-1's agent does not restart it.
			f.silence("south-1", true)
			f.commit(func() { f.mayReturnTo = "north-1" })
			f.must("south-1", agentv1.Verb_VERB_FETCH, func(d *agentv1.Directive) {
				d.Epoch, d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = 2, "north-2", f.centers["north-2"].address, final
			})
			f.rootSees("south-1", "SELECT status FROM pg_stat_wal_receiver", "streaming")
			f.takeOver("north-1", "north-2")
			f.openAlone("north-2")
			f.mustHold("north-2", l.acknowledged())
			f.rootSees("south-1", "SELECT received_tli FROM pg_stat_wal_receiver", "2")
			if _, err := bystander.Exec(t.Context(), "COMMIT"); err != nil {
				t.Errorf("a session that did not block the replay was terminated: %v", err)
			}
		})
	}
}

// A standby that receives WAL through the new primary needs no new source, but must replay the old timeline to follow it.
func TestPausedReplayDoesNotKeepAStandbyOnTheOldTimeline(t *testing.T) {
	exhaustive.Only(t)
	f := formedWithPatientStandbys(t)
	f.powerOff("north-1")
	f.silence("south-1", true)
	f.must("south-1", agentv1.Verb_VERB_FETCH, func(d *agentv1.Directive) {
		d.Epoch, d.Role.Primary, d.Role.PrimaryAddress, d.PositionBytes = 2, "north-2", f.centers["north-2"].address, 1
	})
	// The guard resumes replay until it has seen the standby streaming.
	var pausedSince time.Time
	wait(t, time.Minute, "the guard leaves a streaming standby paused", func() bool {
		if f.superuser("south-1", "SELECT pg_is_wal_replay_paused()") != "t" {
			f.superuser("south-1", "SELECT pg_wal_replay_pause()")
			pausedSince = time.Now()
		}
		return time.Since(pausedSince) > 2*time.Second
	})
	f.failOver("north-2")
	f.rootSees("south-1", "SELECT received_tli FROM pg_stat_wal_receiver", "2")
}

func TestAStandbyThatPausedForALowerLimitIsPromoted(t *testing.T) {
	exhaustive.Only(t)
	f := formedWithPatientStandbys(t)
	f.silence("north-2", true)
	f.superuser("north-1", "ALTER SYSTEM SET max_connections = 150")
	f.must("north-1", agentv1.Verb_VERB_CLOSE, f.decide(func() {}))
	// An agent that has seen a later epoch no longer restarts the standby.
	f.must("north-2", agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.Epoch, d.PositionBytes = 2, 1 })
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, f.decide(func() {}))
	f.replayWaitsFor([]string{"north-2"}, "RecoveryPause")
	f.powerOff("north-1")
	f.silence("north-2", false)
	f.failOver("north-2")
	f.exec("north-2", "INSERT INTO transfer VALUES (1)")
}
