package effector_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func TestChangedSettingsReachEveryCopy(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	f.commit(func() {
		f.parameters = map[string]string{"max_connections": "120", "max_wal_size": "2GB", "shared_buffers": "plenty"}
	})
	for _, name := range []string{"north-1", "south-1"} {
		f.answers(name, "SHOW max_wal_size", "2GB")
		f.checks(name, "Settings", "plenty")
		f.until(name, "outdated", func(o *agentv1.DatasetObservation) bool { return o.GetOutdated() == "a new max_connections" })
	}
	if r := f.direct("north-1", agentv1.Verb_VERB_RESTART, time.Minute, nil); r.GetOutcome() != agentv1.Outcome_OUTCOME_REFUSED {
		t.Errorf("the primary's restart: %v", r)
	}
	f.must("south-1", agentv1.Verb_VERB_RESTART, nil)
	f.answers("south-1", "SHOW max_connections", "120")
	f.until("south-1", "up to date", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" && o.GetOutdated() == "" })

	// The primary restarts first, with limits of which no parameter tells.
	f.superuser("north-1", "ALTER SYSTEM SET max_connections = 150")
	f.superuser("north-1", "ALTER SYSTEM SET max_locks_per_transaction = 99")
	f.off("north-1")
	f.comeBack("north-1")
	f.answers("north-1", "SHOW max_connections", "150")
	f.exec("north-1", "INSERT INTO transfer VALUES (1)")
	for _, name := range []string{"north-2", "south-1"} {
		f.answers(name, "SELECT count(*)::text FROM transfer", "1")
	}
	f.superuser("north-1", "ALTER SYSTEM RESET max_connections")
	f.superuser("north-1", "ALTER SYSTEM SET work_mem = '5MB'")
	f.answers("north-2", "SHOW work_mem", "5MB")
	f.off("north-2")
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	f.off("north-1")
	f.failOver("north-2")
	f.checks("north-2", "Connections", "max_connections is 150")
}

// rotate changes passwords in one cluster's Secret, and in its mount.
func (f *fleet) rotate(name string, values map[string]string) {
	c := f.centers[name]
	c.secrets.mu.Lock()
	defer c.secrets.mu.Unlock()
	data := maps.Clone(c.secrets.data["pay/ledger-db-credentials"])
	for key, value := range values {
		data[key] = []byte(value)
		must(f.t, os.WriteFile(filepath.Join(c.dir, key), data[key], 0o600))
		must(f.t, os.Rename(filepath.Join(c.dir, key), filepath.Join(c.dir, "secrets", key)))
	}
	c.secrets.data["pay/ledger-db-credentials"] = data
}

func TestNewPasswordsCutNothing(t *testing.T) {
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	wait(t, time.Minute, "the first passwords are noted", func() bool {
		return f.superuser("north-1", "SELECT to_regclass('tripod_guard.passwords') IS NOT NULL") == "t"
	})
	fresh := map[string]string{"replication-password": `n'e\w:1`, "monitor-password": `:new "2"`, "client-password": "new $$ 3"}
	restartStandby := func() {
		f.off("north-2")
		f.comeBack("north-2")
		f.waitState("north-2", "Streaming")
	}
	f.rotate("north-2", fresh) // before the primary's cluster
	f.checks("north-2", "Credentials", "same values in every cluster")
	restartStandby()

	f.rotate("north-1", fresh)
	f.clientPassword = fresh["client-password"]
	f.answers("north-1", "SELECT current_user::text", "ledger")
	f.checks("north-2", "Credentials", "")
	restartStandby()
	f.exec("north-1", "INSERT INTO transfer VALUES (1)")

	f.checks("south-1", "Credentials", "same values in every cluster") // after it
	f.rotate("south-1", fresh)
	f.off("north-1")
	f.failOver("north-2")
	f.exec("north-2", "INSERT INTO transfer VALUES (2)")
	f.answers("south-1", "SELECT count(*)::text FROM transfer", "2")
}

func TestAStandbyThatStandsStillIsSeen(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	f.superuser("north-1", "ALTER SYSTEM SET wal_sender_timeout = 0") // as over a thin line
	f.superuser("north-1", "SELECT pg_reload_conf()")
	f.answers("north-1", "SHOW wal_sender_timeout", "0")
	f.superuser("south-1", "ALTER SYSTEM SET wal_receiver_timeout = '2s'")
	f.superuser("south-1", "SELECT pg_reload_conf()")
	f.silence("south-1", true) // its agent observes, and mends nothing
	release := f.hold("south-1", "walreceiver")
	f.exec("north-1", eightMegabytes)
	f.until("north-1", "a close would take long", func(o *agentv1.DatasetObservation) bool {
		return o.GetSendMillis()["south-1"] > 60_000 && o.GetSendMillis()["north-2"] < 1000
	})
	f.says("south-1", "is stalled")
	release()
	f.answers("south-1", "SELECT count(*)::text FROM bulk", "8000")
}
