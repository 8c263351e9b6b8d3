package effector_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver/traits"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// These tests crash MariaDB between a statement's effect and its binlog entry, in both orders. A wait for a
// semi-synchronous acknowledgement holds the statement at that point for as long as the test needs.

const (
	auditorGrants  = "SELECT count(*) FROM mysql.tables_priv WHERE user = 'auditor'"
	grantToAuditor = "GRANT SELECT ON ledger.transfer TO auditor"
	revokeAuditor  = "REVOKE SELECT ON ledger.transfer FROM auditor"
	awaitingAck    = "SELECT count(*) FROM information_schema.PROCESSLIST WHERE state LIKE 'Waiting for semi-sync%'"
)

// crashRecoveryCheck returns nil if the observation lacks the check.
func crashRecoveryCheck(o *agentv1.DatasetObservation) *agentv1.CopyCheck {
	for _, check := range o.GetChecks() {
		if check.GetName() == traits.CrashRecoveryCheck {
			return check
		}
	}
	return nil
}

func blocksPromotion(o *agentv1.DatasetObservation) bool {
	check := crashRecoveryCheck(o)
	return check.GetProblem() != "" && !check.GetAdvisory()
}

// clones counts the clones that a center's guard has completed.
func (f *mariadbs) clones(name string) (count int) {
	for line := range strings.Lines(f.guardLog(name)) {
		if strings.Contains(line, "Copy") && strings.Contains(line, agentv1.Outcome_OUTCOME_DONE.String()) {
			count++
		}
	}
	return count
}

// awaitChecked returns when a replica streams, and has the primary's list of crashes.
func (f *mariadbs) awaitChecked(name string) {
	f.t.Helper()
	crashes := func(server string) string {
		if f.value(server, "SELECT count(*) FROM information_schema.TABLES WHERE table_schema = 'tripod' AND table_name = 'crashes'") == "0" {
			return "" // A server that has never crashed has no list.
		}
		return f.value(server, "SELECT group_concat(id ORDER BY id) FROM tripod.crashes")
	}
	var o *agentv1.DatasetObservation
	defer func() {
		if f.t.Failed() {
			f.t.Logf("the last observation of %s was %v", name, o)
		}
	}()
	wait(f.t, 3*time.Minute, name+" passes its crash check", func() bool {
		o = f.observed(name)
		return o.GetState() == "Streaming" && o.GetEpoch() == f.epoch && crashRecoveryCheck(o).GetProblem() == "" &&
			slices.Contains(f.observed(f.primary).GetStreaming(), name) && crashes(name) == crashes(f.primary)
	})
}

// cutPower is powerOff, and returns when the agent no longer reports the guard's last status.
func (f *mariadbs) cutPower(name string) {
	f.t.Helper()
	f.powerOff(name)
	wait(f.t, time.Minute, "the guard of "+name+" is missed", func() bool { return !f.observed(name).GetGuardKnown() })
}

func (f *mariadbs) createAuditor() {
	f.t.Helper()
	must(f.t, f.root("north-1").All(f.t.Context(), "CREATE USER auditor", grantToAuditor))
	f.awaitValue("north-2", auditorGrants, "1")
}

// crashAfterTheStandbyHas powers off the primary when the standby has applied a statement that the primary has not committed.
func (f *mariadbs) crashAfterTheStandbyHas(statement string) {
	f.t.Helper()
	ctx := f.t.Context()
	// Without this lock the primary's guard would acknowledge in the standby's place.
	must(f.t, f.root("north-1").Exec(ctx, "LOCK TABLES tripod.standbys READ"))
	must(f.t, f.root("north-2").All(ctx, "STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = OFF", "START SLAVE IO_THREAD"))
	answer := f.waitsWithLocks(statement)
	f.awaitValue("north-2", "@@gtid_slave_pos", f.value("north-1", "@@gtid_binlog_pos"))
	f.cutPower("north-1")
	if <-answer == nil {
		f.t.Fatal("the statement was answered without an acknowledgement")
	}
}

func TestMariaDBReclonesAFormerPrimaryThatACrashHasChanged(t *testing.T) {
	beyondCI(t)
	for name, c := range map[string]struct {
		crash       func(*mariadbs)
		query, want string
	}{
		"REVOKE": {func(f *mariadbs) {
			f.createAuditor()
			f.crashAfterTheStandbyHas(revokeAuditor)
		}, auditorGrants, "0"},
		"TRUNCATE": {func(f *mariadbs) {
			must(f.t, f.client("north-1").Exec(f.t.Context(), "CREATE TABLE ledger.kept AS SELECT 1 AS n UNION SELECT 2"))
			f.crashBeforeTheBinlogHas("TRUNCATE ledger.kept")
			f.comeBack("north-2")
			f.failOver("north-2")
			// The table is neither empty nor under its old name when the servers are compared.
			must(f.t, f.client("north-2").All(f.t.Context(), "INSERT INTO ledger.kept VALUES (3)", "RENAME TABLE ledger.kept TO ledger.renamed"))
		}, "SELECT count(*) FROM ledger.renamed", "3"},
	} {
		t.Run(name, func(t *testing.T) {
			f := formedMariaDBs(t)
			if c.crash(f); f.primary == "north-1" {
				f.failOver("north-2")
			}
			f.comeBack("north-1")
			// The hub makes only a replica synchronous that the primary lists.
			wait(t, 3*time.Minute, "the new primary lists north-1", func() bool { return slices.Contains(f.observed("north-2").GetStreaming(), "north-1") })
			f.transfers("north-2", 1)
			f.agree("north-2", "north-1")
			if got := f.value("north-1", c.query); got != c.want || f.clones("north-1") != 1 {
				t.Fatalf("after %d clones the former primary answers %s to %s, want %s after one clone", f.clones("north-1"), got, c.query, c.want)
			}
			f.awaitChecked("north-1")
		})
	}
}

// The primary's binlog has the REVOKE, and its recovery rolls the statement back.
func TestMariaDBReclonesTheReplicasOfARestartedPrimaryOneAtATime(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, "south-1")
	f.createAuditor()
	f.crashAfterTheStandbyHas(revokeAuditor)
	f.acknowledgeAgain("north-2")
	f.comeBack("north-1")
	f.awaitValue("north-1", auditorGrants, "1")
	wait(t, 4*time.Minute, "both replicas have the primary's grant", func() bool {
		if f.observed("north-2").GetState() == "Copying" && f.observed("south-1").GetState() == "Copying" {
			t.Fatal("both replicas are being re-cloned, so no failover target is left")
		}
		return f.clones("north-2") == 2 && f.clones("south-1") == 2
	})
	for _, name := range []string{"north-2", "south-1"} {
		f.awaitChecked(name)
		f.awaitValue(name, auditorGrants, "1")
	}
	f.awaitWrites("north-1")
	f.agree("north-1", "north-2", "south-1")
}

// acknowledgeAgain makes a standby acknowledge again after crashAfterTheStandbyHas.
func (f *mariadbs) acknowledgeAgain(name string) {
	must(f.t, f.root(name).All(f.t.Context(), "STOP SLAVE IO_THREAD", "SET GLOBAL rpl_semi_sync_slave_enabled = ON", "START SLAVE IO_THREAD"))
}

// crashTheStandbyDuringARevoke powers off the standby when its binlog has a REVOKE that it has not committed.
// The client was told that the REVOKE is done.
func (f *mariadbs) crashTheStandbyDuringARevoke() {
	f.t.Helper()
	f.createAuditor()
	must(f.t, f.root("north-2").Exec(f.t.Context(), setAsGuard+"rpl_semi_sync_master_enabled = ON")) // it has no replica to wait for
	must(f.t, f.root("north-1").Exec(f.t.Context(), revokeAuditor))
	f.awaitValue("north-2", awaitingAck, "1")
	f.cutPower("north-2")
}

func TestMariaDBReclonesAStandbyThatCrashedDuringAnAccountStatement(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.crashTheStandbyDuringARevoke()
	f.comeBack("north-2")
	f.waitState("north-2", "Streaming")
	if got := f.value("north-2", auditorGrants); got != "0" {
		t.Fatalf("the standby streams with %s grants that were revoked", got)
	}
	f.awaitChecked("north-2")
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")
}

func TestMariaDBPromotesAStandbyThatCrashedDuringAnAccountStatementOnlyOnRequest(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t)
	f.crashTheStandbyDuringARevoke()
	f.powerOff("north-1")
	f.commit(func() { f.primary, f.epoch, f.syncSet = "north-2", 2, []string{"north-2"} })
	marker := f.volume("north-2", "data", "tripod.promotion-blocked")
	for range 2 { // the refusal survives a restart of the guard
		f.comeBack("north-2")
		if r := f.direct("north-2", agentv1.Verb_VERB_PROMOTE, 2*time.Minute, nil); r.GetOutcome() == agentv1.Outcome_OUTCOME_DONE {
			t.Fatalf("the standby was promoted with %s grants that were revoked", f.value("north-2", auditorGrants))
		}
		f.until("north-2", "the check fails, and names the file to delete", func(o *agentv1.DatasetObservation) bool {
			return blocksPromotion(o) && strings.Contains(crashRecoveryCheck(o).GetProblem(), marker)
		})
		f.cutPower("north-2")
	}
	must(t, os.Remove(marker))
	f.comeBack("north-2")
	f.must("north-2", agentv1.Verb_VERB_PROMOTE, nil)
	f.transfers("north-2", 1)
}

// shopSchema has an object of every kind that the crash check compares. mariadb-dump writes the database after mysql.
var shopSchema = []string{
	"CREATE DATABASE shop", "CREATE DATABASE spare", "CREATE ROLE clerk", "CREATE USER buyer IDENTIFIED BY 'one'", "CREATE USER seller WITH MAX_USER_CONNECTIONS 3",
	"CREATE TABLE shop.queue (id int AUTO_INCREMENT PRIMARY KEY)",
	"CREATE TABLE shop.visits (id int AUTO_INCREMENT PRIMARY KEY, at timestamp DEFAULT now(), rate float DEFAULT 1.23456789, place point) ENGINE = MyISAM",
	"CREATE TABLE shop.`notes 账` (id int PRIMARY KEY, note text) ENGINE = Aria", "INSERT INTO shop.`notes 账` VALUES (1, 'ü'), (2, NULL)",
	"CREATE TABLE shop.sales (year int) PARTITION BY LIST (year) (PARTITION a VALUES IN (1), PARTITION b VALUES IN (2), PARTITION c VALUES IN (3))",
	"INSERT INTO shop.sales VALUES (1), (2)", "CREATE TABLE shop.report AS SELECT * FROM shop.sales", "CREATE SEQUENCE shop.numbers",
	"CREATE PROCEDURE shop.tidy(/* days */ n int) BEGIN\n  -- nothing yet\n  DO /* still nothing */ n;\nEND",
	"CREATE FUNCTION ledger.fee() RETURNS varchar(9) DETERMINISTIC RETURN /* free */ '0'",
	"CREATE EVENT shop.nightly ON SCHEDULE EVERY 1 DAY DO BEGIN /* nothing */ DO 1; END",
	"GRANT SELECT ON shop.* TO buyer", "GRANT INSERT ON shop.queue TO buyer", "GRANT UPDATE (year) ON shop.sales TO buyer",
	"GRANT EXECUTE ON PROCEDURE shop.tidy TO buyer", "GRANT clerk TO buyer", "GRANT PROXY ON seller TO buyer",
}

// formShop has north-2 clone shopSchema.
func formShop(t *testing.T) *mariadbs {
	f := newMariaDBs(t, "north-1", "north-2")
	f.powerOff("north-2")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	must(t, f.root("north-1").All(t.Context(), shopSchema...))
	f.comeBack("north-2")
	return f.form()
}

// shopLoad keeps changing a MyISAM table, an InnoDB table that was empty, and an account, until stop is called.
func (f *mariadbs) shopLoad(name string) (stop func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	c := f.root(name)
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if err := c.All(f.t.Context(), "INSERT INTO shop.visits () VALUES ()", "INSERT INTO shop.queue VALUES ()", "INSERT INTO shop.queue VALUES ()",
				"DELETE FROM shop.queue LIMIT 1", fmt.Sprintf("CREATE USER IF NOT EXISTS guest%d", n/20)); err != nil {
				f.t.Error(err)
				return
			}
		}
	})
	stop = func() { cancel(); writer.Wait() }
	f.t.Cleanup(stop)
	return stop
}

func TestMariaDBChecksCrashedServersWithoutACloneIfNothingDiffers(t *testing.T) {
	beyondCI(t)
	f := formShop(t)
	// Only the replica grants the definer its routine.
	must(t, f.root("north-1").Exec(t.Context(), "CREATE DEFINER = seller PROCEDURE shop.sell() DO 1"))
	f.awaitValue("north-2", "SELECT count(*) FROM mysql.procs_priv WHERE user = 'seller'", "1")
	// The crash marks this table as crashed, and no client opens it afterwards.
	must(t, f.root("north-1").All(t.Context(), "CREATE TABLE shop.quiet (id int) ENGINE = MyISAM", "INSERT INTO shop.quiet VALUES (1)"))
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.awaitWrites("north-1")
	stop := f.shopLoad("north-1")
	f.awaitChecked("north-2")
	stop()
	must(t, f.root("north-1").Exec(t.Context(), "DELETE FROM shop.queue"))
	f.transfers("north-1", 1)
	f.agree("north-1", "north-2")

	// The standby was applying no DDL, so it takes over without a comparison.
	f.cutPower("north-2")
	f.cutPower("north-1")
	f.comeBack("north-2")
	f.failOver("north-2")
	lock := f.root("north-2")
	must(t, lock.Exec(t.Context(), "LOCK TABLES shop.`notes 账` WRITE"))
	for restart := range 2 { // the state survives a restart of the guard
		if restart > 0 {
			f.cutPower("north-1")
		}
		f.comeBack("north-1")
		f.until("north-1", "the locked table holds up the comparison", func(o *agentv1.DatasetObservation) bool {
			return o.GetState() == "CatchingUp" && blocksPromotion(o) && strings.Contains(o.GetMessage(), "notes 账")
		})
		if listed := f.observed("north-2").GetStreaming(); len(listed) > 0 {
			t.Fatalf("the primary offers %v as a standby before the comparison has ended", listed)
		}
	}
	lock.Close()
	stop = f.shopLoad("north-2")
	f.awaitChecked("north-1")
	stop()
	f.awaits("north-1")
	f.transfers("north-2", 1)
	f.agree("north-2", "north-1")
	if first, second := f.clones("north-1"), f.clones("north-2"); first != 0 || second != 1 {
		t.Errorf("north-1 was cloned %d times and north-2 %d times, want only the first clone of north-2", first, second)
	}
}

func TestMariaDBFindsEveryKindOfDifferenceAfterACrash(t *testing.T) {
	beyondCI(t)
	f := formShop(t)
	planted := map[string]string{
		"ALTER USER seller ACCOUNT LOCK":                   "account seller@%",
		"ALTER USER ledger IDENTIFIED BY 'two'":            "the password of ledger@%",
		"GRANT DELETE ON shop.* TO buyer":                  "the grant to buyer@% on database shop",
		"GRANT DELETE ON shop.queue TO buyer":              "the grant to buyer@% on table shop.queue",
		"GRANT INSERT (year) ON shop.sales TO buyer":       "the grant to buyer@% on column shop.sales.year",
		"REVOKE EXECUTE ON PROCEDURE shop.tidy FROM buyer": "the grant to buyer@% on procedure shop.tidy",
		"REVOKE PROXY ON seller FROM buyer":                "the grant to buyer@% of proxy seller@%",
		"GRANT clerk TO seller":                            "the grant to seller@% of role clerk",
		"ALTER FUNCTION ledger.fee SQL SECURITY INVOKER":   "function ledger.fee",
		"ALTER EVENT shop.nightly DO DO 2":                 "event shop.nightly",
		"ALTER DATABASE spare COLLATE latin1_bin":          "database spare",
		"DROP TABLE shop.report":                           "table shop.report",
		"ALTER TABLE shop.sales DROP PARTITION c":          "table shop.sales, partition c",
		"ALTER TABLE shop.sales TRUNCATE PARTITION b":      "the rows of `shop`.`sales` PARTITION (`b`)",
		"ALTER SEQUENCE shop.numbers INCREMENT BY 2":       "sequence `shop`.`numbers`",
		"INSERT INTO shop.visits () VALUES ()":             "the rows of `shop`.`visits`",
		"UPDATE shop.`notes 账` SET note = '' WHERE id = 2": "the rows of `shop`.`notes 账`",
	}
	for statement := range planted {
		must(t, f.root("north-2").All(t.Context(), setUnlogged, statement))
	}
	must(t, f.root("north-2").Exec(t.Context(), "FLUSH LOCAL ENGINE LOGS")) // ALTER SEQUENCE does not flush InnoDB's redo log
	f.cutPower("north-2")
	f.comeBack("north-2")
	f.awaitClone("north-2")
	log := f.guardLog("north-2")
	for statement, object := range planted {
		if !strings.Contains(log, object) {
			t.Errorf("after %s, the guard's log does not name %s", statement, object)
		}
	}
}

// The asynchronous replica has the restarted primary's first write, which waits for the standby and is in no snapshot yet.
func TestMariaDBCrashCheckEndsOnAReplicaThatWasAheadOfThePrimarysSnapshot(t *testing.T) {
	beyondCI(t)
	f := formedMariaDBs(t, asynchronousReplica)
	f.cutPower("north-2")
	f.cutPower("north-1")
	f.comeBack("north-1")
	f.until(asynchronousReplica, "a round of its crash check ends", func(o *agentv1.DatasetObservation) bool {
		return strings.Contains(crashRecoveryCheck(o).GetProblem(), "snapshot")
	})
	f.comeBack("north-2")
	f.awaitChecked(asynchronousReplica)
}
