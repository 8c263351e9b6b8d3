package traffic

import (
	"context"
	"time"
)

// reader looks at the newest transfers of all clients and remembers what it saw: what
// could be read must survive as what was acknowledged does.
type reader struct {
	session
	journal *journal
	seen    map[string]bool
}

func (l *Ledger) newReader() (*reader, error) {
	j, err := openJournal(l.config.Dir, l.config.Run+"-reader")
	if err != nil {
		return nil, err
	}
	return &reader{session: session{ledger: l}, journal: j, seen: map[string]bool{}}, nil
}

func (r *reader) run(ctx context.Context) error {
	defer func() { _ = r.journal.close() }()
	defer r.hangUp()
	pause := time.NewTicker(5 * r.ledger.config.Pause)
	defer pause.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-pause.C:
		}
		if !r.open(ctx) {
			continue
		}
		ids, err := r.newest(ctx)
		if err != nil {
			r.hangUp()
			continue
		}
		if err := r.remember(ids); err != nil {
			return err
		}
	}
}

func (r *reader) newest(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.ledger.config.Attempt)
	defer cancel()
	return r.conn.newest(ctx)
}

func (r *reader) remember(ids []string) error {
	now := Monotonic()
	for _, id := range ids {
		if r.seen[id] {
			continue
		}
		r.seen[id] = true
		r.ledger.counters.Read.Add(1)
		if err := r.journal.append(Record{Monotonic: now, Event: Read, ID: id, Server: r.endpoint}); err != nil {
			return err
		}
	}
	return nil
}
