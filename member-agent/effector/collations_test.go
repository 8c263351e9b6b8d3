package effector_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// otherLibc returns an environment in which the C library reports another version, as it does
// in an image of another Debian release.
func otherLibc(t *testing.T, dir string) string {
	library := filepath.Join(dir, "otherlibc.so")
	gcc := exec.Command("gcc", "-shared", "-fPIC", "-xc", "-o", library, "-")
	gcc.Stdin = strings.NewReader(`const char *gnu_get_libc_version(void) { return "2.99"; }`)
	succeeds(t, gcc)
	return "LD_PRELOAD=" + library
}

// restartWith restarts a center's pod with another image, which env stands for.
func (f *fleet) restartWith(name string, env ...string) {
	f.t.Helper()
	f.off(name)
	f.centers[name].env = env
	f.comeBack(name)
}

// collationCheck waits until the running server is inspected, and the check Collation has the
// words in its problem, or has passed if there are none.
func (f *fleet) collationCheck(name, words string, advisory bool) {
	f.t.Helper()
	f.until(name, "Collation "+words, func(o *agentv1.DatasetObservation) bool {
		c := f.check(name, "Collation")
		return c != nil && f.check(name, "CollationPending") == nil && (o.GetState() == "Streaming" || o.GetState() == "Running") &&
			strings.Contains(c.GetProblem(), words) && (c.GetProblem() == "") == (words == "") && c.GetAdvisory() == advisory
	})
}

func TestCollationVersionsAreChecked(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	const (
		fails, warns = false, true
		// The name needs quoting in SQL, in a connection string and in a configuration file.
		shop, shopConnection = `"it's \ shop"`, `dbname='it\'s \\ shop'`
	)
	f := newFleet(t, "north-1", "north-2")
	// PostgreSQL records a version for every locale of the C library that is not named C.
	succeeds(t, exec.Command("cp", "-r", "/usr/lib/locale/C.utf8", filepath.Join(f.dir, "en_US.utf8")))
	locales, newerLibc := "LOCPATH="+f.dir, otherLibc(t, f.dir)
	for _, c := range f.centers {
		c.env = []string{locales}
	}
	f.begin(nil)
	f.collationCheck("north-2", "", fails)
	f.rootDoes("north-1", "postgres", "CREATE DATABASE "+shop+" TEMPLATE template0 LOCALE 'en_US.utf8'", "REVOKE CONNECT ON DATABASE "+shop+" FROM PUBLIC")
	f.rootDoes("north-1", shopConnection, "CREATE TABLE customer (name text)")
	f.rootSees("north-2", "SELECT count(*) FROM pg_database WHERE datname LIKE '%shop'", "1")

	t.Log("Another library is a warning while no index depends on it, and fails the check once one does.")
	f.restartWith("north-2", locales, newerLibc)
	f.collationCheck("north-2", "has version 2.99, but the catalog records", warns)
	f.rootDoes("north-1", shopConnection, "CREATE INDEX ON customer ((name > 'm'))")
	f.collationCheck("north-2", "its indexes would be corrupt", fails)
	f.collationCheck("north-1", "", fails)

	t.Log("The operator may accept the difference.")
	f.commit(func() { f.parameters = map[string]string{"acceptCollationMismatch": "true"} })
	f.collationCheck("north-2", "allows promoting", warns)
	f.commit(func() { f.parameters = nil })
	f.collationCheck("north-2", "its indexes would be corrupt", fails)

	t.Log("A replica with the primary's library remains a promotion target, also when the primary is lost.")
	f.restartWith("north-1", locales, newerLibc)
	f.collationCheck("north-1", "Indexes may miss rows", fails)
	f.collationCheck("north-2", "The primary has the same mismatch", warns)
	f.off("north-1")
	f.rootSees("north-2", "SELECT count(*) FROM tripod.collation_mismatches", "1")
	f.comeBack("north-1")
	f.collationCheck("north-2", "The primary has the same mismatch", warns)

	t.Log("The documented fix clears the check.")
	f.waitState("north-1", "Running")
	f.rootDoes("north-1", shopConnection, "REINDEX DATABASE "+shop, "ALTER DATABASE "+shop+" REFRESH COLLATION VERSION")
	f.collationCheck("north-1", "", fails)
	f.collationCheck("north-2", "", fails)

	t.Log("A named collation counts only where it is used.")
	f.rootDoes("north-1", "ledger", "CREATE COLLATION unused (provider = icu, locale = 'fr', version = '1.0')",
		"CREATE COLLATION german (provider = icu, locale = 'de', version = '1.0')", "CREATE TABLE city (name text COLLATE german PRIMARY KEY)")
	f.rootSees("north-2", "SELECT pg_last_wal_replay_lsn() >= '"+f.rootDoes("north-1", "postgres", "SELECT pg_current_wal_flush_lsn()")+"'", "t")
	f.restartWith("north-2", locales, newerLibc)
	f.collationCheck("north-2", `collation "german" of database "ledger"`, fails)
	f.rootDoes("north-1", "ledger", "DROP TABLE city")
	f.collationCheck("north-2", "", fails)

	t.Log("An image without a database's locale cannot serve that database.")
	f.restartWith("north-2")
	f.collationCheck("north-2", "is not installed. If this replica were promoted", fails)
}
