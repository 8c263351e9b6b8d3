package scenario

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
)

// size is what a database holds and bears; megabytes but for the clients.
type size struct{ takenOver, copied, clients, logPerSecond int }

// small is the size of the ledger.
var small, chosen = size{takenOver: 8, copied: 8, clients: 8}, size{}

func init() {
	flag.IntVar(&chosen.takenOver, "taken-over", 0, "megabytes of the database that S65 takes over; with 0 only the small one is played")
	flag.IntVar(&chosen.copied, "copied", 64, "megabytes of that database in each copy")
	flag.IntVar(&chosen.clients, "clients", 100, "clients of its poolers")
	flag.IntVar(&chosen.logPerSecond, "log", 2, "megabytes of log that it writes a second")
}

const poolers = `
apiVersion: v1
kind: ConfigMap
metadata: {name: pooler, namespace: NAMESPACE}
data:
  users: '"shop" "shop"'
  pgbouncer.ini: |
    [databases]
    shop = host=postgres-copy.NAMESPACE.svc.cluster.local
    [pgbouncer]
    pool_mode = transaction
    default_pool_size = 30
    max_client_conn = 10000
    server_login_retry = 1
    listen_addr = *
    listen_backlog = 4096
    auth_type = md5
    auth_file = /etc/pooler/users
    log_connections = 0
    log_disconnections = 0
---
apiVersion: v1
kind: Service
metadata: {name: pooler, namespace: NAMESPACE}
spec: {type: NodePort, selector: {app: pooler}, ports: [{port: 6432, nodePort: POOLER}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pooler, namespace: NAMESPACE}
spec:
  selector: {matchLabels: {app: pooler}}
  template:
    metadata: {labels: {app: pooler}}
    spec:
      containers:
      - name: pooler
        image: tripod.dev/postgresql:15
        command: [bash, -c, "ulimit -n hard; exec pgbouncer /etc/pooler/pgbouncer.ini"]
        volumeMounts: [{name: settings, mountPath: /etc/pooler}]
      volumes: [{name: settings, configMap: {name: pooler}}]
---
apiVersion: tripod.dev/v1alpha1
kind: Placement
metadata: {name: pooler, namespace: NAMESPACE}
spec:
  resources: [{apiVersion: v1, kind: ConfigMap, name: pooler}, {apiVersion: v1, kind: Service, name: pooler}, {apiVersion: apps/v1, kind: Deployment, name: pooler}]
  clusters: {regions: [north]}
`

// S65: a database's life at the ledger's size and at the chosen one, a JSON line for each figure.
func TestS65AtASize(t *testing.T) {
	f := fleet(t)
	var beside, at []report.Row
	t.Run("small", func(t *testing.T) { beside = f.openShop(t, "small", 30450).lives(t, small) })
	if chosen.takenOver == 0 || t.Failed() {
		return
	}
	t.Run("chosen", func(t *testing.T) {
		f.configureHub(t, "drillTimeout: 2h\n")
		at = f.openShop(t, "large", 30460).lives(t, chosen)
	})
	for i, row := range at[:min(len(at), len(beside))] { // -run may have left the small size out
		if row.Peer, row.Theirs = "the ledger's size", beside[i].Ours; strings.HasSuffix(row.Bench, "/log") {
			row.Peer, row.Theirs = "asked for", float64(chosen.logPerSecond)
		}
		noError(t, row.Print(os.Stdout))
	}
}

func (s *shop) lives(t *testing.T, z size) (figures []report.Row) {
	note := func(name string, value float64, unit string, better report.Better) {
		s.tell(fmt.Sprintf("%+v: %s: %.2f %s", z, name, value, unit))
		figures = append(figures, report.Row{Bench: "size/" + name, Ours: value, Unit: unit, Better: better})
	}
	took := func(name string, d time.Duration) { note(name, d.Seconds(), "s", report.Lower) }
	app := s.namespace + "/postgres"
	ready := func() { s.kubectl(t, "hub", "wait tapp/postgres --for condition=Ready --timeout 2h") }
	s.fill(t, z)
	o := s.order(t, 0, 1)
	must(t)(s.Tripodctl(t.Context(), s.protection("--yes")...))
	began := time.Now()
	s.allWrite(t, o)
	took("takeover/pause", o.pause())
	s.sql(t, "DROP TABLE ballast")
	for _, standby := range []string{"1", "2"} {
		s.kubectl(t, "hub", "wait dset/postgres --for jsonpath={.status.members["+standby+"].state}=Streaming --timeout 2h")
	}
	took("copy/duration", time.Since(began))
	s.holds(t, o)

	s.apply(t, "hub", poolers)
	s.kubectl(t, "hub", "wait placement/pooler --for condition=Healthy --timeout 3m")
	ready()
	s.followName(t)
	o = s.order(t, 1<<32, z.clients)
	s.writeLog(t, z.logPerSecond)
	logRate := s.meterLog(t)
	began = time.Now()
	says(t, must(t)(s.Tripodctl(t.Context(), "drill", app)), "Completed")
	took("drill/duration", time.Since(began))
	note("drill/log", logRate(), "MB/s", report.Higher)
	took("drill/pause", o.pause())

	ready()
	noError(t, s.outlive(t.Context(), loadBeforeAMove))
	note("switchover/log", logRate(), "MB/s", report.Higher)
	o.pause()
	says(t, must(t)(s.Tripodctl(t.Context(), "switchover", app)), "Completed")
	s.allWrite(t, o)
	took("switchover/pause", o.pause())

	ready()
	noError(t, s.AwaitNoLossBeside(t.Context(), "north-2"))
	logRate()
	noError(t, s.outlive(t.Context(), loadBeforeAMove))
	note("failover/log", logRate(), "MB/s", report.Higher)
	o.pause()
	s.inject(t, fault.Fault{Kind: fault.PowerOff, Center: "north-2"})
	began = time.Now()
	s.allWrite(t, o)
	took("failover/pause", o.pause())
	took("failover/every-client", time.Since(began))
	s.holds(t, o)
	noError(t, s.Repair(t.Context()))
	noError(t, s.AwaitClusters(t.Context()))
	return figures
}

// loadBeforeAMove is the time over which the rate of log before a move is measured.
const loadBeforeAMove = 10 * time.Second

// meterLog returns a function that tells the megabytes of log a second since its last call.
func (s *shop) meterLog(t *testing.T) func() float64 {
	read := func() (float64, time.Time) {
		megabytes, err := strconv.ParseFloat(s.sql(t, "SELECT (pg_current_wal_lsn() - '0/0') / 1e6"), 64)
		noError(t, err)
		return megabytes, time.Now()
	}
	written, at := read()
	return func() float64 {
		before, since := written, at
		written, at = read()
		return (written - before) / at.Sub(since).Seconds()
	}
}

// A writer of log replaces hotRows rows of hotDigests MD5 digests each: a megabyte. It comes back to
// them after hotTurns seconds, when the standbys' feedback has let go of their former versions.
// Sooner, the table would grow nearly as fast as the log.
const hotRows, hotDigests, hotTurns = 260, 120, 8

// fill makes rows of a kilobyte. What is only taken over is unlogged, and so is in no copy. A hot
// row has room for its next version in its page: writers that extend one table wait for each other.
func (s *shop) fill(t *testing.T, z size) {
	const rows = "AS SELECT id, 0 AS n, repeat(md5(id::text), 30) AS filler FROM generate_series(1, %d * 1024) id;"
	s.sql(t, fmt.Sprintf("CREATE TABLE cold "+rows+"CREATE UNLOGGED TABLE ballast "+rows, z.copied, max(0, z.takenOver-z.copied)))
	s.sql(t, "VACUUM cold") // as old data has been; else the first readers would write all of it again
	s.sql(t, fmt.Sprintf(`CREATE TABLE hot (id int PRIMARY KEY, n int, filler text) WITH (fillfactor = 50, toast_tuple_target = 8160);
		INSERT INTO hot SELECT id, 0, repeat(md5(id::text), %d) FROM generate_series(1, %d) id; ANALYZE hot`, hotDigests, z.logPerSecond*hotTurns*hotRows))
}

// followName sends clients to the pooler that the remote center's hub member names.
func (s *shop) followName(t *testing.T) {
	server := net.JoinHostPort(s.address(remoteCenter), "53")
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, server)
	}}
	s.send(s.address("north-1"), 2)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx := t.Context(); s.outlive(ctx, poll) == nil; {
			if found, err := resolver.LookupIP(ctx, "ip4", "db."+s.namespace+".example.test."); err == nil {
				s.send(found[0].String(), 2)
			}
		}
	})
}

// writeLog has one client for each megabyte a second replace some rows once a second. These clients
// go to the database itself: in the pooler's queue they would wait for seconds.
func (s *shop) writeLog(t *testing.T, megabytes int) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for i := range megabytes {
		running.Go(func() {
			turn := 0
			s.repeat(t.Context(), time.Second, s.connectToCopy, func(ctx context.Context, conn *pgx.Conn) error {
				turn = (turn + 1) % hotTurns
				first := (i*hotTurns + turn) * hotRows
				_, err := conn.Exec(ctx, "UPDATE hot SET n = n + 1, filler = repeat(md5(n::text), $1) WHERE id > $2 AND id <= $3", hotDigests, first, first+hotRows)
				return err
			})
		})
	}
}
