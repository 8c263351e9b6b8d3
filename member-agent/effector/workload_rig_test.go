package effector_test

import (
	"context"
	"crypto/tls"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/workload"
)

const asynchronousReplica = "south-1"

// databaseFamily is a formed fleet, and what differs between PostgreSQL and MariaDB.
type databaseFamily struct {
	fleet   *fleet
	dialect *workload.Dialect
	// client and admin return a connection pool, which the caller closes.
	client, admin func(name string) *sql.DB
	// serverName is the name of the database's main process.
	serverName string
	// pauseApply makes a standby acknowledge transactions without applying them, until it restarts.
	pauseApply string
	// sessionSettings are set in every new session of client and admin.
	sessionSettings map[string]string
	// programs is the directory above bin of a MariaDB or MySQL.
	programs string
}

func newPostgreSQLFamily(t *testing.T) databaseFamily {
	f := newFleet(t, "north-1", "north-2", asynchronousReplica)
	if *workloadDBA {
		f.commit(func() { f.parameters = administeredPostgreSQLParameters })
	}
	f.form()
	f.superuser("north-1", "CREATE ROLE inspector LOGIN SUPERUSER PASSWORD 'inspector'; ALTER ROLE ledger CREATEROLE")
	session := map[string]string{}
	open := func(name string, user *url.Userinfo) *sql.DB {
		address := url.URL{Scheme: "postgres", User: user, Host: f.centers[name].address, Path: passwords["database"],
			RawQuery: "sslmode=require&default_query_exec_mode=simple_protocol"}
		for setting, value := range session {
			address.RawQuery += "&" + setting + "=" + url.PathEscape(value)
		}
		db, err := sql.Open("pgx", address.String())
		must(t, err)
		return db
	}
	return databaseFamily{
		fleet: f, dialect: workload.PostgreSQL, serverName: "postgres", pauseApply: "SELECT pg_wal_replay_pause()", sessionSettings: session,
		client: func(name string) *sql.DB {
			return open(name, url.UserPassword(passwords["client-user"], passwords["client-password"]))
		},
		admin: func(name string) *sql.DB { return open(name, url.UserPassword("inspector", "inspector")) },
	}
}

func newMariaDBFamily(t *testing.T) databaseFamily {
	return newSemisyncFamily(formedMariaDBs(t, asynchronousReplica), workload.MariaDB)
}

func newSemisyncFamily(f *mariadbs, dialect *workload.Dialect) databaseFamily {
	t := f.t
	must(t, f.root("north-1").All(t.Context(), "GRANT CREATE USER ON *.* TO ledger", "GRANT SELECT ON ledger.* TO ledger WITH GRANT OPTION"))
	session := map[string]string{}
	open := func(configure func(*mysql.Config)) *sql.DB {
		cfg := mysql.NewConfig()
		cfg.DBName, cfg.Logger, cfg.Params = passwords["database"], &mysql.NopLogger{}, session
		configure(cfg)
		connector, err := mysql.NewConnector(cfg)
		must(t, err)
		return sql.OpenDB(connector)
	}
	return databaseFamily{
		fleet: f.fleet, dialect: dialect, serverName: f.driver + "d", pauseApply: "FLUSH TABLES WITH READ LOCK", sessionSettings: session, programs: f.programs,
		client: func(name string) *sql.DB {
			return open(func(cfg *mysql.Config) {
				cfg.Net, cfg.Addr, cfg.TLS = "tcp", f.centers[name].address, &tls.Config{InsecureSkipVerify: true}
				cfg.User, cfg.Passwd = passwords["client-user"], passwords["client-password"]
			})
		},
		admin: func(name string) *sql.DB {
			return open(func(cfg *mysql.Config) {
				cfg.Net, cfg.Addr, cfg.User = "unix", f.volume(name, "run", f.driver+".sock"), "root"
			})
		},
	}
}

// workloadRig runs a workload on a primary, a synchronous standby and an asynchronous replica.
type workloadRig struct {
	*fleet
	family           databaseFamily
	load             *workload.Workload
	random           *rand.Rand
	primary, standby string
	// hasMemoryTables is true if a standby that restarts loses rows. It is re-cloned when one of them changes, which
	// can be in a later round. If a waiting commit blocks that clone, the guard restarts the primary.
	hasMemoryTables bool

	// run is the load of the current round.
	run *workload.Run
	// mayDiverge is true after a failover from a primary whose clients can end a commit's wait,
	// or that cannot always be rewound, as MariaDB and MySQL.
	// A server that is ahead of the new primary then needs an approval.
	mayDiverge bool
	// dba is nil unless the flag -workload.dba is set.
	dba *dba
}

// newWorkloadRig writes to non-transactional tables for even seeds.
func newWorkloadRig(t *testing.T, family databaseFamily, seed uint64) *workloadRig {
	nonTransactional := seed%2 == 0
	r := &workloadRig{fleet: family.fleet, family: family, primary: "north-1", standby: "north-2", random: rand.New(rand.NewPCG(seed, 0)),
		hasMemoryTables: nonTransactional && family.fleet.driver == server.Name,
		load:            workload.New(workload.Config{Dialect: family.dialect, Seed: seed, Clients: 3, NonTransactional: nonTransactional, ComplexTransactions: *workloadDBA})}
	db := family.client(r.primary)
	defer db.Close()
	must(t, r.load.CreateSchema(t.Context(), db))
	if *workloadDBA {
		r.dba = newDBA(r)
	}
	return r
}

// round injects one fault under load, waits for the recovery, and compares all servers.
// The DBA's activities begin before the fault, and end before the recovery.
func (r *workloadRig) round(fault string, activities ...string) {
	inject, known := workloadFaultsByName[fault]
	if !known {
		inject, known = overlappingFaultsByName[fault]
	}
	if !known {
		r.t.Fatalf("there is no fault %q", fault)
	}
	if r.dba != nil {
		r.dba.renewPreparedTransactions()
	}
	started, db := time.Now(), r.family.client(r.primary)
	defer func() { db.Close() }()
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	defer func() { // on a failure, too
		if cancel(); r.run != nil {
			_ = r.run.Wait()
		}
	}()
	r.startLoad(ctx, db)
	if r.hasMemoryTables && r.run.Ended() && r.observed(r.standby).GetCopy() != "Whole" {
		r.t.Logf("the clients were disconnected during a clone of %s, so the round begins again", r.standby)
		r.settle(db)
		db = r.family.client(r.primary)
		r.startLoad(ctx, db)
	}
	if r.dba != nil {
		r.dba.begin(activities)
	}
	r.t.Logf("%s: injecting the fault; the primary is %s", fault, r.primary)
	r.mayDiverge = false
	inject(r)
	if r.dba != nil {
		r.dba.end()
	}
	r.settle(db)
	if r.dba != nil {
		r.dba.awaitProtection()
	}
	r.t.Logf("%s: %d operations were acknowledged, and all servers agree after %v", fault, r.run.Acknowledged(), time.Since(started).Round(time.Second))
}

// startLoad returns when the clients have written for a while, or when none is left.
func (r *workloadRig) startLoad(ctx context.Context, db *sql.DB) {
	r.eventually(r.primary+" accepts clients", func() bool {
		r.run, _ = r.load.Start(ctx, db)
		return r.run != nil
	})
	r.writeMore(r.load.Cycle()/2 + r.random.IntN(r.load.Cycle()))
}

// settle ends the load, closes its connections, and compares all servers once they replicate.
func (r *workloadRig) settle(db *sql.DB) {
	r.run.Stop()
	r.eventually("the clients' last operations end", r.run.Ended)
	must(r.t, r.run.Wait())
	must(r.t, db.Close()) // MariaDB releases a prepared transaction when its session ends
	r.awaitReplication()
	r.compare()
	r.awaitReplication() // a restarted primary's replicas may have been re-cloned since
}

// writeMore returns when n more operations were acknowledged, or when no client is left.
func (r *workloadRig) writeMore(n int) {
	target := r.run.Acknowledged() + n
	r.eventually("the clients make progress", func() bool { return r.run.Acknowledged() >= target || r.run.Ended() })
}

// awaitReplication returns when both replicas stream, neither has a crash check outstanding, and the primary waits for the standby.
func (r *workloadRig) awaitReplication() {
	for _, name := range []string{r.standby, asynchronousReplica} {
		renewed := false // The advice stays in the status until a clone has succeeded.
		r.eventually(name+" streams from "+r.primary, func() bool {
			o := r.observed(name)
			obstacle := o.GetWaits()
			r.requireFlushedCommits(r.primary)
			if o.GetState() == "Diverged" && r.mayDiverge {
				r.t.Logf("approving the re-clone of %s: %s", name, o.GetMessage())
				obstacle = r.direct(name, agentv1.Verb_VERB_DISCARD, *workloadTimeout, nil).GetMessage()
			}
			if r.dba != nil && !renewed && strings.Contains(obstacle, completeXAAdvice) {
				r.t.Logf("completing the prepared transactions, as %s asks: %s", name, obstacle)
				r.verifyPrimary()
				if name == r.standby { // An operator lets the primary commit alone until the standby has caught up.
					r.setSyncSet(r.primary)
				}
				r.dba.renewPreparedTransactions()
				renewed = true
			}
			return o.GetState() == "Streaming" && o.GetEpoch() == r.epoch && slices.Contains(r.observed(r.primary).GetStreaming(), name) &&
				crashRecoveryCheck(o).GetProblem() == ""
		})
	}
	r.setSyncSet(r.primary, r.standby)
}

// completeXAAdvice is in the status of a MariaDB replica whose dump cannot include a prepared transaction.
const completeXAAdvice = "Run XA COMMIT or XA ROLLBACK"

func (r *workloadRig) setSyncSet(set ...string) {
	r.order(r.primary, agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) { d.Role.SyncSet = set })
	r.commit(func() { r.syncSet = set })
}

// requireFlushedCommits fails the test if a guard has found that InnoDB lacks commits. The module keeps the DBA from causing that.
func (r *workloadRig) requireFlushedCommits(name string) {
	if finding, err := os.ReadFile(r.volume(name, "data", unflushedFile)); err == nil {
		r.t.Fatalf("%s should have flushed every commit, but reports %s", name, finding)
	}
}

// compare checks the primary against the acknowledged operations, and waits until each replica
// has the primary's contents. A replica that has skipped a transaction never does.
func (r *workloadRig) compare() {
	primary := r.verifyPrimary()
	for _, name := range []string{r.standby, asynchronousReplica} {
		r.poll(name+" has the contents of "+r.primary, func() error {
			replica, err := r.read(name)
			if err != nil || len(workload.Diff(primary, replica)) == 0 {
				return err
			}
			if current, err := r.read(r.primary); err == nil { // an event may have run since
				primary = current
			}
			return fmt.Errorf("the replica differs: %s", strings.Join(workload.Diff(primary, replica), "; "))
		})
	}
}

// verifyPrimary also tells the clients the outcome of their interrupted operations.
func (r *workloadRig) verifyPrimary() (primary *workload.Contents) {
	r.poll("the primary can be read", func() (err error) { primary, err = r.read(r.primary); return err })
	verify := r.load.Verify
	if r.dba != nil {
		verify = r.dba.verify
	}
	must(r.t, verify(primary))
	return primary
}

func (r *workloadRig) read(name string) (*workload.Contents, error) {
	db := r.family.admin(name)
	defer db.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), *workloadTimeout)
	defer cancel()
	return workload.Read(ctx, r.family.dialect, db)
}

// order repeats a directive until it is done, as the hub does. With a DBA, it gives up the promotion of a replica that needs a clone.
func (r *workloadRig) order(name string, verb agentv1.Verb, change func(*agentv1.Directive)) (result *agentv1.DirectiveResult) {
	r.poll(verb.String()+" in "+name, func() error {
		if result = r.direct(name, verb, 30*time.Second, change); result.GetOutcome() != agentv1.Outcome_OUTCOME_DONE {
			if r.dba != nil && verb == agentv1.Verb_VERB_PROMOTE {
				// The file names what a crash recovery has logged. It is empty for an errant transaction, which the guard repairs.
				if recovered, _ := os.ReadFile(r.volume(name, "data", "tripod.untrusted")); len(recovered) > 0 {
					return nil
				}
				r.dba.approveLossIfAsked(name, result.GetMessage())
			}
			return fmt.Errorf("%v: %s", result.GetOutcome(), result.GetMessage())
		}
		return nil
	})
	return result
}

func (r *workloadRig) eventually(what string, met func() bool) {
	r.t.Helper()
	r.poll(what, func() error {
		if !met() {
			return context.DeadlineExceeded
		}
		return nil
	})
}

// poll repeats try until it succeeds. At the timeout it fails with the state of every server.
func (r *workloadRig) poll(what string, try func() error) {
	r.t.Helper()
	deadline := time.Now().Add(*workloadTimeout)
	every := time.NewTicker(50 * time.Millisecond)
	defer every.Stop()
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			for name := range r.centers {
				o := r.observed(name)
				r.t.Logf("%s is %s at %s, and streams to %v: %s %s", name, o.GetState(), o.GetPosition(), o.GetStreaming(), o.GetMessage(), o.GetWaits())
				r.logSessions(name)
				for _, check := range o.GetChecks() {
					if check.GetProblem() != "" {
						r.t.Logf("%s fails the check %s: %s", name, check.GetName(), check.GetProblem())
					}
				}
			}
			r.t.Fatalf("not within %v: %s: %v", *workloadTimeout, what, err)
		}
		<-every.C
	}
}

// logSessions shows what a MariaDB or MySQL is waiting for.
func (r *workloadRig) logSessions(name string) {
	if r.family.dialect == workload.PostgreSQL {
		return
	}
	root := server.Open(server.Login{Address: r.volume(name, "run", r.driver+".sock"), Local: true, User: "root"})
	defer root.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), 5*time.Second)
	defer cancel()
	for _, query := range []string{"SHOW PROCESSLIST", "SHOW REPLICA STATUS"} {
		rows, err := root.Rows(ctx, query)
		r.t.Logf("%s in %s: %v %v", query, name, rows, err)
	}
}

// serverProcess returns the PID of the database's main process, or 0.
func (r *workloadRig) serverProcess(name string) int { return r.process(name, r.family.serverName) }
