package switchboard

import (
	"context"
	"strings"
	"time"

	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
)

// The pause before another try doubles from firstPause to longestPause.
const firstPause, longestPause = 100 * time.Millisecond, 10 * time.Second

// queue holds services as NAMESPACE/NAME.
type queue = *workloop.Queue[string]

func newQueue(name string) queue {
	return workloop.New[string]("traffic-"+strings.ToLower(name), backoff.Exponential{Initial: firstPause, Max: longestPause})
}

// work retries the services for which do is false, until ctx ends.
func work(ctx context.Context, queue queue, workers int, do func(ctx context.Context, service string) bool) {
	_ = queue.Run(ctx, workers, func(ctx context.Context, service string) error { // It fails only without a name.
		if do(ctx, service) {
			return nil
		}
		return workloop.ErrRetry
	})
}
