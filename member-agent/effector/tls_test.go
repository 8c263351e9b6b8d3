package effector_test

import (
	"cmp"
	"context"
	"crypto/x509"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/internal/dbtls"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/freeport"
)

// tlsFamily is a formed fleet of north-1 and its synchronous standby north-2.
type tlsFamily struct {
	*fleet
	// verifiedClient returns a client that requires a certificate for serviceHost from the given CAs.
	verifiedClient func(address, bundle string) *sql.DB
	// replicatesVerified reports whether the database's own replication connection is open and verifies its source.
	replicatesVerified func(name string) bool
	// refusedSource reports whether that connection has failed on the source's certificate.
	refusedSource func(name string) bool
	switchOver    func(from, to string)
}

func newPostgreSQLTLSFamily(f *fleet) tlsFamily {
	f.begin(nil)
	return tlsFamily{
		fleet: f,
		verifiedClient: func(address, bundle string) *sql.DB {
			config, err := pgx.ParseConfig((&url.URL{Scheme: "postgres", Host: address, Path: passwords["database"],
				User: url.UserPassword(passwords["client-user"], passwords["client-password"]), RawQuery: "sslmode=require"}).String())
			must(f.t, err)
			config.TLSConfig = dbtls.Trust{CA: bundle, ServerName: serviceHost}.ClientConfig("")
			return stdlib.OpenDB(*config)
		},
		replicatesVerified: func(name string) bool {
			connection, _ := f.asRoot(name, "postgres", "SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'")
			return strings.Contains(connection, "sslmode=verify-full")
		},
		refusedSource: func(name string) bool {
			return strings.Contains(f.guardLog(name), "certificate")
		},
		switchOver: func(from, to string) {
			closed := f.must(from, agentv1.Verb_VERB_CLOSE, f.decide(func() {}))
			f.must(to, agentv1.Verb_VERB_CATCH_UP, func(d *agentv1.Directive) { d.PositionBytes = closed.GetObservation().GetPositionBytes() })
			f.takeOver(from, to)
			f.waitState(from, "Streaming")
			f.grow(to, to, from)
		},
	}
}

func newSemisyncTLSFamily(f *mariadbs) tlsFamily {
	f.form()
	status := func(name string) map[string]string {
		c := f.root(name)
		defer c.Close()
		row, _ := c.Row(f.t.Context(), "SHOW REPLICA STATUS")
		renamed := map[string]string{}
		for column, value := range row {
			renamed[strings.NewReplacer("master", "source", "slave", "replica").Replace(strings.ToLower(column))] = value
		}
		return renamed
	}
	return tlsFamily{
		fleet: f.fleet, switchOver: f.switchOver,
		verifiedClient: func(address, bundle string) *sql.DB {
			config := mysql.NewConfig()
			config.Net, config.Addr, config.DBName, config.Logger = "tcp", address, passwords["database"], &mysql.NopLogger{}
			config.User, config.Passwd = passwords["client-user"], passwords["client-password"]
			config.TLS = dbtls.Trust{CA: bundle, ServerName: serviceHost}.ClientConfig("")
			connector, err := mysql.NewConnector(config)
			must(f.t, err)
			return sql.OpenDB(connector)
		},
		replicatesVerified: func(name string) bool {
			s := status(name)
			return s["replica_io_running"] == "Yes" && s["source_ssl_ca_file"] != ""
		},
		refusedSource: func(name string) bool { return status(name)["last_io_errno"] == "2026" }, // CR_SSL_CONNECTION_ERROR
	}
}

func TestPostgreSQLChangesOverToVerifiedPeers(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	testChangeover(t, newPostgreSQLTLSFamily(newFleet(t, "north-1", "north-2")))
}

func TestMariaDBChangesOverToVerifiedPeers(t *testing.T) {
	beyondCI(t)
	testChangeover(t, newSemisyncTLSFamily(newMariaDBs(t, "north-1", "north-2")))
}

func TestMySQLChangesOverToVerifiedPeers(t *testing.T) {
	testChangeover(t, newSemisyncTLSFamily(newMySQLs(t, "north-1", "north-2")))
}

// testChangeover takes a Dataset with self-signed certificates through the hub's steps.
func testChangeover(t *testing.T, f tlsFamily) {
	first, second := newDatasetCA(t), newDatasetCA(t)
	if f.ping("north-1", first) == nil || f.replicatesVerified("north-2") {
		t.Fatal("a Dataset that has not asked for certificates has one, or verifies its primary")
	}
	f.applyTLS("Serving", first, first)
	f.await("the primary presents its certificate", func() bool { return f.ping("north-1", first) == nil })
	stop := f.writeInOneSession("north-1", first)
	f.applyTLS(dbtls.PhaseVerifying, first, first)
	f.await("the standby verifies its primary", func() bool { return f.replicatesVerified("north-2") })

	t.Log("the CA is replaced")
	f.applyTLS(dbtls.PhaseVerifying, first, first, second)
	must(t, f.ping("north-1", first))
	f.applyTLS(dbtls.PhaseVerifying, second, first, second)
	f.applyTLS(dbtls.PhaseVerifying, second, second)
	f.await("the primary presents its new certificate", func() bool { return f.ping("north-1", second) == nil })
	written := stop()

	t.Log("a client verifies the same name after a switchover")
	f.switchOver("north-1", "north-2")
	client := f.verifiedClient(f.centers["north-2"].address, dbtls.Encode(second.Certificate))
	defer client.Close()
	var rows int
	f.await("the client reads", func() bool {
		return client.QueryRowContext(t.Context(), "SELECT count(*) FROM written").Scan(&rows) == nil
	})
	if rows != written {
		t.Errorf("the new primary has %d of %d rows", rows, written)
	}
	f.await("the former primary verifies the new one", func() bool { return f.replicatesVerified("north-1") })
	f.checkClonesVerify("north-1", second)
	f.checkImpostorIsRefused("north-2", "north-1", second)
}

// checkClonesVerify uses drills, which clone with the same code as a new replica.
func (f tlsFamily) checkClonesVerify(standby string, ca *dbtls.CA) {
	c := f.centers[standby]
	material, err := os.ReadFile(filepath.Join(c.dir, "credentials", dbtls.MaterialKey))
	must(f.t, errors.Join(err, os.WriteFile(filepath.Join(c.dir, "secrets", dbtls.MaterialKey), material, 0o600)))
	flags := func(volume string) []string {
		return append([]string{"--volume", filepath.Join(f.dir, volume), "--secrets", filepath.Join(c.dir, "secrets")}, f.guardFlags...)
	}
	clone := func(source, volume string) error {
		drill := exec.Command("unshare", append([]string{"--pid", "--fork", "--kill-child", "--mount-proc", guardBinary, "drill", "--source", source,
			"--result", filepath.Join(f.dir, "result"), "--timeout", "180s"}, flags(volume)...)...)
		if out, err := drill.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	must(f.t, clone(c.address, "drill"))
	served := f.verifiedClient(serveClone(f.t, cmp.Or(f.driver, "postgresql"), flags("drill")...), dbtls.Encode(ca.Certificate))
	defer served.Close()
	f.await("a client verifies the drill's database", func() bool { return served.PingContext(f.t.Context()) == nil })

	address := freeport.Addresses(f.t, 1)[0]
	impostor := f.startImpostor(address, c.address)
	if err := clone(address, "refused"); err == nil || impostor.connections.Load() == 0 || impostor.logins.Load() > 0 {
		f.t.Errorf("a clone of an impostor made %d connections and %d logins: %v", impostor.connections.Load(), impostor.logins.Load(), err)
	}
}

// checkImpostorIsRefused replaces the primary. The standby's database, guard and agent all connect to its address.
func (f tlsFamily) checkImpostorIsRefused(primary, standby string, ca *dbtls.CA) {
	f.powerOff(primary)
	impostor := f.startImpostor(f.centers[primary].address, f.centers[standby].address)
	f.await("the standby refuses the impostor", func() bool { return impostor.connections.Load() >= 5 && f.refusedSource(standby) })
	if logins := impostor.logins.Load(); logins > 0 {
		f.t.Errorf("the impostor has received %d logins", logins)
	}
	f.grantTLS("Serving", ca, ca)
	f.await("the standby logs in when the verification is off", func() bool { return impostor.logins.Load() > 0 })
}

func (f tlsFamily) await(what string, met func() bool) {
	f.t.Helper()
	var next time.Time
	wait(f.t, 2*time.Minute, what, func() bool {
		if time.Now().Before(next) {
			return false
		}
		next = time.Now().Add(tick)
		return met()
	})
}

func (f tlsFamily) ping(name string, ca *dbtls.CA) error {
	client := f.verifiedClient(f.centers[name].address, dbtls.Encode(ca.Certificate))
	defer client.Close()
	return client.PingContext(f.t.Context())
}

// writeInOneSession commits rows, each of which waits for the standby, until stop is called. The test fails if one fails.
func (f tlsFamily) writeInOneSession(name string, ca *dbtls.CA) (stop func() (rows int)) {
	client := f.verifiedClient(f.centers[name].address, dbtls.Encode(ca.Certificate))
	session, err := client.Conn(f.t.Context())
	must(f.t, err)
	_, err = session.ExecContext(f.t.Context(), "CREATE TABLE written (id int PRIMARY KEY)")
	must(f.t, err)
	var stopped atomic.Bool
	written := make(chan int, 1)
	go func() {
		rows, longest, pace := 0, time.Duration(0), time.NewTicker(20*time.Millisecond)
		defer func() { pace.Stop(); session.Close(); client.Close(); written <- rows }()
		for ; !stopped.Load(); <-pace.C {
			began := time.Now()
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
			_, err := session.ExecContext(ctx, fmt.Sprintf("INSERT INTO written VALUES (%d)", rows))
			if cancel(); err != nil {
				f.t.Errorf("a commit failed during the change of certificates: %v", err)
				return
			}
			rows, longest = rows+1, max(longest, time.Since(began))
		}
		f.t.Logf("the slowest of %d commits took %v", rows, longest)
	}()
	stop = sync.OnceValue(func() int { stopped.Store(true); return <-written })
	f.t.Cleanup(func() { stop() })
	return stop
}

// The rewind and the first clone verify their source, and an expired certificate stops neither a promotion nor replication.
func TestANewDatasetVerifiesItsPeersAndSurvivesAnExpiredCertificate(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f, ca, company := newFleet(t, "north-1", "north-2"), newDatasetCA(t), authority.New(t, "company")
	mounted := filepath.Join(f.dir, "mounted")
	f.centers["north-2"].flags = []string{"--tls", mounted}
	f.grantTLS(dbtls.PhaseInitializing, ca, ca)
	family := newPostgreSQLTLSFamily(f)
	family.await("the standby verifies its primary", func() bool { return family.replicatesVerified("north-2") })
	f.applyTLS(dbtls.PhaseVerifying, ca, ca)

	key, keyPEM, err := dbtls.NewKey()
	must(t, err)
	der, err := company.Sign(&x509.Certificate{DNSNames: []string{serviceHost},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(-time.Minute)}, key.Public())
	must(t, err)
	must(t, os.Mkdir(mounted, 0o700))
	must(t, os.WriteFile(filepath.Join(mounted, "tls.key"), keyPEM, 0o600))
	must(t, os.WriteFile(filepath.Join(mounted, "tls.crt"), []byte(dbtls.Encode(&x509.Certificate{Raw: der})), 0o600))
	f.checks("north-2", "PeerVerification", "expired")

	f.rootDoes("north-1", "ledger", "CREATE TABLE bulk (id int, filler text)", "GRANT INSERT ON bulk TO ledger")
	f.leaveUnacknowledgedTail("north-1", "north-2")
	f.powerOff("north-1")
	f.freeze("north-2", syscall.SIGCONT)
	f.failOver("north-2")
	must(t, family.ping("north-2", ca))
	f.comeBack("north-1")
	family.await("the former primary follows", func() bool { return family.replicatesVerified("north-1") })
	if kept, _ := filepath.Glob(f.volume("north-1", "tripod", "aside", "*", "fork.txt")); len(kept) == 0 {
		t.Error("the former primary was not rewound")
	}
}
