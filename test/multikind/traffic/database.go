package traffic

import (
	"context"
	"errors"
)

// connection is one session with the ledger's database, of whichever kind.
type connection interface {
	// furnish makes the tables and the accounts that are missing.
	furnish(ctx context.Context, accounts int, balance int64) error
	begin(ctx context.Context) (transaction, error)
	// newest returns the ids of the latest transfers.
	newest(ctx context.Context) ([]string, error)
	close(ctx context.Context)
}

// transaction is one attempt at a transfer.
type transaction interface {
	// request is false, and the transaction over, when the database knows the id.
	request(ctx context.Context, id string) (fresh bool, err error)
	// move books the transfer, and returns the timeline of the database that does it.
	move(ctx context.Context, r Record) (writer, error)
	// commit fails with errRefused when the database has surely said no.
	commit(ctx context.Context) error
	quirks
}

// quirks are what habits do to a transaction. cancel and drop may come beside commit.
type quirks interface {
	// hurry asks not to wait for durability, where a client may.
	hurry(ctx context.Context) error
	// limit gives each statement half a second.
	limit(ctx context.Context) error
	// look reads every account.
	look(ctx context.Context) error
	// cancel asks the server to give the running statement up; the request may be lost.
	cancel(ctx context.Context)
	// drop closes the socket without a word.
	drop()
}

// legs are a transfer's accounts and changes. All clients lock accounts in one order: no deadlocks.
func legs(r Record) [2][2]int64 {
	from, to := [2]int64{int64(r.From), -r.Amount}, [2]int64{int64(r.To), r.Amount}
	if r.From > r.To {
		return [2][2]int64{to, from}
	}
	return [2][2]int64{from, to}
}

var (
	// errRefused marks a transfer that surely did not happen in this attempt.
	errRefused = errors.New("refused")
	// errFound marks a transfer that an earlier attempt has made, as the database says.
	errFound = errors.New("the database has it already")
)

// writer is what a database says about itself during a transfer.
type writer struct {
	timeline int64
	// alone is true if commits wait for no standby.
	alone bool
}
