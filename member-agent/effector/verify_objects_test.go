package effector_test

import (
	"database/sql"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/test/workload"
)

// requireFindings takes the names of the tables and objects that differ.
func (r *verifyRig) requireFindings(want ...string) {
	r.t.Helper()
	report := r.compare()
	var got []string
	for _, f := range report.Differences {
		if f.Table == "" {
			f.Table = f.KeyRange
		}
		got = append(got, f.Table)
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" || report.Err != nil || report.SkippedTables > 0 {
		r.t.Fatalf("the differences are not as expected (-want +got):\n%s\n%+v", diff, report)
	}
}

// inSession runs statements in one session, which stays open until end is called.
func (r *verifyRig) inSession(db *sql.DB, statements ...string) (end func()) {
	r.t.Helper()
	conn, err := db.Conn(r.t.Context())
	must(r.t, err)
	for _, statement := range statements {
		if _, err := conn.ExecContext(r.t.Context(), statement); err != nil {
			r.t.Fatalf("%s: %v", statement, err)
		}
	}
	return func() {
		_, err := conn.ExecContext(r.t.Context(), "ROLLBACK")
		must(r.t, err)
		must(r.t, conn.Close())
	}
}

func TestVerifyReportsNoDifferenceWhileSequencesAndAccountsChange(t *testing.T) {
	slowVerifyTest(t)
	forBothFamilies(t, func(t *testing.T, r *verifyRig) {
		next := func(name string) string {
			if r.mariadb {
				return "nextval(" + name + ")"
			}
			return "nextval('" + name + "')"
		}
		r.run(r.db, "CREATE SEQUENCE unused", "CREATE SEQUENCE busy", "CREATE SEQUENCE uncommitted", "CREATE SEQUENCE rolled_back", "CREATE SEQUENCE altered",
			"CREATE SEQUENCE down INCREMENT BY -3 MINVALUE -9999 MAXVALUE -1 START WITH -1 CACHE 10", "CREATE SEQUENCE ring MAXVALUE 99 CACHE 2 CYCLE",
			"CREATE SEQUENCE spent MAXVALUE 2 CACHE 1", "SELECT "+next("down")+", "+next("altered")+", "+next("spent"), "SELECT "+next("spent"),
			"ALTER SEQUENCE altered INCREMENT BY 7", "CREATE USER reader", "GRANT SELECT ON keyed TO reader")
		r.inSession(r.db, "BEGIN", "INSERT INTO keyless (id) VALUES ("+next("rolled_back")+")")()
		end := r.inSession(r.db, "BEGIN", "INSERT INTO keyless (id) VALUES ("+next("uncommitted")+")")
		r.requireEqual()
		end()
		_, stop := r.writers(500, "SELECT "+next("busy")+", "+next("ring"),
			"CREATE USER brief;;CREATE SEQUENCE brief;;ALTER SEQUENCE altered RESTART WITH $n;;DROP SEQUENCE brief;;DROP USER brief")
		for range 3 {
			if report := r.compare(); report.DifferentTables > 0 || report.Err != nil {
				t.Fatalf("an intact replica was reported as different: %+v", report)
			}
		}
		stop()
		r.requireEqual()
	})
}

// The sequence and the role are damaged in the stopped replica's files, as a failing disk would damage them.
func TestVerifyFindsPostgreSQLSequencesRolesAndGeneratedValues(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "postgresql", nil)
	// The bytes of this value spell "sequence" in little-endian order, and the damage lowers it.
	r.run(r.db, "CREATE SEQUENCE numbers", "SELECT setval('numbers', 7305804402566194547)", "CREATE ROLE clerk", "ALTER ROLE clerk SET application_name = 'marker'",
		"CREATE TABLE computed (id int PRIMARY KEY, note text GENERATED ALWAYS AS ('value-' || id::text) STORED)", "INSERT INTO computed VALUES (1)",
		"CREATE UNLOGGED SEQUENCE unlogged", "DO $$ BEGIN FOR i IN 1..2100 LOOP EXECUTE 'CREATE ROLE many_' || i; END LOOP; END $$")
	r.requireEqual()
	r.changeOnReplica(map[string]string{"numbers": "sequence", "pg_db_role_setting": "marker", "computed": "value-1"}, false)
	r.requireFindings("sequence ledger.public.numbers", "role clerk", r.table("computed"))
}

// createAccounts creates objects that a healthy MySQL or MariaDB replica stores differently from its primary.
func (r *verifyRig) createAccounts() {
	r.run(r.db, "CREATE USER clerk IDENTIFIED BY 'one'", "CREATE USER author", "CREATE USER administrator", "CREATE USER gone", "CREATE ROLE reading",
		"GRANT ALL ON *.* TO administrator", "GRANT reading TO clerk", "GRANT SELECT ON ledger.* TO reading",
		"CREATE DEFINER = author PROCEDURE report() SELECT 1", "GRANT EXECUTE ON PROCEDURE report TO author, clerk",
		"CREATE TABLE booking (id int PRIMARY KEY, at timestamp NOT NULL, day date AS (DATE(at)) STORED, hour int AS (hour(at)) VIRTUAL)",
		"GRANT SELECT, UPDATE (at) ON booking TO clerk")
	r.inSession(r.db, "SET time_zone = '+08:00'", "INSERT INTO booking (id, at) VALUES (1, '2026-01-01 03:00'), (2, '2026-01-01 04:00')",
		"SET time_zone = DEFAULT")()
}

// findsDamagedAccounts takes a session of the replica that does not write to the binlog.
func (r *verifyRig) findsDamagedAccounts(unlogged *sql.DB, more ...string) {
	r.inSession(unlogged, setUnlogged, "ALTER USER clerk IDENTIFIED BY 'two'", "DROP USER gone", "REVOKE SELECT ON ledger.booking FROM clerk",
		"ALTER USER author ACCOUNT LOCK", "SET time_zone = '+00:00'", "DELETE FROM booking WHERE id = 1", "INSERT INTO booking (id, at) VALUES (1, '2025-12-31 19:00')")()
	r.requireFindings(append(more, "the password of clerk@%", "account gone@%", "the grant to clerk@% on table ledger.booking", "account author@%",
		r.table("booking"))...)
}

func TestVerifyFindsMariaDBSequencesAccountsAndGeneratedValues(t *testing.T) {
	slowVerifyTest(t)
	r := newVerifyRig(t, "mariadb", nil)
	r.createAccounts()
	r.run(r.db, "CREATE SEQUENCE behind", "CREATE SEQUENCE ahead", "CREATE SEQUENCE altered", "SELECT nextval(behind)",
		`CREATE TABLE versioned (id int PRIMARY KEY, s bigint unsigned AS ROW START, e bigint unsigned AS ROW END, PERIOD FOR SYSTEM_TIME (s, e))
			WITH SYSTEM VERSIONING`)
	// The binlog has no time zone for a transaction whose first statement needs none.
	r.inSession(r.db, "SET time_zone = '-08:00'", "BEGIN", "INSERT INTO versioned (id) VALUES (1)", "INSERT INTO booking (id, at) VALUES (3, '2026-01-01 23:00')",
		"COMMIT", "SET time_zone = DEFAULT")()
	r.rotateClientPassword("north-2")
	r.requireEqual()
	unlogged := r.superuser("north-2", false)
	r.run(unlogged, "ALTER SEQUENCE behind RESTART", "SELECT nextval(ahead)", "ALTER SEQUENCE altered INCREMENT BY 2")
	r.findsDamagedAccounts(unlogged, "sequence `ledger`.`behind`", "sequence `ledger`.`altered`", "the password of gone@%")
}

func TestMySQLVerificationFindsAccountsAndGeneratedValues(t *testing.T) {
	f := newMySQLs(t, "north-1", "north-2").form()
	admin := newSemisyncFamily(f, workload.MySQL).admin
	r, replica := &verifyRig{fleet: f.fleet, mariadb: true, db: admin("north-1")}, admin("north-2")
	defer r.db.Close()
	defer replica.Close()
	r.createAccounts()
	r.createIndexedTable("INVISIBLE")
	r.run(r.db, "SET DEFAULT ROLE reading TO clerk")
	r.rotateClientPassword("north-2")
	r.requireEqual()
	r.run(replica, "SET GLOBAL super_read_only = OFF")
	r.findsDamagedAccounts(replica)
}

// rotateClientPassword changes the credentials Secret of one cluster, and returns when its guard has applied it.
func (r *verifyRig) rotateClientPassword(name string) {
	const password = "rotated"
	must(r.t, os.WriteFile(filepath.Join(r.centers[name].dir, "secrets", "client-password"), []byte(password), 0o600))
	wait(r.t, time.Minute, name+" accepts the new password", func() bool {
		client := server.Open(server.Login{Address: r.centers[name].address, User: passwords["client-user"], Password: password, Logged: true})
		defer client.Close()
		return client.Exec(r.t.Context(), "DO 1") == nil
	})
}
