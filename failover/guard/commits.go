package guard

import (
	"context"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Waits tells about the waits of commits for their standbys. Its methods but Prepare
// may be called at any moment.
type Waits interface {
	// Prepare finds out what Enforced will say of the database that starts next. It
	// is called while none runs.
	Prepare(ctx context.Context)
	// Enforced says whether the database holds every commit back until its standbys
	// have it, whatever its clients do; if not, why not.
	Enforced() (enforced bool, reason string)
	// Cancelled returns how many waits have ended early since the last call; it
	// blocks while there are none and ctx has not ended.
	Cancelled(ctx context.Context) (int64, error)
}

// enforced is asked before the database accepts its first write at an epoch.
func (g *Guard) enforced() bool {
	enforced, _ := g.parts.Waits.Enforced()
	return enforced
}

// countCancelled remembers waits that ended early until ctx ends. The guard does not
// hold such an answer back: it hears of it from the database's log.
func (g *Guard) countCancelled(ctx context.Context) {
	for {
		n, err := g.parts.Waits.Cancelled(ctx)
		if err != nil {
			return
		}
		g.set(func() {
			g.core.memory.Commits.Cancelled += n
			g.core.memory.Commits.Last = time.Now()
		})
		if err := g.save(); err != nil {
			g.cfg.Log.Error("cannot record that commits were acknowledged before the synchronous standbys received them",
				"dataset", g.cfg.Identity.Key(), "commits", n, "error", err)
		}
		g.notify()
	}
}

// facts are about the last epoch that this copy held.
func (c Commits) facts(reason string) *agentv1.CommitFacts {
	f := &agentv1.CommitFacts{Epoch: c.Epoch, Enforced: c.Enforced, CancelledWaits: c.Cancelled, Reason: reason}
	if !c.Last.IsZero() {
		f.LastCancelledUnix = c.Last.Unix()
	}
	return f
}
