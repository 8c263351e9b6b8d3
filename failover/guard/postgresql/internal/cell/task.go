package cell

import (
	"context"
	"time"

	"tripod.dev/tripod/internal/retry"
)

// task is work that outlasts a command.
type task[T any] struct {
	// key identifies the arguments of the work.
	key    string
	cancel context.CancelFunc
	done   chan struct{}
	value  T
	err    error
}

// startTask takes over a connection, and closes it when the work ends. The work waits for locks without a timeout.
func startTask[T any](key string, c conn, work func(context.Context) (T, error)) *task[T] {
	ctx, cancel := context.WithCancel(context.Background())
	t := &task[T]{key: key, cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(t.done)
		defer cancel()
		defer c.close()
		if t.err = c.exec(ctx, "SET lock_timeout = 0"); t.err == nil {
			t.value, t.err = work(ctx)
		}
	}()
	return t
}

func (t *task[T]) is(key string) bool { return t != nil && t.key == key }

// finished reports whether value and err may be read.
func (t *task[T]) finished() bool {
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// stop returns when the work has ended. The task may be nil.
func (t *task[T]) stop() {
	if t != nil {
		t.cancel()
		<-t.done
	}
}

// rest waits for some time, unless the context ends first.
func rest(ctx context.Context, duration time.Duration) error {
	if retry.Sleep(ctx, duration) != nil {
		return ctx.Err()
	}
	return nil
}
