package switchboard

import (
	"context"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
)

// The pause before another try doubles from firstPause to longestPause.
const firstPause, longestPause = 100 * time.Millisecond, 10 * time.Second

// queue holds services as NAMESPACE/NAME.
type queue = workqueue.TypedRateLimitingInterface[string]

func newQueue() queue {
	return workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[string](firstPause, longestPause))
}

// work takes services from a queue in several goroutines until ctx ends, and puts back later
// those for which do is false. No two goroutines have the same service.
func work(ctx context.Context, queue queue, goroutines int, do func(ctx context.Context, service string) bool) {
	var running sync.WaitGroup
	for range goroutines {
		running.Go(func() {
			for {
				service, closed := queue.Get()
				if closed || ctx.Err() != nil {
					return
				}
				if do(ctx, service) {
					queue.Forget(service)
				} else {
					queue.AddRateLimited(service)
				}
				queue.Done(service)
			}
		})
	}
	<-ctx.Done()
	queue.ShutDown()
	running.Wait()
}
