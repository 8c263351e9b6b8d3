package mysqlfamily

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"tripod.dev/tripod/internal/retry"
)

// PollInterval is how often the guard looks at its running database, and a standby at its primary.
const PollInterval = 250 * time.Millisecond

// KeepUp calls step after every pause until ctx ends, and logs an error once for as long as it lasts.
func KeepUp(ctx context.Context, pause time.Duration, task string, step func() error) {
	var logged string
	retry.Every(ctx, pause, func() {
		err := step()
		if err != nil && err.Error() != logged && ctx.Err() == nil {
			slog.Warn("a background task of tripod-guard failed; retrying", "task", task, "error", err)
		}
		logged = fmt.Sprint(err)
	})
}
