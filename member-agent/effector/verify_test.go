package effector_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tripod.dev/tripod/internal/verify"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func forBothFamilies(t *testing.T, test func(*testing.T, *verifyRig)) {
	for _, family := range []string{"postgresql", "mariadb"} {
		t.Run(family, func(t *testing.T) {
			if family == "mariadb" {
				slowVerifyTest(t)
			}
			r := newVerifyRig(t, family, nil)
			r.run(r.db,
				"CREATE TABLE keyed (id int PRIMARY KEY, n int, note varchar(40))",
				"CREATE TABLE keyless (id int, n int, note varchar(40))",
				"CREATE TABLE hot (id int PRIMARY KEY, n int)",
				"INSERT INTO keyed SELECT seq, 0, concat('note-', seq, '.') FROM "+r.series(1, 5000),
				"INSERT INTO keyless SELECT * FROM keyed",
				"CREATE INDEX keyless_id ON keyless (id)",
				"INSERT INTO hot VALUES (1, 0)")
			test(t, r)
		})
	}
}

// startWorkload writes to the first 500 rows, so that it does not overwrite a planted difference.
func (r *verifyRig) startWorkload(more ...string) (stop func()) {
	_, stop = r.writers(500, append(more,
		"UPDATE hot SET n = 1 - n",
		"UPDATE keyed SET n = n + 1 WHERE id = $n;;UPDATE keyless SET n = n + 1 WHERE id = $n",
		"INSERT INTO keyed VALUES (-$n, 0, NULL);;DELETE FROM keyed WHERE id = -$n")...)
	return stop
}

// losingOneSnapshot releases the snapshot before the first read of a single row, as any other command to the guard would.
func losingOneSnapshot(next verify.Copy) verify.Copy {
	lost := false
	return func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
		if request.GetLimit() == 1 && !lost {
			lost = true
			if _, err := next(ctx, &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_CLOSE, Snapshot: request.GetSnapshot()}); err != nil {
				return nil, err
			}
		}
		return next(ctx, request)
	}
}

func TestVerifyFindsAChangedRowAndARecloneRepairsIt(t *testing.T) {
	t.Parallel()
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		stop := r.startWorkload()
		if report := r.requireEqual(); report.Rows < 10001 {
			t.Fatalf("only %d rows were compared", report.Rows)
		}
		stop()

		r.run(r.db, "CREATE TABLE tail AS SELECT * FROM keyed WHERE id > 500 ORDER BY id", "ALTER TABLE tail ADD PRIMARY KEY (id)")
		r.changeOnReplica(map[string]string{"keyed": "note-3217.", "keyless": "note-4321.", "tail": "note-5000."}, false)
		stop = r.startWorkload()
		report := verify.Compare(t.Context(), smallChunks(r.guardOf("north-1")), losingOneSnapshot(r.guardOf("north-2")), unthrottled)
		r.requireDifferences(report, map[string]string{"keyed": "id = 3217", "keyless": "contents differ", "tail": "id = 5000"})
		stop()

		for range 2 { // the second directive must not clone again
			result := r.direct("north-2", agentv1.Verb_VERB_RECLONE, 5*time.Minute, func(d *agentv1.Directive) { d.CopyId = report.CopyID })
			if result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
				t.Fatal(result.GetMessage())
			}
		}
		r.awaitStreaming()
		marker := map[bool]string{false: "PG_VERSION", true: "data-*/ibdata1"}[r.mariadb]
		aside, _ := filepath.Glob(filepath.Join(r.centers["north-2"].dir, "volume", "tripod", "aside", "epoch-*", marker))
		if id := r.observed("north-2").GetCopyId(); len(aside) != 1 || id == "" || id == report.CopyID {
			t.Fatalf("want one old data directory and a new copy ID, got %v and %q after %q", aside, id, report.CopyID)
		}
		r.requireEqual()
	})
}

func TestVerifyReportsNoDifferenceDuringDDL(t *testing.T) {
	slowVerifyTest(t)
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		swap := "ALTER TABLE a RENAME TO c; ALTER TABLE b RENAME TO a; ALTER TABLE c RENAME TO b"
		if r.mariadb {
			swap = "RENAME TABLE a TO c, b TO a, c TO b"
		}
		r.run(r.db, "CREATE TABLE a AS SELECT * FROM keyed WHERE id < 9", "CREATE TABLE b AS SELECT * FROM keyed WHERE id < 5",
			"CREATE TABLE altered AS SELECT * FROM a", "CREATE TABLE emptied AS SELECT * FROM a")
		stop := r.startWorkload(strings.Join([]string{swap,
			"CREATE TABLE brief AS SELECT * FROM a", "ALTER TABLE altered DROP COLUMN n", "TRUNCATE emptied", "INSERT INTO emptied SELECT * FROM b",
			"ALTER TABLE altered ADD COLUMN n int DEFAULT $n", "DROP TABLE brief"}, ";;"))
		options := verify.Options{DutyPercent: 100, RetryDelay: 10 * time.Millisecond, SnapshotLifetime: 100 * time.Millisecond}
		for range 5 {
			report := verify.Compare(t.Context(), smallChunks(r.guardOf("north-1")), r.guardOf("north-2"), options)
			if t.Logf("%+v", report); report.DifferentTables > 0 {
				t.Fatal("an intact replica was reported as different")
			}
		}
		stop()
		r.requireEqual()
	})
}

// The replica's catalog is behind the primary's in every snapshot here, so only the strict read
// keeps the mismatch from being confirmed.
func TestVerifyDoesNotConfirmAMismatchThatDDLCaused(t *testing.T) {
	slowVerifyTest(t)
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		ddl := []string{"RENAME TABLE a TO c, b TO a, c TO b"}
		r.run(r.db, "CREATE TABLE a (id int)", "CREATE TABLE b (id int)", "INSERT INTO a VALUES (1)")
		if !r.mariadb {
			ddl = []string{"ALTER TABLE a DROP COLUMN n", "ALTER TABLE a ADD COLUMN n float DEFAULT extract(epoch FROM now())"}
			r.run(r.db, ddl[1])
		}
		replicaRead := make(chan struct{}, 1)
		replica := afterStep(r.guardOf("north-2"), agentv1.VerifyStep_VERIFY_STEP_READ, func(request *agentv1.VerifyRequest) {
			if request.GetTable().GetName() == "a" {
				replicaRead <- struct{}{}
			}
		})
		primary := func(ctx context.Context, request *agentv1.VerifyRequest) (*agentv1.VerifyResponse, error) {
			if request.GetStep() == agentv1.VerifyStep_VERIFY_STEP_READ && request.GetTable().GetName() == "a" {
				<-replicaRead
				r.run(r.db, ddl...)
			}
			return r.guardOf("north-1")(ctx, request)
		}
		report := verify.Compare(t.Context(), primary, replica, unthrottled)
		if report.DifferentTables > 0 || len(report.Skipped) != 1 || report.Skipped[0].Table != r.table("a") {
			t.Fatalf("want table a to be reported as not compared, got %+v", report)
		}
	})
}

func TestVerifyBlocksNeitherCommitsNorAPromotion(t *testing.T) {
	slowVerifyTest(t)
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		r.awaitReplay()
		prepare := &agentv1.VerifyRequest{Step: agentv1.VerifyStep_VERIFY_STEP_PREPARE, Snapshot: "abandoned", Database: "ledger"}
		_, err := r.guardOf("north-2")(t.Context(), prepare)
		must(t, err)
		r.run(r.db, "INSERT INTO hot VALUES (2, 0)")
		r.awaitReplay() // the guard resumes replay although the hub never comes back

		var once sync.Once
		primary := r.guardOf("north-1")
		replica := afterStep(r.guardOf("north-2"), agentv1.VerifyStep_VERIFY_STEP_PREPARE, func(*agentv1.VerifyRequest) {
			once.Do(func() {
				r.run(r.db, "INSERT INTO hot VALUES (3, 0)")
				r.powerOff("north-1")
				r.commit(func() { r.primary, r.epoch, r.syncSet = "north-2", 2, []string{"north-2"} })
				if result := r.direct("north-2", agentv1.Verb_VERB_PROMOTE, time.Minute, nil); result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
					t.Errorf("the first attempt to promote failed: %s", result.GetMessage())
				}
			})
		})
		if report := verify.Compare(t.Context(), primary, replica, unthrottled); report.Err == nil || report.DifferentTables > 0 {
			t.Fatalf("want an interrupted comparison without differences, got %+v", report)
		}
		var rows int
		must(t, r.superuser("north-2", true).QueryRow("SELECT count(*) FROM hot").Scan(&rows))
		if rows != 3 {
			t.Fatalf("the promoted replica has %d of 3 acknowledged rows", rows)
		}
	})
}

func TestVerifyWaitsForALaggingReplica(t *testing.T) {
	slowVerifyTest(t)
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		r.awaitReplay()
		conn, err := r.superuser("north-2", false).Conn(t.Context())
		must(t, err)
		defer conn.Close()
		stall, resume := "SELECT pg_wal_replay_pause()", "SELECT pg_wal_replay_resume()"
		if r.mariadb {
			stall, resume = "LOCK TABLES hot READ", "UNLOCK TABLES"
		}
		_, err = conn.ExecContext(t.Context(), stall)
		must(t, err)
		var lag, catchUp sync.Once
		replica := afterStep(r.guardOf("north-2"), agentv1.VerifyStep_VERIFY_STEP_PREPARE, func(*agentv1.VerifyRequest) {
			lag.Do(func() { r.run(r.db, "UPDATE hot SET n = 7", "DELETE FROM keyed WHERE id > 100") })
		})
		primary := afterStep(r.guardOf("north-1"), agentv1.VerifyStep_VERIFY_STEP_EXPORT, func(*agentv1.VerifyRequest) {
			catchUp.Do(func() {
				r.run(r.db, "UPDATE hot SET n = 8") // after the snapshot, so the replica must not show it
				time.AfterFunc(time.Second, func() { _, _ = conn.ExecContext(t.Context(), resume) })
			})
		})
		if report := verify.Compare(t.Context(), primary, replica, unthrottled); !report.Equal() {
			t.Fatalf("%+v", report)
		}
	})
}

func TestVerifyReportsADamagedPostgreSQLPage(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "postgresql", nil)
	r.run(r.db, "CREATE TABLE damaged AS SELECT 'the marker' AS note", `CREATE TABLE "it's ""odd"" %s" ("a'b" json, "%L" regclass PRIMARY KEY)`,
		`INSERT INTO "it's ""odd"" %s" VALUES ('{}', 'damaged')`, "CREATE TABLE no_columns ()", "CREATE UNLOGGED TABLE unlogged AS SELECT 1",
		"CREATE MATERIALIZED VIEW totals AS SELECT 1", "SELECT lo_from_bytea(0, 'large')",
		"CREATE TABLE parts (id int) PARTITION BY HASH (id)", "CREATE TABLE part PARTITION OF parts FOR VALUES WITH (MODULUS 1, REMAINDER 0)")
	r.requireEqual()
	r.changeOnReplica(map[string]string{"damaged": "the marker"}, true)
	r.requireDifferences(r.compare(), map[string]string{"damaged": "the replica cannot read the table"})
}

func TestVerifyFindsMissingAndExtraMariaDBRowsAndTables(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "mariadb", nil)
	for _, table := range []string{"missing_row", "extra_row", "missing_table", "other_columns", "null_or_empty"} {
		r.run(r.db, "CREATE TABLE "+table+" (id int PRIMARY KEY, note varchar(9)) SELECT seq AS id, '' AS note FROM seq_1_to_1400")
	}
	r.run(r.db, "CREATE TABLE twins SELECT 1 AS id FROM seq_1_to_4", "CREATE TABLE legacy (id int) ENGINE = MyISAM",
		"CREATE TABLE `it's ``odd```(a varchar(9) CHARSET latin1, b binary(2), c datetime(3), d decimal(30, 2), u uuid, body longblob, PRIMARY KEY (a, b, c, d, u))",
		"INSERT INTO `it's ``odd``` SELECT ELT(1 + seq % 3, 'é''', 'A', 'z'), CHAR(seq % 2 * 255), '2026-01-01' + INTERVAL seq % 2 DAY, "+
			"seq % 5, UUID(), 'x' FROM seq_1_to_3000",
		"CREATE TABLE by_enum (e enum('z', 'a'), id int, PRIMARY KEY (e, id)) SELECT 1 + seq % 2 AS e, seq AS id FROM seq_1_to_2000",
		"CREATE VIEW a_view AS SELECT 1", "CREATE SEQUENCE numbers")
	if report := r.compare(); report.DifferentTables > 0 || report.Equal() || len(report.Skipped) != 1 || report.Rows != 5*1400+4+3000+2000 {
		t.Fatalf("want every row to be compared once and the MyISAM table to be reported, got %+v", report)
	}
	r.run(r.superuser("north-2", false), "DELETE FROM missing_row WHERE id = 700", "INSERT INTO extra_row VALUES (1401, '')", "DROP TABLE missing_table",
		"CREATE TABLE extra_table (id int)", "ALTER TABLE other_columns ADD n int", "UPDATE null_or_empty SET note = NULL WHERE id = 1",
		"UPDATE twins SET id = 2 LIMIT 2", "UPDATE `it's ``odd``` SET body = 'y' WHERE a = 'z' AND d = 4 LIMIT 1")
	r.requireDifferences(r.compare(), map[string]string{
		"missing_row": "between (id = 700) and (id = 701)", "extra_row": "id = 1401: the row exists only on the replica",
		"missing_table": "missing on the replica", "extra_table": "only on the replica", "other_columns": "definition differs",
		"null_or_empty": "id = 1: ", "twins": "contents differ", "\"it's `odd`\"": "a = 'z'",
	})
}

func TestVerifyGivesWayToMariaDBDDL(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "mariadb", nil)
	r.run(r.db, "CREATE TABLE keyless SELECT seq, REPEAT('x', 200) AS note FROM seq_1_to_20000")
	var once sync.Once
	primary := afterStep(smallChunks(r.guardOf("north-1")), agentv1.VerifyStep_VERIFY_STEP_READ, func(*agentv1.VerifyRequest) {
		once.Do(func() { // the scan is open, and nothing reads on until the statement returns
			if _, err := r.db.Exec("SET STATEMENT lock_wait_timeout = 30 FOR ALTER TABLE keyless ADD n int"); err != nil {
				t.Error(err)
			}
		})
	})
	if report := verify.Compare(t.Context(), primary, r.guardOf("north-2"), unthrottled); !report.Equal() || report.Rows != 20000 {
		t.Fatalf("%+v", report)
	}
}

// TRIPOD_OLD_GUARD names the tripod-guard binary of a release without verification.
func TestVerifyWorksAfterAnUpgradeFromAnOldGuard(t *testing.T) {
	slowVerifyTest(t)
	old, current := os.Getenv("TRIPOD_OLD_GUARD"), guardBinary
	if old == "" {
		t.Skip("TRIPOD_OLD_GUARD is not set")
	}
	defer func() { guardBinary = current }()
	for _, family := range []string{"postgresql", "mariadb"} {
		t.Run(family, func(t *testing.T) {
			guardBinary = old
			r := newVerifyRig(t, family, nil)
			r.run(r.db, "CREATE TABLE keyed (id int PRIMARY KEY, note varchar(20))", "INSERT INTO keyed VALUES (1, 'the marker')")
			if err := r.compare().Err; !errors.Is(err, verify.ErrRefused) || !strings.Contains(err.Error(), "not supported") {
				t.Fatalf("want a refusal from the old guard, got %v", err)
			}
			r.changeOnReplica(map[string]string{"keyed": "the marker"}, false)
			guardBinary = current
			for _, name := range []string{"north-2", "north-1"} {
				r.off(name)
				r.comeBack(name)
			}
			wait(t, time.Minute, "north-2 streams from north-1", func() bool { return slices.Contains(r.observed("north-1").GetStreaming(), "north-2") })
			r.awaitStreaming()
			r.requireDifferences(r.compare(), map[string]string{"keyed": "id = 1"})
		})
	}
}
