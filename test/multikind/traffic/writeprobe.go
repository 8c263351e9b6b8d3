package traffic

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// probeInterval is the resolution of a WriteProbe.
const probeInterval = 20 * time.Millisecond

// WriteProbe measures when a replicated PostgreSQL acknowledges writes. It keeps a session with each of the
// config's Copies, and writes to any that is not in recovery. Neither routing nor a client's timeouts add to
// its result, so it compares systems that are reached in different ways. It is safe for concurrent use.
type WriteProbe struct {
	config Config

	mu     sync.Mutex
	writes []probeWrite // in the order of their acknowledgements
}

// probeWrite is an acknowledged write. Its times are readings of Monotonic.
type probeWrite struct {
	id, server         string
	sent, acknowledged int64
}

// ProbeResult is what a WriteProbe has seen since a given time.
type ProbeResult struct {
	// Pause is the longest time without an acknowledgement, and PauseEnd is the Monotonic reading at its end.
	Pause    time.Duration
	PauseEnd int64
	// Server acknowledged the last write.
	Server string
	// TwoWriters counts the writes during which another server acknowledged a write from beginning to end.
	TwoWriters int
}

// NewWriteProbe creates the probe's table on the primary.
func NewWriteProbe(ctx context.Context, config Config, primary string) (*WriteProbe, error) {
	p := &WriteProbe{config: config.Defaults()}
	conn, err := p.dial(ctx, primary)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(ctx) }()
	_, err = conn.Exec(ctx, "CREATE TABLE IF NOT EXISTS write_probes (id text PRIMARY KEY)")
	return p, err
}

func (p *WriteProbe) dial(ctx context.Context, server string) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, p.config.Attempt)
	defer cancel()
	return dial(ctx, server, p.config.User, p.config.Password, p.config.Database, p.config.dialer(), pgx.QueryExecModeCacheStatement)
}

// Run probes until ctx ends.
func (p *WriteProbe) Run(ctx context.Context) {
	var sessions sync.WaitGroup
	for _, server := range p.config.Copies {
		sessions.Go(func() {
			for ctx.Err() == nil {
				p.useSession(ctx, server)
				wait(ctx, 5*probeInterval)
			}
		})
	}
	sessions.Wait()
}

// useSession returns when the session has failed.
func (p *WriteProbe) useSession(ctx context.Context, server string) {
	conn, err := p.dial(ctx, server)
	if err != nil {
		return
	}
	defer func() { _ = conn.PgConn().Conn().Close() }() // the server may have no power
	for inRecovery := true; err == nil; wait(ctx, probeInterval) {
		if inRecovery {
			err = conn.QueryRow(ctx, "SELECT pg_is_in_recovery()").Scan(&inRecovery)
		}
		if err == nil && !inRecovery {
			err = p.write(ctx, conn, server)
		}
	}
}

func (p *WriteProbe) write(ctx context.Context, conn *pgx.Conn, server string) error {
	w := probeWrite{id: rand.Text(), server: server, sent: Monotonic()}
	if _, err := conn.Exec(ctx, "INSERT INTO write_probes VALUES ($1)", w.id); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	w.acknowledged = Monotonic()
	p.writes = append(p.writes, w)
	return nil
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// Result describes the time from one reading of Monotonic to another. A pause that has not ended counts too.
func (p *WriteProbe) Result(since, until int64) (r ProbeResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	previous := probeWrite{acknowledged: since}
	for _, w := range append(slices.Clip(p.writes), probeWrite{sent: until, acknowledged: until}) {
		if w.acknowledged < since || w.acknowledged > until {
			continue
		}
		if gap := time.Duration(w.acknowledged - previous.acknowledged); gap > r.Pause {
			r.Pause, r.PauseEnd = gap, w.acknowledged
		}
		if w.server != previous.server && w.sent < previous.sent {
			r.TwoWriters++
		}
		previous, r.Server = w, cmp.Or(w.server, r.Server)
	}
	return r
}

// Lost counts the acknowledged writes that a server lacks.
func (p *WriteProbe) Lost(ctx context.Context, server string) (lost int, err error) {
	var ids []string
	p.mu.Lock()
	for _, w := range p.writes {
		ids = append(ids, w.id)
	}
	p.mu.Unlock()
	conn, err := p.dial(ctx, server)
	if err != nil {
		return 0, err
	}
	err = conn.QueryRow(ctx, "SELECT count(*) FROM unnest($1::text[]) sent (id) LEFT JOIN write_probes p USING (id) WHERE p.id IS NULL", ids).Scan(&lost)
	if err = errors.Join(err, conn.Close(ctx)); err != nil {
		return 0, fmt.Errorf("count the lost writes in %s: %w", server, err)
	}
	return lost, nil
}
