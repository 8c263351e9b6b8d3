package controller

import (
	"context"
	"slices"
	"time"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Wake triggers the next turn immediately. It never blocks.
func (c *Controller) Wake() { signal(c.woken) }

// EndIdle triggers the next turn within Config.Tick. It never blocks. Inputs that change constantly in a large fleet use it instead of Wake.
func (c *Controller) EndIdle() { signal(c.idleEnded) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (c *Controller) objectChanged(changed any) {
	switch object := changed.(type) {
	case *v1alpha1.Placement, *v1alpha1.ReleaseOrder: // no failover waits for them
		c.EndIdle()
	case *v1alpha1.Approval:
		if !isForRelease(object) {
			c.Wake()
		}
	default:
		c.Wake()
	}
}

// isIdle is true for a full turn that has found a healthy fleet and wants nothing. The engine then waits only for timeouts
// that are measured in seconds, such as that of a hold.
func isIdle(s *failover.Snapshot, e failover.Effects) bool {
	for _, class := range e.Detection.Classes {
		if class != failover.Healthy {
			return false
		}
	}
	wanted := len(e.Create) + len(e.Runs) + len(e.Datasets) + len(e.Services) + len(e.Applications) + len(e.Plans) + len(e.KeySpaces) +
		len(e.Commands) + len(e.Hooks) + len(e.Besides)
	return wanted == 0 && !s.Brief && !slices.ContainsFunc(s.Runs, func(r *v1alpha1.RecoveryRun) bool { return !failover.Finished(r.Status.Phase) })
}

// awaitNextTurn returns at the next change or deadline after a turn that began at an uptime. It is false when ctx has ended.
func (c *Controller) awaitNextTurn(ctx context.Context, began time.Duration) bool {
	next, idleEnded := c.next, (<-chan struct{})(nil)
	if c.idle && c.cfg.IdleTick > 0 {
		next, idleEnded = min(began+c.cfg.IdleTick, c.nextExpiry), c.idleEnded
	}
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(next - c.uptime()):
			return true
		case <-c.woken:
			return true
		case <-idleEnded:
			next, idleEnded = c.next, nil
		}
	}
}
