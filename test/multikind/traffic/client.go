package traffic

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Counters are live totals over all clients.
type Counters struct {
	Sent, Acknowledged, Refused, Unknown, Found, Read atomic.Int64
	// LastAcknowledged is a Monotonic reading.
	LastAcknowledged atomic.Int64
}

// client makes one transfer after the other. When it does not know what became of one
// it asks again before it makes the next.
type client struct {
	session
	name    string
	habit   habit
	random  *rand.Rand
	journal *journal
	next    int64
	// unsure is the transfer whose outcome is not known, or nil.
	unsure *Record
}

func (l *Ledger) newClient(n int) (*client, error) {
	r := l.roles[n]
	name := fmt.Sprintf("%s-c%02d-%s", l.config.Run, n, r.name)
	j, err := openJournal(l.config.Dir, name)
	if err != nil {
		return nil, err
	}
	return &client{session: session{ledger: l, pooled: r.pooled}, name: name, habit: r.habit, random: r.random, journal: j}, nil
}

func (c *client) run(ctx context.Context) error {
	defer func() { _ = c.journal.close() }()
	defer c.hangUp()
	pause := time.NewTicker(c.ledger.config.Pause)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-pause.C:
		}
		if !c.open(ctx) {
			continue
		}
		transfer := c.unsure
		if transfer == nil {
			transfer = c.newTransfer()
		}
		if err := c.try(ctx, *transfer); err != nil {
			return err
		}
	}
}

func (c *client) newTransfer() *Record {
	c.next++
	c.ledger.counters.Sent.Add(1)
	accounts := c.ledger.config.Accounts
	return &Record{ID: fmt.Sprintf("%s-%06d", c.name, c.next),
		From: c.random.IntN(accounts), To: c.random.IntN(accounts), Amount: 1 + c.random.Int64N(9)}
}

// try sends a transfer, for the first time or again, and journals what came of it.
func (c *client) try(ctx context.Context, r Record) error {
	counters := &c.ledger.counters
	r.Event, r.Monotonic, r.Server = Sent, Monotonic(), c.endpoint
	if err := c.journal.append(r); err != nil {
		return err
	}
	// A transfer under way is finished when the traffic ends, so that only a
	// fault or the client's habit makes an outcome unknown.
	attempt, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.ledger.config.Attempt)
	defer cancel()
	by, err := c.transfer(attempt, r)
	c.ledger.slow.observe("transfer at "+c.endpoint, r.Monotonic, err)
	r.Monotonic = Monotonic()
	again := c.unsure != nil
	c.unsure = nil
	switch {
	case err == nil:
		r.Event, r.Timeline, r.Alone = Acknowledged, by.timeline, by.alone
		counters.Acknowledged.Add(1)
		counters.LastAcknowledged.Store(r.Monotonic)
	case errors.Is(err, errFound):
		r.Event = Found
		counters.Found.Add(1)
		return c.journal.append(r)
	case errors.Is(err, errRefused) && !again:
		r.Event, r.Error = Refused, err.Error()
		counters.Refused.Add(1)
	default:
		// A refusal now says nothing of the attempts before.
		r.Event, r.Error = Unknown, err.Error()
		c.unsure = &Record{ID: r.ID, From: r.From, To: r.To, Amount: r.Amount}
		if !again {
			counters.Unknown.Add(1)
		}
	}
	if err != nil {
		c.hangUp()
	}
	return c.journal.append(r)
}

// transfer moves the money in one transaction, unless the database knows the id. Every
// error before COMMIT was sent wraps errRefused: the server rolls back what was never
// committed.
func (c *client) transfer(ctx context.Context, r Record) (by writer, err error) {
	tx, err := c.conn.begin(ctx)
	if err != nil {
		return by, fmt.Errorf("%w: begin: %w", errRefused, err)
	}
	if err := c.habit.begin(ctx, tx); err != nil {
		return by, fmt.Errorf("%w: %w", errRefused, err)
	}
	fresh, err := tx.request(ctx, r.ID)
	if err != nil {
		return by, fmt.Errorf("%w: %w", errRefused, err)
	}
	if !fresh {
		return by, errFound
	}
	if by, err = tx.move(ctx, r); err != nil {
		return by, fmt.Errorf("%w: %w", errRefused, err)
	}
	if err := c.habit.commit(ctx, tx); err != nil {
		return by, fmt.Errorf("commit: %w", err)
	}
	return by, nil
}
