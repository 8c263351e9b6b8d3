package cells_test

import (
	"database/sql"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	_ "github.com/jackc/pgx/v5/stdlib"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/failover/guard/postgresql/celltest"
	"tripod.dev/tripod/internal/cells/slots"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRefusalsOfPostgreSQL(t *testing.T) {
	type accountID int32
	ctx, server := t.Context(), celltest.Start(t)
	server.Exec("CREATE TABLE accounts (id bigint PRIMARY KEY)")
	sync := func(ranges ...slots.Range) {
		server.Finish(cellcommand.Request{
			Step: cellcommand.Sync, KeySpace: "accounts", Cell: "a", Scheme: slots.Scheme{Slots: 10}, Ranges: ranges,
			Epoch: ranges[0].Epoch, Since: ranges[0].Epoch - 1, Layout: cellcommand.Layout{Tables: []cellcommand.Table{{Schema: "public", Name: "accounts", Key: "id"}}},
		})
	}
	sync(slots.Range{Last: 4, Cell: "a", Epoch: 1}, slots.Range{First: 5, Last: 9, Cell: "b", Epoch: 1})
	sync(slots.Range{First: 4, Last: 4, Cell: "a", Epoch: 2, MovingTo: "b"})
	conn, err := pgx.Connect(ctx, server.DSN())
	must(t, err)
	defer conn.Close(ctx)
	db, err := sql.Open("pgx", server.DSN())
	must(t, err)
	defer db.Close()

	must(t, cells.Enter(ctx, conn.Exec, 13))
	_, insertErr := db.ExecContext(ctx, "INSERT INTO accounts VALUES (17)")
	for name, err := range map[string]error{
		"pgx":          pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return cells.Enter(ctx, tx.Exec, accountID(-17)) }),
		"database/sql": cells.Enter(ctx, db.ExecContext, int64(17)),
		"text":         cells.Enter(ctx, db.ExecContext, "017"),
		"a trigger":    insertErr,
	} {
		if got, _ := cells.AsRefusal(err); got != (cells.Refusal{Code: cells.CodeWrongCell, Slot: 7, Cell: "b", Epoch: 1}) {
			t.Errorf("%s: got %+v from %v", name, got, err)
		}
	}

	attempts := 0
	err = cells.Retry(ctx, time.Minute, func() error {
		if attempts++; attempts == 3 {
			sync(slots.Range{First: 4, Last: 4, Cell: "b", Epoch: 3})
		}
		return cells.Enter(ctx, conn.Exec, 4)
	})
	if got, _ := cells.AsRefusal(err); got != (cells.Refusal{Code: cells.CodeWrongCell, Slot: 4, Cell: "b", Epoch: 3}) {
		t.Errorf("after a move: got %+v from %v", got, err)
	}
}
