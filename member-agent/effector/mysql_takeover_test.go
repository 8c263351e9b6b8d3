package effector_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/pagecache"
)

func TestTakeoverOfOfficialMySQL(t *testing.T) {
	testTakeover(newTakeoverRig(t, "mysql", imageLayout{"official", ".", "log-bin=DATA/mysql-bin\nlower_case_table_names=1\nautocommit=0\nsql_mode="}),
		"SET PERSIST lock_wait_timeout = 77", "INSTALL COMPONENT 'file://component_validate_password'", "SET PERSIST validate_password.length = 4",
		"SET PERSIST validate_password.policy = LOW")
}

func TestTakeoverOfBitnamiMySQL(t *testing.T) {
	testTakeover(newTakeoverRig(t, "mysql", imageLayout{"bitnami", "data", "skip-log-bin\ndefault-time-zone='+03:00'\ninnodb_data_file_path=ibdata1:16M:autoextend\n" +
		"loose-mysql-native-password=ON\nauthentication_policy='*,,'\nloose-default_authentication_plugin=mysql_native_password"}))
}

func TestTakeoverOfOfficialMariaDB(t *testing.T) {
	testTakeover(newTakeoverRig(t, "mariadb", imageLayout{"official", ".", "lower_case_table_names=1\nautocommit=0\nsql_mode=\ninnodb_page_size=8K"}),
		"CREATE TABLE ledger.legacy (id int PRIMARY KEY) ENGINE = MyISAM")
}

func TestTakeoverOfBitnamiMariaDB(t *testing.T) {
	testTakeover(newTakeoverRig(t, "mariadb", imageLayout{"bitnami", "data", "log-bin=mysql-bin\ndefault-time-zone='+03:00'\nskip-character-set-client-handshake"}),
		"SET STATEMENT gtid_domain_id = 7 FOR CREATE TABLE ledger.other (id int PRIMARY KEY)")
}

const (
	createTransfers = "CREATE TABLE ledger.transfer (id int PRIMARY KEY)"
	visibleSettings = `SELECT @@sql_mode, @@autocommit, @@collation_server, @@lower_case_table_names, @@GLOBAL.wait_timeout, @@GLOBAL.lock_wait_timeout,
		@@max_allowed_packet, from_unixtime(0)`
)

// crashUnderLoad kills the original server, as the kubelet does at the end of the grace period.
func (f takeoverRig) crashUnderLoad(c *originalContainer) {
	var clients sync.WaitGroup
	before := len(f.acknowledged())
	for range 4 {
		clients.Go(func() {
			for f.transfer(f.t.Context(), c.root, "") == nil {
				continue
			}
		})
	}
	wait(f.t, time.Minute, "transfers are acknowledged", func() bool { return len(f.acknowledged()) > before+40 })
	c.kill()
	clients.Wait()
}

// testTakeover takes a crashed server over, fails over, and releases the former standby.
func testTakeover(f takeoverRig, statements ...string) {
	t := f.t
	original := f.startOriginal("north-1")
	must(t, original.root.All(t.Context(), append(statements, createTransfers)...))
	settings := f.plaintext("north-1", visibleSettings)
	requireSettings := func(name string) {
		t.Helper()
		if got := f.plaintext(name, visibleSettings); got != settings {
			t.Fatalf("%s has the settings %q, want %q", name, got, settings)
		}
	}
	table, err := os.Stat(f.volume("north-1", f.directory, "ledger", "transfer.ibd"))
	must(t, err)
	f.plan(original)
	f.crashUnderLoad(original)
	must(t, os.WriteFile(f.volume("north-1", f.directory, "unflushed"), []byte("as an installer writes"), 0o600))

	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	requireSettings("north-1")
	if pagecache.Unflushed(t, f.volume("north-1", "data", "unflushed")) > 0 {
		t.Error("a power loss would damage a file that the original server had not flushed")
	}
	if moved, err := os.Stat(f.volume("north-1", "data", "ledger", "transfer.ibd")); err != nil || !os.SameFile(table, moved) {
		t.Fatalf("the table is not the same file: %v", err)
	}
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	requireSettings("north-2")
	f.awaits("north-2")
	f.transfers("north-1", 5)
	f.agree("north-1", "north-2")
	if f.image == "official" && f.drill("north-2").Rows < len(f.acknowledged()) {
		t.Error("the drill's database lacks transfers")
	}

	f.powerOff("north-1")
	f.failOver("north-2")
	f.transfers("north-2", 5)
	f.powerOff("north-2")
	if f.releaseCommand("north-1").Run() == nil {
		t.Fatal("the former primary was released")
	}
	for range 2 { // the init container runs again if the pod restarts
		succeeds(t, f.releaseCommand("north-2"))
	}
	f.requireReleased(f.startOriginal("north-2"))
	requireSettings("north-2")
	if _, err := os.Stat(f.volume("north-2", ".my-healthcheck.cnf")); err != nil && f.image == "official" && f.driver == "mariadb" {
		t.Errorf("the image's probes would fail: %v", err)
	}
}

func TestInterruptedTakeoverOfMySQL(t *testing.T) {
	testInterruptedTakeover(newTakeoverRig(t, "mysql", imageLayout{"official", ".", "gtid_mode=ON\nenforce_gtid_consistency=ON"}))
}

func TestInterruptedTakeoverOfMariaDB(t *testing.T) {
	for _, directory := range []string{".", "databases/shop"} {
		t.Run(directory, func(t *testing.T) {
			testInterruptedTakeover(newTakeoverRig(t, "mariadb", imageLayout{"official", directory, "log-bin=binlog"}))
		})
	}
}

// killGuardAt begins a takeover, and kills the guard once a file exists on the volume.
func (f takeoverRig) killGuardAt(pattern string) {
	f.comeBack("north-1")
	var promotion sync.WaitGroup
	ctx, cancel := context.WithCancel(f.t.Context())
	promotion.Go(func() { // the first attempt fails if the guard has no lease yet
		for retry := time.Tick(tick); ctx.Err() == nil; <-retry {
			f.direct("north-1", agentv1.Verb_VERB_PROMOTE, time.Minute, nil)
		}
	})
	wait(f.t, 2*time.Minute, pattern+" exists", func() bool { found, _ := filepath.Glob(f.volume("north-1", pattern)); return len(found) > 0 })
	cancel()
	f.powerOff("north-1")
	promotion.Wait()
	wait(f.t, time.Minute, "the guard is disconnected", func() bool { return !f.observed("north-1").GetGuardKnown() })
}

func testInterruptedTakeover(f takeoverRig) {
	t := f.t
	original := f.startOriginal("north-1")
	must(t, original.root.All(t.Context(), createTransfers))
	rollBack := func() {
		t.Helper()
		must(t, os.RemoveAll(f.volume("north-1", "tripod", "state.json")))
		succeeds(t, f.releaseCommand("north-1"))
		original = f.startOriginal("north-1")
		must(t, original.container().FinishRollback(t.Context()))
		f.requireReleased(original)
	}
	steps := []string{"tripod/takeover-phase", "data/ibdata1", "data/binlog.0*", "data/tripod/mark.*"}
	for _, step := range steps {
		t.Log("the takeover is rolled back after", step)
		f.plan(original)
		f.crashUnderLoad(original)
		f.killGuardAt(step)
		rollBack()
	}

	t.Log("the takeover continues after each step, and is rolled back after it has acknowledged transfers")
	f.crashUnderLoad(original)
	for _, step := range steps {
		f.killGuardAt(step)
	}
	f.comeBack("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	ended := f.busy("north-1")
	f.powerOff("north-1")
	ended()
	if f.directory == "." && f.launchOriginal("north-1").serves(t) {
		t.Fatal("the original entrypoint has started a database on a volume that was taken over")
	}
	rollBack()
}

func TestTakeoverRefusalsOfMySQL(t *testing.T)   { testTakeoverRefusals(t, "mysql") }
func TestTakeoverRefusalsOfMariaDB(t *testing.T) { testTakeoverRefusals(t, "mariadb") }

func testTakeoverRefusals(t *testing.T, driver string) {
	f := newTakeoverRig(t, driver, imageLayout{"bitnami", "data", "log-bin=DATA/../outside\nloose-innodb-directories=DATA/../../run"})
	original := f.startOriginal("north-1")
	source := map[string]string{"mysql": "REPLICATION SOURCE TO SOURCE_HOST", "mariadb": "MASTER TO MASTER_HOST"}[driver]
	must(t, original.root.All(t.Context(), "CREATE TABLE ledger.cache (id int) ENGINE = MEMORY", "CREATE DATABASE tripod", "CREATE USER guest",
		"CREATE USER near@'10.%' IDENTIFIED BY 'x'",
		"CREATE USER locked ACCOUNT LOCK", "CREATE USER tripod_monitor IDENTIFIED BY 'x' REQUIRE X509", "CHANGE "+source+" = '127.0.0.1'",
		"CREATE TABLE ledger.far (id int) DATA DIRECTORY = '"+filepath.Join(f.centers["north-1"].dir, "run")+"'",
		"SET GLOBAL read_only = ON", "XA START 'x'", "INSERT INTO ledger.far VALUES (1)", "XA END 'x'", "XA PREPARE 'x'"))
	must(t, os.WriteFile(filepath.Join(f.centers["north-1"].dir, "user.cnf"), []byte("[mysqld]\nmax_conections=5\ninit_file=/x\nskip-grant-tables\n"), 0o644))
	s, err := original.container().Survey(t.Context())
	must(t, err)
	if len(s.RestrictedAccounts) != 1 || s.RestrictedAccounts[0] != "near@10.%" {
		t.Errorf("the accounts that depend on an address are %q", s.RestrictedAccounts)
	}
	problems := strings.Join(s.Problems, "\n")
	for _, want := range []string{"ledger.cache", "the schema tripod, tripod_monitor@%", "log in as guest@%. ", "client certificates", "is a replica", "far.ibd",
		"read_only is on", "XA", "binlog must be in the data directory", "max_conections", "grant_tables"} {
		if !strings.Contains(problems, want) {
			t.Errorf("the refusals do not mention %q:\n%s", want, problems)
		}
	}
}
