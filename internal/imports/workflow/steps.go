package workflow

import (
	"context"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/internal/exit"
)

// InOrder runs steps until one fails.
func InOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Poll calls check until it returns true or an error.
func Poll(ctx context.Context, interval time.Duration, goal string, check func() (bool, error)) error {
	for {
		done, err := check()
		if done || err != nil && ctx.Err() == nil {
			return err
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return fmt.Errorf("the command stopped waiting until %s: %w", goal, context.Cause(ctx))
		}
	}
}

// Refusal is nil if there are no problems.
func Refusal(summary string, problems []string) error {
	if len(problems) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  - %s", summary, strings.Join(problems, "\n  - "))
}

// AwaitLowLag avoids a pause that would probably exceed its limit.
func AwaitLowLag(ctx context.Context, maxPause time.Duration, catchUp func(context.Context) error) error {
	var lag time.Duration
	for range 5 {
		began := time.Now()
		if err := catchUp(ctx); err != nil {
			return err
		}
		if lag = time.Since(began); lag < maxPause/2 {
			return nil
		}
	}
	return fmt.Errorf("the cutover has not started, because the Dataset is %v behind the source. Reduce the write load, or raise --max-pause",
		lag.Round(time.Millisecond))
}

// Reconnect repeats attempt after a cutover has lost a server. After the timeout, it returns exit.ErrUnknown.
func Reconnect(ctx context.Context, timeout time.Duration, reopenStatement string, attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	if Poll(ctx, 250*time.Millisecond, "both servers respond", func() (bool, error) {
		last = attempt(ctx)
		return last == nil, nil
	}) != nil {
		return fmt.Errorf("%w the outcome of the cutover, and both databases may be closed: %w. Repeat the command. "+
			"If the Dataset is permanently lost, run this on the source: %s", exit.ErrUnknown, last, reopenStatement)
	}
	return nil
}
