package mysqlfamily

import (
	"context"
	"sync/atomic"

	"tripod.dev/tripod/internal/mysql/server"
)

// EarlyAnswers implements guard.Waits. The server counts the commits that went on without a
// confirmation. Those that a smaller sync set has let go are not early.
type EarlyAnswers struct {
	variable, unenforced string
	module               *serverModule
	// seen is the server's count at the last look, or paused while commits wait for nobody.
	seen   atomic.Int64
	unread atomic.Int64
	grown  chan struct{}
	// total counts the early acknowledgements of the running server.
	total atomic.Int64
	// incident says why commits of the running server may have skipped their wait. It may be nil.
	incident atomic.Pointer[string]
}

const paused = -1

// NewEarlyAnswers watches a status variable. unenforced says how a client can end a wait without the guard's module, and is empty if none can.
func NewEarlyAnswers(variable, unenforced string) *EarlyAnswers {
	return &EarlyAnswers{variable: variable, unenforced: unenforced, grown: make(chan struct{}, 1)}
}

func (a *EarlyAnswers) unconfirmed(ctx context.Context, c *server.Client) (int64, error) {
	row, err := c.Status(ctx, a.variable)
	return row.Int("Value"), err
}

// Reset stops counting, for a server that has just started.
func (a *EarlyAnswers) Reset() {
	a.seen.Store(paused)
	a.total.Store(0)
	a.incident.Store(nil)
}

// Pause counts once more, and then stops counting.
func (a *EarlyAnswers) Pause(ctx context.Context, c *server.Client) {
	a.Look(ctx, c)
	a.seen.Store(paused)
}

// Resume starts counting from the server's present value.
func (a *EarlyAnswers) Resume(ctx context.Context, c *server.Client) error {
	n, err := a.unconfirmed(ctx, c)
	if err == nil {
		a.seen.CompareAndSwap(paused, n)
	}
	return err
}

// Look reads the server's counter.
func (a *EarlyAnswers) Look(ctx context.Context, c *server.Client) {
	before := a.seen.Load()
	if before == paused {
		return
	}
	// FLUSH STATUS sets the server's count back.
	if n, err := a.unconfirmed(ctx, c); err == nil && a.seen.CompareAndSwap(before, n) && n > before {
		a.add(n - before)
	}
}

// Suspect counts one early acknowledgement that the server's counter cannot show.
func (a *EarlyAnswers) Suspect(reason string) {
	a.incident.Store(&reason)
	a.add(1)
}

func (a *EarlyAnswers) add(n int64) {
	a.total.Add(n)
	a.unread.Add(n)
	select {
	case a.grown <- struct{}{}:
	default:
	}
}

// Prepare finds out whether the next server can load the guard's module.
func (a *EarlyAnswers) Prepare(ctx context.Context) { a.module.prepare(ctx) }

// Enforced reports whether clients are unable to end a commit's wait.
func (a *EarlyAnswers) Enforced() (bool, string) {
	enforced := a.unenforced == "" || a.module.usable.Load()
	if incident := a.incident.Load(); incident != nil {
		return enforced, *incident
	}
	if enforced {
		return true, ""
	}
	return false, a.unenforced
}

// Cancelled blocks until a wait has ended early, and returns how many have.
func (a *EarlyAnswers) Cancelled(ctx context.Context) (int64, error) {
	for {
		if n := a.unread.Swap(0); n > 0 {
			return n, nil
		}
		select {
		case <-a.grown:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
