package controller

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// commit writes a turn's effects in parallel; the package comment of failover explains why their order
// does not matter. It writes only the chosen informational updates. It reports whether something was
// committed, or was read again after a conflict.
func (c *Controller) commit(ctx context.Context, e failover.Effects, updates []client.Object) bool {
	var changed atomic.Bool
	var mu sync.Mutex
	var recorded []*v1alpha1.RecoveryRun
	var writes sync.WaitGroup
	write := func(obj client.Object, f func(context.Context) error, created bool) {
		release := c.concurrency.acquire()
		writes.Go(func() {
			defer release()
			if c.write(ctx, obj, f, created) {
				changed.Store(true)
			}
		})
	}
	for _, d := range e.Datasets {
		if !e.Reported[client.ObjectKeyFromObject(d)] {
			write(d, c.status(d), false)
		}
	}
	for _, s := range e.Services {
		write(s, c.status(s), false)
	}
	for _, k := range e.KeySpaces {
		write(k, c.status(k), false)
	}
	noted := byRun(e.Notes)
	for _, r := range e.Runs {
		if err := c.recorder.seal(r, noted[r.Name]); err != nil {
			c.log.Warn("could not add signed audit records to a run; the run continues", "run", r.Name, "error", err)
		}
		write(r, func(ctx context.Context) error {
			err := c.status(r)(ctx)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				recorded = append(recorded, r)
			}
			return err
		}, false)
	}
	for _, r := range e.Create {
		write(r, func(ctx context.Context) error { return c.client.Create(ctx, r) }, true)
	}
	for _, a := range updates {
		write(a, c.status(a), false)
	}
	writes.Wait()
	for _, r := range recorded {
		c.recorder.committed(r.Name)
		c.log.Info("saved the progress of a run", "run", r.Name, "phase", string(r.Status.Phase), "reason", r.Status.Reason)
		if len(noted[r.Name]) > 0 { // every change of phase is noted
			c.announce(ctx, r)
		}
	}
	return changed.Load()
}

func (c *Controller) status(obj client.Object) func(context.Context) error {
	return func(ctx context.Context) error { return c.cfg.Statuses.Update(ctx, obj) }
}

// write performs one write and caches its result.
func (c *Controller) write(ctx context.Context, obj client.Object, f func(context.Context) error, created bool) bool {
	bounded, cancel := context.WithTimeout(ctx, c.cfg.WriteTimeout)
	defer cancel()
	err := f(bounded)
	switch {
	case err == nil:
		c.objects.remember(obj, created)
		return true
	case apierrors.IsConflict(err), apierrors.IsAlreadyExists(err):
		if err := c.objects.refresh(bounded, obj); err != nil {
			c.log.Warn("the failover controller could not reload an object after an update conflict, and will retry",
				"object", client.ObjectKeyFromObject(obj).String(), "error", err)
			return false
		}
		return true
	case apierrors.IsNotFound(err), errors.Is(ctx.Err(), context.Canceled):
		return false
	}
	c.metrics.failedWrites.Inc()
	c.log.Warn("the failover controller could not save an object in the hub's API server, and will retry",
		"object", client.ObjectKeyFromObject(obj).String(), "error", err)
	return false
}
