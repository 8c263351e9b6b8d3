package cells

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	// relayBatch limits the messages that one pass delivers to each cell.
	relayBatch    = 50
	relayInterval = 500 * time.Millisecond
)

// Message is a row of an outbox.
type Message struct {
	// Cell owns the recipient's key, according to the sender's database.
	Cell string
	// Row holds all columns as a JSON object.
	Row json.RawMessage

	key, id string
}

// Relay delivers the rows of an outbox table at least once, in no particular order, and then deletes them. Any number of relays may
// run in a cell. One whose database is a standby does nothing, and each delivers only the rows that its cell owns.
type Relay struct {
	DB *sql.DB
	// Table is a keyed table with the key column Key. Together with that, column ID identifies a row. Column Recipient has the key to
	// which a row is addressed. All four are SQL text, so quote them if necessary, and never take them from a request.
	Table, Key, ID, Recipient string
	// Deliver returns nil once the recipient has committed the message, or has recognized its ID in an inbox.
	// It is called concurrently for different cells.
	Deliver func(context.Context, Message) error
	// Timeout limits each query, and the deliveries of one pass to one cell. The default is 2 s.
	Timeout time.Duration
}

// Run delivers messages until ctx ends. It logs errors with package slog.
func (r *Relay) Run(ctx context.Context) {
	for ctx.Err() == nil {
		delivered, err := r.DeliverBatch(ctx)
		if err != nil && ctx.Err() == nil {
			slog.Warn("the outbox was not delivered completely", "table", r.Table, "error", err)
		}
		if delivered < relayBatch {
			select {
			case <-ctx.Done():
			case <-time.After(relayInterval):
			}
		}
	}
}

// DeliverBatch makes one pass, and returns how many messages it has delivered and deleted. A cell that is down delays no other.
func (r *Relay) DeliverBatch(ctx context.Context) (int, error) {
	queues, err := r.fetch(ctx)
	if err != nil {
		return 0, fmt.Errorf("cannot read the outbox: %w", err)
	}
	delivered, failures := make([]int, len(queues)), make([]error, len(queues))
	var running sync.WaitGroup
	for i, queue := range queues {
		running.Go(func() { delivered[i], failures[i] = r.deliverQueue(ctx, queue) })
	}
	running.Wait()
	total := 0
	for _, count := range delivered {
		total += count
	}
	return total, errors.Join(failures...)
}

func (r *Relay) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, cmp.Or(r.Timeout, 2*time.Second))
}

// fetch returns a queue for each cell. The random order keeps a message that always fails from blocking the others.
func (r *Relay) fetch(ctx context.Context) (queues [][]Message, _ error) {
	ctx, cancel := r.bounded(ctx)
	defer cancel()
	rows, err := r.DB.QueryContext(ctx, fmt.Sprintf(`SELECT cell, key, id, to_jsonb(message)::text FROM (
		SELECT tripod_owner, tripod_row.%[2]s::text, tripod_row.%[3]s::text, tripod_row, row_number() OVER (PARTITION BY tripod_owner ORDER BY random())
		FROM %[1]s AS tripod_row, tripod.owner(tripod_row.%[4]s::text) AS tripod_owner
		WHERE NOT pg_is_in_recovery() AND tripod.owns(tripod_row.%[2]s::text)
	) AS due(cell, key, id, message, position) WHERE position <= %[5]d ORDER BY cell, position`, r.Table, r.Key, r.ID, r.Recipient, relayBatch))
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var m Message
		if err := rows.Scan(&m.Cell, &m.key, &m.id, (*[]byte)(&m.Row)); err != nil {
			return nil, err
		}
		if len(queues) == 0 || queues[len(queues)-1][0].Cell != m.Cell {
			queues = append(queues, nil)
		}
		queues[len(queues)-1] = append(queues[len(queues)-1], m)
	}
	return queues, rows.Err()
}

// deliverQueue stops at the first error. If the deletion fails, for example during a move, the messages are delivered again.
func (r *Relay) deliverQueue(ctx context.Context, queue []Message) (int, error) {
	delivering, cancel := r.bounded(ctx)
	defer cancel()
	var failure error
	var done [][2]string
	for _, m := range queue {
		if err := r.Deliver(delivering, m); err != nil {
			if len(done) == 0 || delivering.Err() == nil {
				failure = fmt.Errorf("cannot deliver a message to cell %s: %w", m.Cell, err)
			}
			break
		}
		done = append(done, [2]string{m.key, m.id})
	}
	if len(done) == 0 {
		return 0, failure
	}
	ctx, cancel = r.bounded(ctx)
	defer cancel()
	ids, _ := json.Marshal(done) // Strings always encode.
	_, err := r.DB.ExecContext(ctx, fmt.Sprintf(`DELETE FROM %s WHERE (%s::text, %s::text) IN (
		SELECT pair->>0, pair->>1 FROM jsonb_array_elements($1::text::jsonb) AS done(pair)) AND tripod.owns(%[2]s::text)`, r.Table, r.Key, r.ID), string(ids))
	if err != nil {
		return 0, errors.Join(failure, fmt.Errorf("cannot delete delivered messages: %w", err))
	}
	return len(done), failure
}
