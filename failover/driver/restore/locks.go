package restore

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

const (
	// A new store is noticed within listEvery, and each is asked again after askEvery.
	listEvery, askEvery = 15 * time.Second, 5 * time.Minute
	askWithin           = 10 * time.Second
)

// Run implements driver.Runner: it notes on each store that is offered to policies for how long
// the store locks what is written to it, and keeps Velero from expiring backups by itself.
func (d *Driver) Run(ctx context.Context) error {
	if d.cluster.Client == nil {
		<-ctx.Done()
		return nil
	}
	ticker := time.NewTicker(listEvery)
	defer ticker.Stop()
	var holder sync.WaitGroup
	defer holder.Wait()
	holder.Go(func() { d.holdBackups(ctx) })
	for asked := map[types.UID]time.Time{}; ; {
		asked = d.noteLocks(ctx, asked)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// noteLocks takes and returns when each store has last answered.
func (d *Driver) noteLocks(ctx context.Context, asked map[types.UID]time.Time) map[types.UID]time.Time {
	listing, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	stores, err := d.cluster.Offered(listing)
	if err != nil {
		return asked // the agent tells of an API server that does not answer
	}
	next := map[types.UID]time.Time{}
	for i := range stores {
		store := &stores[i]
		if next[store.UID] = asked[store.UID]; time.Since(asked[store.UID]) < askEvery {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, askWithin)
		err := d.cluster.NoteLock(asking, store)
		cancel()
		if err == nil {
			next[store.UID] = time.Now()
		} else if ctx.Err() == nil {
			d.log.Warn("cannot determine the object lock settings of a backup store", "store", store.Name, "error", err)
		}
	}
	return next
}
