// Package cells is for applications that run in the cells of a KeySpace. It enters a key's slot, recognizes the
// database's refusals, forwards HTTP requests to the cell that owns their key, relays an outbox, and reads all cells for a report.
//
// The package is optional, because the database enforces ownership. It imports only the standard library, and works
// with pgx and database/sql. docs/cell-routing.md describes the same protocol for other languages.
package cells

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"reflect"
	"time"
)

// SQLSTATE codes with which a cell's database refuses a transaction.
const (
	// CodeWrongCell means that another cell owns the slot.
	CodeWrongCell = "TC421"
	// CodeSlotClosed means that the slot is closed for a move, or is not ready in this cell yet.
	CodeSlotClosed = "TC503"
	// CodeReferenceTable means that only the reference cell accepts writes to the table. AsRefusal ignores it, because no retry helps.
	CodeReferenceTable = "TC405"
)

// The pause between attempts doubles within these limits.
const minPause, maxPause = 4 * time.Millisecond, 50 * time.Millisecond

// Key is the type of a key. Pass a UUID as lowercase text with hyphens.
type Key interface {
	~int | ~int32 | ~int64 | ~string
}

// Enter checks that the key's slot is open in this cell, and keeps it open until the transaction ends. Call it first
// in a transaction, with the transaction's method Exec (pgx) or ExecContext (database/sql).
func Enter[K Key, Result any](ctx context.Context, exec func(context.Context, string, ...any) (Result, error), key K) (err error) {
	if value := reflect.ValueOf(key); value.CanInt() {
		_, err = exec(ctx, "SELECT tripod.enter($1::bigint)", value.Int())
	} else {
		_, err = exec(ctx, "SELECT tripod.enter($1::text)", value.String())
	}
	return err
}

// RequirePrimary is a statement that does nothing on a primary, and fails on a standby as a write does. Run it in a
// transaction that only reads, but must see every acknowledged write: an outdated route can lead to a standby.
const RequirePrimary = "SELECT pg_current_xact_id() WHERE pg_is_in_recovery()"

// Refusal says why a cell's database has aborted a transaction.
type Refusal struct {
	// Code is CodeWrongCell or CodeSlotClosed.
	Code string `json:"-"`
	Slot int32  `json:"slot"`
	// Cell owns the slot according to this database. It is empty if the database does not know the owner.
	Cell string `json:"cell"`
	// Epoch is the epoch of the slot's last change. Of two refusals for one key, the one with the higher epoch is newer.
	Epoch int64 `json:"epoch"`
}

type sqlError interface {
	error
	SQLState() string
}

// AsRefusal finds a refusal in the error of Enter or of any statement, even if that error is wrapped.
func AsRefusal(err error) (Refusal, bool) {
	cause, ok := errors.AsType[sqlError](err)
	if !ok || cause.SQLState() != CodeWrongCell && cause.SQLState() != CodeSlotClosed {
		return Refusal{}, false
	}
	refusal := Refusal{Code: cause.SQLState()}
	// PostgreSQL drivers expose the error's DETAIL as a field, without a method.
	if value := reflect.Indirect(reflect.ValueOf(cause)); value.Kind() == reflect.Struct {
		_ = json.Unmarshal([]byte(value.FieldByName("Detail").String()), &refusal) // Without a detail, the owner is unknown.
	}
	return refusal, true
}

// Retry calls transaction again while it fails with CodeSlotClosed, for at most maxWait, and returns its last error.
// Each call must begin and end its own transaction.
func Retry(ctx context.Context, maxWait time.Duration, transaction func() error) error {
	return retry(ctx, maxWait, 0, transaction)
}

// retry also waits while the database's slot map is older than minEpoch.
func retry(ctx context.Context, maxWait time.Duration, minEpoch int64, transaction func() error) error {
	deadline := time.Now().Add(maxWait)
	for pause := minPause; ; pause = min(2*pause, maxPause) {
		err := transaction()
		if refusal, ok := AsRefusal(err); !ok || !refusal.temporary(minEpoch) || !time.Now().Before(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(min(pause/2+rand.N(pause/2), time.Until(deadline))):
		}
	}
}

func (r Refusal) temporary(minEpoch int64) bool {
	return r.Code == CodeSlotClosed || r.Epoch < minEpoch
}
