package cell_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/goleak"

	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

var slow = flag.Bool("cells", false, "also run the slow cases, as `make test-cells` does")

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestCells shares two servers among its cases, because starting them takes longer than most cases do.
func TestCells(t *testing.T) {
	const guardTimeouts = "wal_sender_timeout = 5s"
	servers := map[string]*celltest.Server{"a": celltest.Start(t, guardTimeouts), "b": celltest.Start(t, guardTimeouts)}
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			r := &rig{T: t, servers: servers, Request: cellcommand.Request{KeySpace: "pay/accounts", Scheme: slots.Scheme{Slots: 10}}}
			for cell, server := range servers {
				server.RestartGuard()
				r.superuser(cell).run("DROP SCHEMA IF EXISTS public, tripod, tripod_cell CASCADE; CREATE SCHEMA public AUTHORIZATION app")
			}
			defer r.endMove()
			test(r)
		})
	}
}

// rig acts as the hub of the cells a and b. Its Request is the committed state.
type rig struct {
	*testing.T
	cellcommand.Request
	servers map[string]*celltest.Server
}

// create makes the same tables in both cells, and gives all slots to cell a. A table is written as NAME/KEY.
func (r *rig) create(ddl string, tables ...string) {
	r.Helper()
	r.list(tables...)
	r.assign(slots.Set{{Last: r.Scheme.Slots + int32(len(r.Scheme.Pinned)) - 1}}, "a", "")
	for cell, server := range r.servers {
		server.In(r.T).Exec(ddl)
		r.finish(cell, cellcommand.Sync)
	}
}

func (r *rig) skipUnlessSlow() {
	if !*slow {
		r.Skip("`make test-cells` runs it")
	}
}

func (r *rig) list(tables ...string) {
	r.Tables = nil
	for _, table := range tables {
		name, key, _ := strings.Cut(table, "/")
		r.Tables = append(r.Tables, cellcommand.Table{Schema: "public", Name: name, Key: key})
	}
}

func (r *rig) createLedger() {
	r.Helper()
	r.create(`CREATE TABLE accounts (id bigint PRIMARY KEY, balance bigint NOT NULL DEFAULT 0);
		CREATE TABLE entries (account integer REFERENCES accounts, id uuid DEFAULT gen_random_uuid(), PRIMARY KEY (account, id)) PARTITION BY RANGE (account);
		CREATE TABLE entries_low PARTITION OF entries FOR VALUES FROM (0) TO (50);
		CREATE TABLE entries_high PARTITION OF entries FOR VALUES FROM (50) TO (1000)`, "accounts/id", "entries/account")
	r.client("a").run("INSERT INTO accounts SELECT generate_series(0, 99)")
}

func (r *rig) assign(set slots.Set, cell, movingTo string) {
	r.Epoch++
	r.Ranges = r.Ranges.Merge(slots.Assign(set, slots.Range{Cell: cell, Epoch: r.Epoch, MovingTo: movingTo}))
}

func (r *rig) request(cell string, step cellcommand.Step) cellcommand.Request {
	request := r.Request
	request.Cell, request.Step, request.Protocol = cell, step, cellcommand.Protocol
	return request
}

func (r *rig) finish(cell string, step cellcommand.Step) cellcommand.Response {
	r.Helper()
	return r.servers[cell].In(r.T).Finish(r.request(cell, step))
}

// expect sends a request once. Its problems must contain each of the phrases.
func (r *rig) expect(request cellcommand.Request, want cellcommand.Outcome, phrases ...string) {
	r.Helper()
	got := r.servers[request.Cell].In(r.T).Do(request)
	if got.Outcome != want {
		r.Fatalf("%s in cell %s is %s %q, want %s", request.Step, request.Cell, got.Outcome, got.Problems, want)
	}
	r.mentions(got, phrases...)
}

func (r *rig) mentions(got cellcommand.Response, phrases ...string) {
	r.Helper()
	for _, phrase := range phrases {
		if !strings.Contains(strings.Join(got.Problems, "\n"), phrase) {
			r.Errorf("the problems %q do not mention %q", got.Problems, phrase)
		}
	}
}

func (r *rig) beginMove(first, last int32, from, to string) {
	r.Epoch++
	r.Slots = slots.Set{{First: first, Last: last}}
	r.Move = &cellcommand.Move{ID: r.Epoch, Slots: r.Slots, From: from, To: to}
}

func (r *rig) publish() {
	r.Helper()
	r.SourceAddress, r.Password = r.servers[r.Move.From].Address(), r.finish(r.Move.From, cellcommand.Publish).Password
}

func (r *rig) copyRows() {
	r.Helper()
	r.finish(r.Move.To, cellcommand.Delete)
	r.publish()
	r.finish(r.Move.To, cellcommand.Subscribe)
}

// compare returns the difference between the digests of the two cells.
func (r *rig) compare() string {
	r.Helper()
	r.Comparison++
	r.finish(r.Move.To, cellcommand.Hold)
	return cmp.Diff(r.finish(r.Move.From, cellcommand.Digest).Tables, r.finish(r.Move.To, cellcommand.Digest).Tables)
}

func (r *rig) closeSlots() { r.assign(r.Move.Slots, r.Move.From, r.Move.To) }

// seal returns the difference between the digests at the cutover.
func (r *rig) seal() string {
	r.Helper()
	r.closeSlots()
	return cmp.Diff(r.finish(r.Move.From, cellcommand.Close).Tables, r.finish(r.Move.To, cellcommand.Seal).Tables)
}

// move runs a whole move from cell a to cell b.
func (r *rig) move(first, last int32) {
	r.Helper()
	r.beginMove(first, last, "a", "b")
	r.copyRows()
	if diff := r.compare() + r.seal(); diff != "" {
		r.Fatal(diff)
	}
	r.openIn("b")
	r.endMove()
}

func (r *rig) openIn(cell string) {
	r.Helper()
	r.assign(r.Move.Slots, cell, "")
	r.finish(cell, cellcommand.Sync)
}

// endMove also checks that the move has left nothing behind.
func (r *rig) endMove() {
	r.Helper()
	if r.Move == nil {
		return
	}
	r.Epoch, r.Move = r.Epoch+1, nil
	for cell := range r.servers {
		r.finish(cell, cellcommand.Sync)
		r.superuser(cell).returns("[]", `SELECT ARRAY(SELECT slot_name FROM pg_replication_slots UNION SELECT subname FROM pg_subscription
			UNION SELECT pubname FROM pg_publication UNION SELECT roname FROM pg_replication_origin WHERE roname <> 'tripod_cleanup'
			UNION SELECT evtname FROM pg_event_trigger WHERE evtname <> 'tripod_cell_protect_tables'
			UNION SELECT rolname FROM pg_roles WHERE rolname = 'tripod_move')`)
	}
}

type client struct {
	*pgx.Conn
	t *testing.T
}

func (r *rig) client(cell string) client    { return r.connect(r.servers[cell].DSN()) }
func (r *rig) superuser(cell string) client { return r.connect(r.servers[cell].SuperuserDSN()) }

func (r *rig) connect(dsn string) client {
	conn, err := pgx.Connect(r.Context(), dsn)
	if err != nil {
		r.Fatal(err)
	}
	r.Cleanup(func() { conn.Close(context.Background()) })
	return client{conn, r.T}
}

func (c client) run(sql string, args ...any) client {
	c.t.Helper()
	if _, err := c.Exec(c.t.Context(), sql, args...); err != nil {
		c.t.Fatalf("%s: %v", sql, err)
	}
	return c
}

func (c client) fails(code string, statements ...string) {
	c.t.Helper()
	for _, sql := range statements {
		if _, err := c.Exec(c.t.Context(), sql); serverError(err).Code != code {
			c.t.Errorf("%s: got %v, want SQLSTATE %s", sql, err, code)
		}
	}
}

func (c client) returns(want any, sql string, args ...any) {
	c.t.Helper()
	var got any
	if err := c.QueryRow(c.t.Context(), sql, args...).Scan(&got); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("%s %q: got %v (%v), want %v", sql, args, got, err, want)
	}
}

func serverError(err error) *pgconn.PgError {
	found := &pgconn.PgError{}
	errors.As(err, &found)
	return found
}
