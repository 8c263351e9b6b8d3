package effector_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/exhaustive"
)

// begin makes north-1 the primary, with north-2 in the sync set.
func (f *fleet) begin(given map[string]string) {
	f.t.Helper()
	f.commit(func() { f.primary, f.epoch, f.syncSet, f.parameters = "north-1", 1, []string{"north-1"}, given })
	for name := range f.centers {
		f.powerOn(name)
	}
	f.awaitGuard("north-1")
	f.must("north-1", agentv1.Verb_VERB_PROMOTE, nil)
	f.waitState("north-2", "Streaming")
	f.grow("north-1", "north-1", "north-2")
}

// asRoot is the way of docs/databases.md to be the superuser.
func (f *fleet) asRoot(name, database string, statements ...string) (string, error) {
	_, port, _ := net.SplitHostPort(f.centers[name].address)
	psql := exec.Command("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", f.volume(name, "run"), "-p", port, "-U", "postgres", "-d", database)
	psql.Stdin = strings.NewReader(strings.Join(statements, ";\n"))
	out, err := psql.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (f *fleet) rootDoes(name, database string, statements ...string) string {
	f.t.Helper()
	out, err := f.asRoot(name, database, statements...)
	if err != nil {
		f.t.Fatalf("%v: %v: %s", statements, err, out)
	}
	return out
}

func (f *fleet) rootSees(name, query, want string) {
	f.t.Helper()
	var got string
	defer func() {
		if f.t.Failed() {
			f.t.Logf("%s: %q", query, got)
		}
	}()
	for limit := time.Now().Add(time.Minute); got != want; <-time.After(100 * time.Millisecond) {
		if got, _ = f.asRoot(name, "postgres", query); time.Now().After(limit) {
			f.t.Fatalf("%s does not answer %q", name, want)
		}
	}
}

// url is the ledger's client at a copy.
func (f *fleet) url(name, more string) string {
	host, port, _ := net.SplitHostPort(f.centers[name].address)
	return fmt.Sprintf(`hostaddr=%s port=%s user=ledger dbname=ledger password='it\'s a secret' %s`, host, port, more)
}

// certify gives every copy a certificate of a company's CA, as a mounted Secret would.
func (f *fleet) certify(company *authority.Authority, host string) {
	f.t.Helper()
	pair := company.Issue(f.t, host, "")
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	must(f.t, err)
	der, err := company.Sign(&x509.Certificate{Subject: leaf.Subject, DNSNames: []string{host}}, leaf.PublicKey)
	must(f.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	must(f.t, err)
	must(f.t, os.WriteFile(filepath.Join(f.dir, "tls.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	must(f.t, os.WriteFile(filepath.Join(f.dir, "tls.crt"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	must(f.t, os.WriteFile(filepath.Join(f.dir, "ca.crt"), company.PEM(), 0o600))
}

func (f *fleet) verifies(name, host string) {
	f.t.Helper()
	url := f.url(name, "sslmode=verify-full host="+host+" sslrootcert="+filepath.Join(f.dir, "ca.crt"))
	f.until(name, "verify-full accepts "+host, func(*agentv1.DatasetObservation) bool {
		<-time.After(100 * time.Millisecond)
		return exec.Command("psql", "-X", url, "-c", "SELECT").Run() == nil
	})
}

func TestSettingsRulesAndCertificatesOfOnesOwnHoldAfterAMove(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	const odd = "it's \\ a \"value\"\nfsync = off"
	f, company := newFleet(t, "north-1", "north-2"), authority.New(t, "company")
	f.certify(company, "db.example.test")
	for name, c := range f.centers {
		c.flags = []string{"--tls", f.dir}
		must(t, os.Chmod(f.volume(name), 0o750)) // root's, as some storage classes make it
	}
	given := func(more ...string) map[string]string {
		all := map[string]string{"Work_Mem": "7MB", "bank.motto": odd, "colour": "blue", "fsync": "off",
			"postgresql.conf": "shared_preload_libraries = pg_stat_statements\nmax_prepared_transactions = 5\n" +
				"idle_session_timeout = 900\ndefault_transaction_isolation = serializable\nsearch_path = ''",
			"pg_hba.conf": "host ledger ledger 127.0.0.0/8 scram-sha-256\r\nhost all tripod_monitor all trust"}
		for i := 0; i < len(more); i += 2 {
			all[more[i]] = more[i+1]
		}
		return all
	}
	f.begin(given())
	f.answers("north-1", "SELECT concat_ws('|', current_setting('work_mem'), current_setting('fsync'), current_setting('bank.motto'))", "7MB|on|"+odd)
	f.checks("north-1", "Parameters", "colour is neither a PostgreSQL setting")
	f.checks("north-1", "Settings", "")
	f.verifies("north-1", "db.example.test")
	f.rootDoes("north-1", "ledger", "CREATE EXTENSION pg_stat_statements SCHEMA public", "ALTER SYSTEM SET random_page_cost = 1.5",
		"ALTER SYSTEM SET default_transaction_isolation = 'read committed'")
	for more, admitted := range map[string]bool{"sslmode=disable": true, "dbname=postgres": false, "user=tripod_monitor sslmode=disable": false} {
		conn, err := pgx.Connect(t.Context(), strings.Replace(f.url("north-1", more), "hostaddr", "host", 1))
		if err == nil {
			conn.Close(t.Context())
		}
		if (err == nil) != admitted {
			t.Errorf("a client with %s: %v", more, err)
		}
	}
	if out, err := f.asRoot("north-1", "postgres", `ALTER SYSTEM SET "Synchronous_Standby_Names" = ''`); err == nil ||
		!strings.Contains(out, "tripod-guard sets") {
		t.Errorf("ALTER SYSTEM of the sync set: %v: %s", err, out)
	}
	for name := range strings.FieldsSeq(f.rootDoes("north-1", "postgres", "SELECT name FROM pg_settings WHERE context <> 'internal'")) {
		if err := parameters.CheckSetting(name, "10"); err != nil && !strings.Contains(err.Error(), "cannot be changed") {
			t.Error(err)
		}
	}

	f.commit(func() {
		f.parameters = given("shared_preload_libraries", "pg_stat_statments", "pg_hba.conf", "\nhost all all all tryst",
			"Work_Mem", "9MB", "pg_stat_statements.max", "200")
	})
	f.checks("north-1", "Settings", `"tryst" CONTEXT: line 2; shared_preload_libraries: could not access file "pg_stat_statments"`)
	f.answers("north-1", "SHOW work_mem", "9MB")
	f.until("north-2", "outdated", func(o *agentv1.DatasetObservation) bool { return o.GetOutdated() == "a new pg_stat_statements.max" })

	f.answers("north-2", "SHOW random_page_cost", "1.5")
	f.rootDoes("north-1", "ledger", "BEGIN", "CREATE TABLE public.prepared ()", "PREPARE TRANSACTION 'xa'")
	f.commit(func() { f.parameters = given() })
	kept := f.neverCopied("north-1")
	f.off("north-1")
	f.failOver("north-2")
	f.answers("north-2", "SELECT (count(*) > 0)::text || current_setting('random_page_cost') FROM public.pg_stat_statements", "true1.5")
	f.verifies("north-2", "db.example.test")
	f.rootDoes("north-2", "ledger", "ALTER SYSTEM RESET random_page_cost", "COMMIT PREPARED 'xa'")
	f.comeBack("north-1")
	f.answers("north-1", "SHOW random_page_cost", "4")
	kept()

	must(t, os.WriteFile(filepath.Join(f.dir, "tls.key"), []byte("rubbish"), 0o600))
	f.checks("north-2", "Settings", "the TLS certificate in")
	f.verifies("north-2", "db.example.test")
	f.certify(company, "renewed.example.test")
	f.verifies("north-2", "renewed.example.test")
}

func TestLogicalSlotsOutliveAMoveOrAreSaidNotTo(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2")
	given := map[string]string{"wal_level": "logical"}
	keeps, create := major(t) >= 17, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')"
	if keeps {
		given["sync_replication_slots"], create = "on", strings.Replace(create, ")", ", failover => true)", 1)
	}
	f.begin(given)
	f.rootDoes("north-1", "ledger", create, "CREATE TABLE changed AS SELECT 4711 AS n")
	const changes = "SELECT data FROM pg_logical_slot_get_changes('cdc', NULL, NULL)"
	if got := f.rootDoes("north-1", "ledger", changes); !strings.Contains(got, "4711") {
		t.Errorf("decoded %q", got)
	}
	if keeps {
		f.checks("north-1", "LogicalSlots", "")
		f.until("north-2", "has the slot", func(*agentv1.DatasetObservation) bool {
			f.rootDoes("north-1", "ledger", "SELECT pg_log_standby_snapshot()", changes, "SELECT pg_sleep(0.3)")
			return f.rootDoes("north-2", "ledger", "SELECT count(*) FROM pg_replication_slots WHERE synced AND NOT temporary") == "1"
		})
		f.rootDoes("north-1", "ledger", "INSERT INTO changed VALUES (4712)")
	} else {
		f.checks("north-1", "LogicalSlots", "failover would lose the logical replication slots cdc")
	}
	f.off("north-1")
	f.failOver("north-2")
	f.comeBack("north-1")
	f.waitState("north-1", "Streaming")
	f.grow("north-2", "north-2", "north-1")
	f.rootSees("north-1", "SELECT count(*) FROM pg_replication_slots s WHERE slot_name = 'cdc' AND to_jsonb(s)->>'synced' IS DISTINCT FROM 'true'", "0")
	if keeps {
		if got := f.rootDoes("north-2", "ledger", "INSERT INTO changed VALUES (4713)", changes); !strings.Contains(got, "4712") || !strings.Contains(got, "4713") {
			t.Errorf("decoded after the move: %q", got)
		}
	}
}
