package order

import (
	"context"
	"fmt"
	"sync"

	"tripod.dev/tripod/failover/driver"
)

// Turns lets one call at a time change a dataset. The agent does not make a fence wait for the
// call that it has interrupted, and that call must not start a pod after the fence has looked.
// The zero value is ready.
type Turns struct{ byKey sync.Map }

// Take waits for the dataset's turn.
func (t *Turns) Take(ctx context.Context, d driver.Dataset) (done func(), err error) {
	stored, _ := t.byKey.LoadOrStore(d.Key(), make(chan struct{}, 1))
	turn, _ := stored.(chan struct{})
	select {
	case turn <- struct{}{}:
		return func() { <-turn }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("dataset %s: an earlier operation on this replica has not finished yet: %w", d.Key(), ctx.Err())
	}
}
