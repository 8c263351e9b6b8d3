package traffic

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// postgres is a connection to PostgreSQL.
type postgres struct{ conn *pgx.Conn }

// What makes a transfer that is asked for again happen once is the table of requests. There is
// no unique constraint on transfers.id: a constraint would hide what the audit is there to find.
func (p postgres) furnish(ctx context.Context, accounts int, balance int64) error {
	_, err := p.conn.Exec(ctx, `
		CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance bigint NOT NULL);
		CREATE TABLE IF NOT EXISTS requests (id text PRIMARY KEY);
		CREATE TABLE IF NOT EXISTS receipts (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), at timestamptz NOT NULL DEFAULT now());
		CREATE TABLE IF NOT EXISTS transfers (
			id text NOT NULL, source int NOT NULL, target int NOT NULL, amount bigint NOT NULL,
			timeline bigint NOT NULL, at timestamptz NOT NULL DEFAULT now());
		CREATE INDEX IF NOT EXISTS transfers_id ON transfers (id);
		CREATE INDEX IF NOT EXISTS transfers_at ON transfers (at)`)
	if err == nil {
		_, err = p.conn.Exec(ctx, `INSERT INTO accounts SELECT n, $2 FROM generate_series(0, $1 - 1) AS n ON CONFLICT DO NOTHING`, accounts, balance)
	}
	return err
}

func (p postgres) begin(ctx context.Context) (transaction, error) {
	tx, err := p.conn.Begin(ctx)
	return postgresTx{tx, p.conn.PgConn()}, err
}

func (p postgres) newest(ctx context.Context) ([]string, error) {
	rows, err := p.conn.Query(ctx, `SELECT id FROM transfers ORDER BY at DESC LIMIT 200`)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

func (p postgres) close(ctx context.Context) { _ = p.conn.Close(ctx) }

type postgresTx struct {
	tx     pgx.Tx
	server *pgconn.PgConn
}

func (p postgresTx) request(ctx context.Context, id string) (bool, error) {
	made, err := p.tx.Exec(ctx, `INSERT INTO requests (id) VALUES ($1) ON CONFLICT DO NOTHING`, id)
	if err == nil && made.RowsAffected() == 0 {
		_ = p.tx.Rollback(ctx) // there is nothing to undo
	}
	return made.RowsAffected() > 0, err
}

func (p postgresTx) move(ctx context.Context, r Record) (by writer, err error) {
	batch := &pgx.Batch{}
	for _, leg := range legs(r) {
		batch.Queue(`UPDATE accounts SET balance = balance + $2 WHERE id = $1`, leg[0], leg[1])
	}
	batch.Queue(`INSERT INTO transfers (id, source, target, amount, timeline)
		SELECT $1, $2, $3, $4, ('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()), 1, 8))::bit(32)::bigint
		RETURNING timeline, current_setting('synchronous_standby_names') = ''`, r.ID, r.From, r.To, r.Amount).
		QueryRow(func(row pgx.Row) error { return row.Scan(&by.timeline, &by.alone) })
	err = p.tx.SendBatch(ctx, batch).Close()
	return by, err
}

func (p postgresTx) commit(ctx context.Context) error {
	err := p.tx.Commit(ctx)
	var pg *pgconn.PgError
	if errors.Is(err, pgx.ErrTxCommitRollback) || errors.As(err, &pg) && pg.Code[:2] == "25" { // read-only or aborted: it said no
		return fmt.Errorf("%w: %w", errRefused, err)
	}
	return err
}

func (p postgresTx) exec(ctx context.Context, statement string) error {
	_, err := p.tx.Exec(ctx, statement)
	return err
}

func (p postgresTx) hurry(ctx context.Context) error {
	return p.exec(ctx, `SET LOCAL synchronous_commit = off`)
}

func (p postgresTx) limit(ctx context.Context) error {
	return p.exec(ctx, `SET LOCAL statement_timeout = '500ms'`)
}

func (p postgresTx) look(ctx context.Context) error {
	var sum int64
	return p.tx.QueryRow(ctx, `SELECT coalesce(sum(balance), 0)::bigint FROM accounts`).Scan(&sum)
}

func (p postgresTx) cancel(ctx context.Context) { _ = p.server.CancelRequest(ctx) }

func (p postgresTx) drop() {
	socket := p.server.Conn()
	if secured, ok := socket.(*tls.Conn); ok {
		socket = secured.NetConn()
	}
	_ = socket.Close()
}
