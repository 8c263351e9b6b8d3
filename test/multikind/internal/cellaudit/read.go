package cellaudit

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"tripod.dev/tripod/deploy/cells"
)

// CheckDelivered returns an error if credits are waiting in the outbox of a cell.
func CheckDelivered(ctx context.Context, primary *pgx.Conn) error {
	var n int
	if err := primary.QueryRow(ctx, `SELECT count(*) FROM outbox WHERE tripod.owns(account)`).Scan(&n); err != nil || n == 0 {
		return err
	}
	return fmt.Errorf("%d credits have not been delivered", n)
}

// Read returns the content of a cell.
func Read(ctx context.Context, name string, primary *pgx.Conn) (Cell, error) {
	c := Cell{Name: name}
	err := primary.QueryRow(ctx, `SELECT
		ARRAY(SELECT n FROM generate_series(0, $1::bigint - 1) n WHERE tripod.owns(n)),
		(SELECT json_object_agg(id, balance) FROM accounts WHERE balance <> 0),
		(SELECT json_agg(entries) FROM entries)`, cells.Slots).Scan(&c.Slots, &c.Balances, &c.Entries)
	if err != nil {
		return c, fmt.Errorf("read the rows of cell %s: %w", name, err)
	}
	return c, nil
}
