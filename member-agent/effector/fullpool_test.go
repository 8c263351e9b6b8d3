package effector_test

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// pool is an application whose connections add up to all that the database has, each with
// a commit that waits; and its other pods ask for more, as pools do.
type pool struct {
	stop    context.CancelFunc
	running sync.WaitGroup
}

// fillPool returns when the database has no connection left for clients.
func (f *fleet) fillPool(name string, from int) *pool {
	f.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	p := &pool{stop: stop}
	f.t.Cleanup(p.end)
	for id := from; ; id++ {
		conn, err := f.connect(name)
		if err != nil {
			f.t.Logf("clients hold %d connections: %v", id-from, err)
			break
		}
		p.running.Go(func() { write(ctx, conn, id) })
	}
	for n := range 4 {
		p.running.Go(func() {
			again := time.NewTicker(50 * time.Millisecond)
			defer again.Stop()
			for id := from + 1000*(n+1); ; id++ {
				select {
				case <-again.C:
				case <-ctx.Done():
					return
				}
				if conn, err := f.connect(name); err == nil {
					p.running.Go(func() { write(ctx, conn, id) })
				}
			}
		})
	}
	return p
}

func write(ctx context.Context, conn *pgx.Conn, id int) {
	_, _ = conn.Exec(ctx, "INSERT INTO transfer (id) VALUES ($1)", id)
	<-ctx.Done()
	closing, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = conn.Close(closing)
}

func (p *pool) end() {
	p.stop()
	p.running.Wait()
}

// Commits that wait for the standby keep their connections, and the agent needs one to bring it back.
func TestAStandbyComesBackWhileClientsHoldEveryConnection(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	f := newFleet(t, "north-1", "north-2", "south-1")
	f.form()
	f.powerOff("north-2") // its pod ends, for instance in a drain
	clients := f.fillPool("north-1", 100000)

	t.Run("the primary is asked", func(t *testing.T) { f.must("north-1", agentv1.Verb_VERB_PROBE, nil) })
	t.Run("the standby follows", func(t *testing.T) {
		f.comeBack("north-2")
		f.must("north-2", agentv1.Verb_VERB_FOLLOW, nil)
		f.waitState("north-2", "Streaming")
	})
	t.Run("the primary leaves it out, and waits for it again", func(t *testing.T) {
		f.must("north-1", agentv1.Verb_VERB_SET_SYNC_SET, func(d *agentv1.Directive) {
			d.Role.SyncSet, d.Role.Protection = []string{"north-1"}, agentv1.Protection_PROTECTION_MAX_AVAILABILITY
		})
		f.grow("north-1", "north-1", "north-2")
	})
	t.Run("a former primary returns to it", func(t *testing.T) {
		clients.end()
		f.leaveUnacknowledgedTail("north-1", "north-2")
		f.powerOff("north-1")
		f.freeze("north-2", syscall.SIGCONT)
		f.failOver("north-2")
		f.fillPool("north-2", 200000)
		f.checks("north-2", "Connections", "nearly all connections")
		defer f.neverCopied("north-1")()
		f.comeBack("north-1")
		f.waitState("north-1", "Streaming")
		f.grow("north-2", "north-2", "north-1")
	})
}
