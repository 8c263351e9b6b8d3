package validate

import (
	"context"
	"fmt"
	"time"

	"tripod.dev/tripod/test/multikind/traffic"
)

// ReadCopyAs is ReadCopy for the database and the login of a ledger's clients.
func ReadCopyAs(ctx context.Context, e Endpoint, clients traffic.Config) (Copy, error) {
	if !clients.MariaDB {
		return ReadCopy(ctx, e, clients.User, clients.Password, clients.Database)
	}
	clients.Connect = 3 * time.Second
	c, err := readMariaDB(ctx, e, clients)
	if err != nil {
		return Copy{}, fmt.Errorf("read the copy %s: %w", e.Name, err)
	}
	return c, nil
}

func readMariaDB(ctx context.Context, e Endpoint, clients traffic.Config) (Copy, error) {
	c := Copy{Name: e.Name}
	db, err := traffic.DialMariaDB(ctx, e.Address, clients)
	if err != nil {
		return c, err
	}
	defer db.HangUp()
	if _, err := db.ExecContext(ctx, `START TRANSACTION READ ONLY, WITH CONSISTENT SNAPSHOT`); err != nil {
		return c, err
	}
	if err := db.QueryRowContext(ctx, `SELECT NOT @@read_only, coalesce(sum(balance), 0) FROM accounts`).Scan(&c.Primary, &c.Balance); err != nil {
		return c, err
	}
	rows, err := db.QueryContext(ctx, `SELECT id, timeline FROM transfers`)
	if err != nil {
		return c, err
	}
	defer rows.Close()
	for rows.Next() {
		var t Transfer
		if err := rows.Scan(&t.ID, &t.Timeline); err != nil {
			return c, err
		}
		c.Transfers = append(c.Transfers, t)
	}
	return c, rows.Err()
}
