package cellapi

//nolint:depguard // This test runs outside the lab, so it installs the ownership check without a hub.
import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/test/multikind/internal/cellaudit"
	"tripod.dev/tripod/test/multikind/internal/cellload"
)

// The first account of each cell.
const inA, inB, inC = 0, 300, 600

var cellNames = []string{"a", "b", "c"}

type testCell struct {
	*celltest.Server
	service *Service
	mux     *http.ServeMux
}

// bank is three cells behind a gateway. Their relays run only in deliver.
type bank struct {
	t       *testing.T
	cells   map[string]testCell
	send    cellload.Sender
	journal cellload.Transfers
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startBank(t *testing.T) *bank {
	b := &bank{t: t, cells: map[string]testCell{}}
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, named := b.cells[r.Header.Get(cells.HeaderCell)]
		if !named {
			c = b.cells["c"]
		}
		c.mux.ServeHTTP(w, r)
	}))
	t.Cleanup(gateway.Close)
	address := gateway.Listener.Addr().String()
	b.send = cellload.OverHTTP(func(cellload.Transfer) string { return address })
	for _, name := range cellNames {
		server := celltest.Start(t)
		server.Exec(Schema)
		pool, err := pgxpool.New(t.Context(), server.DSN())
		must(t, err)
		t.Cleanup(pool.Close)
		c := testCell{server, &Service{Cell: name, Database: pool, CellAddress: address, Host: address}, http.NewServeMux()}
		c.service.Register(c.mux)
		b.cells[name] = c
	}
	b.assign(slots.Range{Last: inB - 1, Cell: "a", Epoch: 1}, slots.Range{First: inB, Last: inC - 1, Cell: "b", Epoch: 1},
		slots.Range{First: inC, Last: 999, Cell: "c", Epoch: 1})
	return b
}

func (b *bank) assign(ranges ...slots.Range) {
	tables := []cellcommand.Table{{Schema: "public", Name: "accounts", Key: "id"}}
	for _, name := range []string{"entries", "inbox", "outbox"} {
		tables = append(tables, cellcommand.Table{Schema: "public", Name: name, Key: "account"})
	}
	for name, c := range b.cells {
		c.Finish(cellcommand.Request{Step: cellcommand.Sync, KeySpace: "accounts", Cell: name, Scheme: slots.Scheme{Slots: 1000},
			Ranges: ranges, Epoch: ranges[0].Epoch, Since: ranges[0].Epoch - 1, Layout: cellcommand.Layout{Tables: tables}})
	}
}

func (b *bank) onPrimary(ctx context.Context, cell string, use func(*pgx.Conn) error) error {
	return b.cells[cell].service.Database.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return use(conn.Conn()) })
}

// copyData replaces a data directory of the cells a and b with another.
func (b *bank) copyData(from, to string) {
	for _, c := range []testCell{b.cells["a"], b.cells["b"]} {
		c.service.Database.Reset()
		c.Stop()
		must(b.t, os.RemoveAll(c.Path(to)))
		must(b.t, exec.Command("cp", "-a", c.Path(from), c.Path(to)).Run())
		c.Run(celltest.GuardConfig)
	}
}

func (b *bank) pay(id string, from, to, amount int64) {
	transfer := cellload.Transfer{ID: id, From: from, To: to, Amount: amount, Acknowledged: true}
	_, err := b.send(b.t.Context(), transfer)
	must(b.t, err)
	b.journal = append(b.journal, transfer)
}

func (b *bank) deliver() {
	ctx := b.t.Context()
	for name, c := range b.cells {
		for pass := 0; b.onPrimary(ctx, name, func(conn *pgx.Conn) error { return cellaudit.CheckDelivered(ctx, conn) }) != nil; pass++ {
			if must(b.t, c.service.relay(ctx, c.service.transport())); pass == 100 {
				b.t.Fatalf("cell %s does not deliver its outbox", name)
			}
		}
	}
}

func (b *bank) audit() cellaudit.Report {
	b.deliver()
	contents := make([]cellaudit.Cell, len(cellNames))
	for i, name := range cellNames {
		must(b.t, b.onPrimary(b.t.Context(), name, func(conn *pgx.Conn) (err error) {
			contents[i], err = cellaudit.Read(b.t.Context(), name, conn)
			return err
		}))
	}
	return cellaudit.Audit(b.journal, contents).AfterLoss()
}

func TestReconcileAfterTwoCellsLoseWrites(t *testing.T) {
	if testing.Short() {
		t.Skip("the test starts PostgreSQL")
	}
	const each = 20
	ctx, b := t.Context(), startBank(t)
	job := Reconciler{Cells: cellNames, OnPrimary: b.onPrimary}
	// These entries fill the first pages of cell c.
	b.cells["c"].Exec(fmt.Sprintf(`SELECT pay(%d, n::text, %d, 1) FROM generate_series(1, %d) n`, inC, inC+1, pageSize))
	b.pay("delivered-again", inA, inC, 1)
	b.copyData("data", "replica")
	for i := range int64(each) {
		b.pay("debit-lost", inA+i, inC+i, 2)
		b.pay("credit-lost", inC+i, inB+i, 3)
		b.pay("retried", inB+i, inC+i, 4)
	}
	b.pay("both-lost", inA, inB, 5)
	b.pay("other-amount", inA, inC, 6)
	b.pay("other-payee", inA, inC, 7)
	b.deliver()
	b.copyData("replica", "data")
	b.pay("other-amount", inA, inC, 60)
	b.pay("other-payee", inA, inB, 7)
	if r := b.audit(); r.Err() == nil || r.Sum == 0 || r.Unpaired != 3*each+2 {
		t.Fatalf("before the reconciliation, want %d unpaired entries: %v", 3*each+2, r.Err())
	}

	var jobs errgroup.Group
	var repaired atomic.Int64
	for range 3 {
		jobs.Go(func() error {
			n, err := job.Run(ctx)
			repaired.Add(int64(n))
			return err
		})
	}
	for i := range int64(each) {
		b.pay("retried", inB+i, inC+i, 4)
		b.pay("new", inA+i, inB+i, 8)
		b.pay("new-in-one-cell", inA+i, inA+i+1, 9)
		b.deliver()
	}
	must(t, jobs.Wait())
	if n := repaired.Load(); n < 2*each+2 || n > 3*each+2 { // Either a job or the client restores a retried transfer.
		t.Errorf("the jobs restored %d entries, want %d to %d", n, 2*each+2, 3*each+2)
	}
	b.pay("debit-lost", inA, inC, 2)
	b.pay("still-in-outbox", inA, inC, 10)
	if n, err := job.Run(ctx); n != 0 || err != nil {
		t.Errorf("a repeated job restored %d entries, with the error %v", n, err)
	}
	if r := b.audit(); r.Err() != nil || r.Lost != 1 || r.LostTransfers[0].ID != "both-lost" {
		t.Errorf("the audit reports %v, and the lost transfers %+v", r.Err(), r.LostTransfers)
	}

	t.Run("an omitted cell is an error", func(t *testing.T) {
		if _, err := (Reconciler{cellNames[:2], b.onPrimary}).Run(ctx); err == nil || !strings.Contains(err.Error(), "cells [c]") {
			t.Errorf("got %v", err)
		}
	})
	t.Run("a move during the job is an error", func(t *testing.T) {
		calls := 0
		job.OnPrimary = func(ctx context.Context, cell string, use func(*pgx.Conn) error) error {
			if calls++; calls == len(cellNames)+1 {
				b.assign(slots.Range{First: 999, Last: 999, Cell: "c", MovingTo: "a", Epoch: 2})
			}
			return b.onPrimary(ctx, cell, use)
		}
		if _, err := job.Run(ctx); !errors.Is(err, errSlotsMoving) {
			t.Errorf("got %v", err)
		}
	})
}
