package cellapi

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"

	"github.com/jackc/pgx/v5"
)

// pageSize is the number of entries that a Reconciler compares at a time.
const pageSize = 1000

var errSlotsMoving = errors.New("slots are moving between cells, so the reconciliation could miss entries. Repeat it after the move")

// Reconciler is the batch job that completes the transfers of which a failover has lost one entry.
//
// It restores a lost debit, and does not reverse the credit, because the payer has ordered the transfer and the payee may have spent
// the money. Entries are only added, each through its account's inbox. The job can therefore be interrupted and repeated, and can run
// beside clients, relays and other instances of itself. It cannot find a transfer that has lost both entries.
type Reconciler struct {
	// Cells names every cell that owns slots.
	Cells []string
	// OnPrimary calls use with a connection to the primary of a cell.
	OnPrimary func(ctx context.Context, cell string, use func(*pgx.Conn) error) error
}

// counterpart is the entry that must exist in Cell, because the account Counterparty has the entry with the ID SourceID.
type counterpart struct {
	Cell         string `json:"-"`
	Account      int64  `json:"account"`
	Transfer     string `json:"transfer"`
	Amount       int64  `json:"amount"`
	Counterparty int64  `json:"counterparty"`
	SourceID     string `json:"-"`
}

// Run returns the number of entries that it has restored, even if it fails. It reads all entries, because the debit of a
// lost credit may have waited in the outbox for any length of time.
func (r Reconciler) Run(ctx context.Context) (repaired int, _ error) {
	before, err := r.slotEpoch(ctx)
	if err != nil {
		return 0, err
	}
	for _, cell := range r.Cells {
		n, err := r.reconcileCell(ctx, cell)
		if repaired += n; err != nil {
			return repaired, fmt.Errorf("reconcile the entries of cell %s: %w", cell, err)
		}
	}
	after, err := r.slotEpoch(ctx)
	if err == nil && after != before {
		err = errSlotsMoving
	}
	return repaired, err
}

// slotEpoch returns the version of the slot map, on which all cells must agree.
func (r Reconciler) slotEpoch(ctx context.Context) (common int64, _ error) {
	for i, cell := range r.Cells {
		var epoch int64
		var name string
		var omitted []string
		err := r.OnPrimary(ctx, cell, func(conn *pgx.Conn) error {
			const query = `SELECT max(epoch), tripod.cell(), array_agg(DISTINCT cell) FILTER (WHERE cell <> ALL($1)) FROM tripod.slots`
			return conn.QueryRow(ctx, query, r.Cells).Scan(&epoch, &name, &omitted)
		})
		switch {
		case err != nil:
			return 0, fmt.Errorf("read the slot map of cell %s: %w", cell, err)
		case name != cell:
			return 0, fmt.Errorf("the connection for cell %s leads to cell %s", cell, name)
		case len(omitted) > 0:
			return 0, fmt.Errorf("the reconciliation must also include the cells %v", omitted)
		case i > 0 && epoch != common:
			return 0, errSlotsMoving
		}
		common = epoch
	}
	return common, nil
}

func (r Reconciler) reconcileCell(ctx context.Context, cell string) (repaired int, _ error) {
	last := counterpart{Counterparty: math.MinInt64, SourceID: "00000000-0000-0000-0000-000000000000"}
	for {
		page, err := r.readPage(ctx, cell, last)
		if err != nil || len(page) == 0 {
			return repaired, err
		}
		byCell := map[string][]counterpart{}
		for _, c := range page {
			byCell[c.Cell] = append(byCell[c.Cell], c)
		}
		for owner, expected := range byCell {
			if err := r.OnPrimary(ctx, owner, func(conn *pgx.Conn) error {
				n, err := restoreMissing(ctx, conn, expected)
				repaired += n
				return err
			}); err != nil {
				return repaired, fmt.Errorf("restore entries in cell %s: %w", owner, err)
			}
		}
		last = page[len(page)-1]
	}
}

// readPage omits the credits that the relay has yet to deliver.
func (r Reconciler) readPage(ctx context.Context, cell string, after counterpart) (page []counterpart, _ error) {
	err := r.OnPrimary(ctx, cell, func(conn *pgx.Conn) error {
		rows, err := conn.Query(ctx, `SELECT tripod.owner(counterparty), counterparty, transfer, -amount, account, id::text FROM entries e
			WHERE (account, id) > ($1, $2::uuid) AND counterparty IS NOT NULL AND tripod.owner(account) = tripod.cell() AND NOT EXISTS (
				SELECT FROM outbox o WHERE (o.account, o.transfer, o.payee, o.amount) = (e.account, e.transfer, e.counterparty, -e.amount))
			ORDER BY e.account, e.id LIMIT $3`, after.Counterparty, after.SourceID, pageSize)
		if err == nil {
			page, err = pgx.CollectRows(rows, pgx.RowToStructByPos[counterpart])
		}
		return err
	})
	return page, err
}

// restoreMissing uses one transaction for each entry, so that it never holds the locks of two accounts.
func restoreMissing(ctx context.Context, conn *pgx.Conn, expected []counterpart) (restored int, _ error) {
	rows, err := conn.Query(ctx, `SELECT account, transfer, amount, counterparty FROM json_populate_recordset(NULL::entries, $1) x WHERE NOT EXISTS (
		SELECT FROM entries e WHERE (e.account, e.transfer, e.amount, e.counterparty) = (x.account, x.transfer, x.amount, x.counterparty))`, expected)
	if err != nil {
		return 0, err
	}
	missing, err := pgx.CollectRows(rows, pgx.RowToStructByNameLax[counterpart])
	if err != nil {
		return 0, err
	}
	for _, c := range missing {
		var booked bool
		var batch pgx.Batch
		batch.Queue(`SELECT tripod.enter($1::bigint)`, c.Account)
		batch.Queue(`SELECT settle($1, $2, $3, $4)`, c.Account, c.Transfer, c.Amount, c.Counterparty).
			QueryRow(func(row pgx.Row) error { return row.Scan(&booked) })
		if err := conn.SendBatch(ctx, &batch).Close(); err != nil {
			return restored, err
		}
		if booked {
			restored++
			slog.Info("restored a lost entry", "transfer", c.Transfer, "account", c.Account, "amount", c.Amount)
		}
	}
	return restored, nil
}
