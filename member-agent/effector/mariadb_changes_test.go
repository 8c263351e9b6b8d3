package effector_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/pagecache"
)

// newPasswords changes every password in one cluster's Secret, for its agent and for its guard.
func (f *mariadbs) newPasswords(name, suffix string) {
	c, data := f.centers[name], map[string][]byte{}
	for key, value := range passwords {
		if strings.HasSuffix(key, "-password") {
			value += suffix
		}
		data[key] = []byte(value)
		file := filepath.Join(c.dir, "secrets", key)
		must(f.t, os.WriteFile(file+".new", data[key], 0o600))
		must(f.t, os.Rename(file+".new", file))
	}
	c.secrets.mu.Lock()
	defer c.secrets.mu.Unlock()
	c.secrets.data["pay/ledger-db-credentials"] = data
}

func (f *mariadbs) setParameters(changed map[string]string) {
	f.commit(func() {
		f.parameters = maps.Clone(f.parameters)
		maps.Copy(f.parameters, changed)
	})
}

func TestMariaDBTakesNewPasswordsFromTheSecret(t *testing.T) {
	beyondCI(t)
	formedMariaDBs(t).rotatesPasswords()
}

func (f *mariadbs) rotatesPasswords() {
	t := f.t
	session := f.client("north-1") // an open session stays
	must(t, f.transfer(t.Context(), session, ""))
	writes := func(what string) {
		t.Helper()
		answer := make(chan error, 1)
		go func() { answer <- f.transfer(t.Context(), session, "") }()
		wait(t, 30*time.Second, "a commit is answered "+what, func() bool { return len(answer) > 0 })
		must(t, <-answer)
	}
	const suffix = ` "新'\`
	f.newPasswords("north-2", suffix)
	f.awaitCheck("north-2", "Credentials", "rejects the replication-password")
	f.restart("north-2")
	writes("while only the standby has the new Secret")

	f.newPasswords("north-1", suffix)
	f.awaitCheck("north-2", "Credentials", "")
	root := f.root("north-1")
	standby, err := root.Row(t.Context(), "SELECT max(id) AS id FROM information_schema.PROCESSLIST WHERE LOCATE(?, user) = 1", server.StandbyPrefix)
	must(t, err)
	must(t, root.Exec(t.Context(), "KILL ?", standby.Int("id")))
	writes("after the standby has lost its connection")
	f.restart("north-2")
	writes("after the standby has restarted")
	for _, name := range []string{"north-1", "north-2"} {
		for user, key := range map[string]string{"ledger": "client-password", server.MonitorUser: "monitor-password",
			server.ReplicationUser: "replication-password"} {
			wait(t, 30*time.Second, name+" accepts only the new password of "+user, func() bool {
				c, accepted, err := server.Connect(t.Context(), server.Login{Address: f.centers[name].address, User: user, Logged: true},
					[]string{passwords[key], passwords[key] + suffix})
				if err == nil {
					c.Close()
				}
				return accepted == passwords[key]+suffix
			})
		}
	}
}

func TestMariaDBHasItsCollationTimeZonesAndEventsOnEveryPrimary(t *testing.T) {
	beyondCI(t)
	f := newMariaDBs(t, "north-1", "north-2")
	f.setParameters(map[string]string{"character_set_server": "latin1", "collation_server": "latin1_bin"})
	f.form()
	must(t, f.client("north-1").All(t.Context(), "CREATE TABLE ledger.names (name varchar(9) PRIMARY KEY)", "INSERT INTO ledger.names VALUES ('Ab'), ('ab')",
		"CREATE TABLE ledger.runs (event varchar(9), server bigint)",
		"CREATE EVENT ledger.`every 秒` ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ledger.runs VALUES ('on', @@GLOBAL.server_id)",
		"CREATE EVENT ledger.retired ON SCHEDULE EVERY 1 SECOND DISABLE DO INSERT INTO ledger.runs VALUES ('off', @@GLOBAL.server_id)"))
	const ranHere = "SELECT count(*) > 1 FROM ledger.runs WHERE server = @@GLOBAL.server_id"
	f.awaitValue("north-1", ranHere, "1")
	f.switchOver("north-1", "north-2")
	f.awaitValue("north-2", ranHere, "1")
	for query, want := range map[[2]string]string{
		{"north-1", ranHere}:             "0",
		{"north-1", "@@event_scheduler"}: "OFF",
		{"north-2", "SELECT count(*) FROM ledger.runs WHERE event = 'off'"}:                     "0",
		{"north-2", "SELECT group_concat(definer, ' ', status ORDER BY name) FROM mysql.event"}: "ledger@% ENABLED,ledger@% DISABLED",
		{"north-2", "CONVERT_TZ('2026-01-01 00:00:00', 'UTC', 'Asia/Shanghai')"}:                "2026-01-01 08:00:00",
		{"north-2", "SELECT collation(name) FROM ledger.names LIMIT 1"}:                         "latin1_bin",
	} {
		if got := f.value(query[0], query[1]); got != want {
			t.Errorf("%s answers %q to %s, want %q", query[0], got, query[1], want)
		}
	}
	for _, check := range []string{"Settings", "Guard", "Room", "Credentials", "Connections", "Version", "TimeZones", "Engines", "DefaultCollation", "Events",
		"CrashRecovery"} {
		f.awaitCheck("north-2", check, "")
	}
}

func TestMariaDBValidatesParametersAndRestartsAStandbyForThem(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.setParameters(map[string]string{"collation_server": "utf8mb4_nope", "sql_mode": "STRICT_AL_TABLES", "max_connections": "50"})
	f.awaitCheck("north-2", "Settings", "collation_server: Unknown collation: 'utf8mb4_nope'; sql_mode: Error while setting value 'STRICT_AL_TABLES'")
	if got := f.observed("north-2").GetOutdated(); got != "a new max_connections" {
		t.Errorf("the standby must restart for %q", got)
	}
	f.must("north-2", agentv1.Verb_VERB_RESTART, nil)
	f.awaitValue("north-2", "@@max_connections", "50")
	f.restart("north-2") // a new guard does not know the last good parameters
	f.transfers("north-1", 1)

	f.setParameters(map[string]string{"collation_server": "utf8mb4_bin", "sql_mode": "ANSI_QUOTES,NO_BACKSLASH_ESCAPES"})
	f.awaitCheck("north-2", "Settings", "")
	f.must("north-2", agentv1.Verb_VERB_RESTART, nil)
	f.awaitCheck("north-2", "DefaultCollation", "collation_server: ledger.")
	f.until("north-2", "the standby is up to date", func(o *agentv1.DatasetObservation) bool { return o.GetState() == "Streaming" && o.GetOutdated() == "" })
	f.switchOver("north-1", "north-2")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
}

// A rollout's stand-in replaces the standby, and is replaced by it again.
func TestMariaDBChangesItsStandbyUnderLoadAndNeverStopsWaiting(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, "south-1")
	ended := f.busy("north-1")
	for _, standby := range []string{"south-1", "north-2", "south-1"} {
		started := time.Now()
		f.awaits(standby)
		t.Logf("%s took over as the standby in %v", standby, time.Since(started))
		before := len(f.acknowledged())
		wait(t, 30*time.Second, "transfers go on", func() bool { return len(f.acknowledged()) > before+20 })
	}
	const unacknowledged = "SELECT sum(variable_value) FROM information_schema.GLOBAL_STATUS WHERE variable_name IN ('RPL_SEMI_SYNC_MASTER_NO_TX', " +
		"'RPL_SEMI_SYNC_MASTER_NO_TIMES')"
	if got := f.value("north-1", unacknowledged); got != "0" {
		t.Errorf("the primary stopped waiting, or answered without an acknowledgement, %s times", got)
	}
	f.powerOff("north-1")
	ended()
	f.failOver("south-1")
	f.agree("south-1")
}

// The standby gets the new image first, as in a rollout; south-1 is a new clone of the old primary.
func TestMariaDBUpgradesToANewerSeriesAndRefusesToGoBack(t *testing.T) {
	if *newerMariaDB == "" {
		t.Skip("`make test-mariadb` runs it")
	}
	f := newMariaDBs(t, "north-1", "north-2", "south-1")
	newer := []string{"--programs=" + *newerMariaDB}
	f.powerOff("south-1")
	f.form()
	f.transfers("north-1", 3)
	f.unapplied("CREATE TABLE ledger.report AS SELECT * FROM ledger.transfer", "INSERT INTO ledger.transfer VALUES (-1)")
	for _, name := range []string{"north-2", "south-1"} {
		f.centers[name].flags = newer
		f.comeBack(name)
		f.awaitValue(name, "SELECT count(*) FROM ledger.transfer", "4")
		f.awaitValue(name, "SELECT count(*) FROM information_schema.COLUMNS WHERE table_name = 'db' AND column_name = 'Show_create_routine_priv'", "1")
	}
	f.switchOver("north-1", "north-2")
	f.transfers("north-2", 3)
	f.centers["north-1"].flags = newer
	f.restart("north-1")
	f.transfers("north-2", 3)
	f.agree("north-2", "north-1", "south-1")

	f.powerOff("south-1")
	f.centers["south-1"].flags = nil
	f.comeBack("south-1")
	f.until("south-1", "the older binaries are refused", func(o *agentv1.DatasetObservation) bool { return strings.Contains(o.GetWaits(), "cannot downgrade") })
}

// A damaged record of the version makes the guard upgrade the system tables. MariaDB does not flush the help tables itself.
func TestMariaDBFlushesUpgradedSystemTables(t *testing.T) {
	f := newMariaDBs(t, "north-1", "north-2")
	f.form()
	f.powerOff("north-2")
	records, _ := filepath.Glob(f.volume("north-2", "data", "m*_upgrade_info"))
	if len(records) != 1 {
		t.Fatalf("the version is recorded in %q, want one file", records)
	}
	must(t, os.Truncate(records[0], 0))
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	if text, err := os.ReadFile(records[0]); len(text) == 0 {
		t.Fatalf("the guard has not upgraded the system tables: %v", err)
	}
	for _, name := range []string{"help_topic.MAI", "help_topic.MAD", "table_stats.MAI"} {
		if pagecache.Unflushed(t, f.volume("north-2", "data", "mysql", name)) > 0 {
			t.Errorf("the upgrade counts as complete, but a power loss would damage %s", name)
		}
	}
}
