package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// patience is how long work that grows with the database may show no progress.
	patience = 5 * time.Minute
	// defaultDeadline bounds any other command that has no deadline.
	defaultDeadline = 30 * time.Second
)

var errStalled = fmt.Errorf("the operation was canceled because it made no progress for %v", patience)

// Gauge measures the work under way and the volume. Its methods are called beside the
// engine's, each from one goroutine at a time.
type Gauge interface {
	// Progress returns the bytes of a copy, a rewind or a replay, or nil. active is true
	// when the database's processes have computed or used the disk since the last call.
	Progress() (bytes *agentv1.WorkProgress, active bool)
	// Room returns the size of the volume and its free bytes, or zeros.
	Room() (size, free int64)
}

// growsWithTheData is true for work that no number of minutes fits.
func growsWithTheData(cmd *agentv1.GuardCommand) bool {
	switch cmd.GetWork().(type) {
	case *agentv1.GuardCommand_Fence, *agentv1.GuardCommand_Close, *agentv1.GuardCommand_WaitFor, *agentv1.GuardCommand_SetOptions:
		return false
	}
	return true
}

// bounded carries a command out within its deadline, or for as long as it makes progress.
// The watch over the primary role is apart from both.
func (g worker) bounded(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.Divergence, error) {
	if !growsWithTheData(cmd) {
		timeout := time.Duration(cmd.GetDeadlineMillis()) * time.Millisecond
		if timeout <= 0 {
			timeout = defaultDeadline
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return g.carry(ctx, cmd)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		cancel(meter(g).awaitStall(ctx))
	}()
	divergence, err := g.carry(ctx, cmd)
	cancel(nil)
	<-watched
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		err = fmt.Errorf("%w: %w", errStalled, err)
	}
	return divergence, err
}

// meter reads the gauge into the guard's status.
type meter struct{ *Guard }

// awaitStall returns errStalled when the work under way stands still, and nil when ctx ends.
func (g meter) awaitStall(ctx context.Context) error {
	defer g.set(func() { g.progress = nil })
	tick := time.NewTicker(g.cfg.Tick)
	defer tick.Stop()
	var furthest int64
	for still := time.Duration(0); still < patience; still += g.cfg.Tick {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		bytes, active := g.parts.Gauge.Progress()
		if active || bytes.GetDoneBytes() > furthest {
			still, furthest = 0, max(furthest, bytes.GetDoneBytes())
		}
		g.set(func() { g.progress = bytes })
	}
	return errStalled
}

// watchRoom measures the volume until ctx ends. A disk that hangs must not hold up the
// sessions, which ask for proofs.
func (g meter) watchRoom(ctx context.Context) {
	g.everyTick(ctx, func() {
		size, free := g.parts.Gauge.Room()
		g.set(func() { g.size, g.free = size, free })
	})
}

// watchArchiver reads the sidecar's status in its own goroutine, because the volume may stall.
func (g meter) watchArchiver(ctx context.Context) {
	if g.parts.ArchiverStatus != nil {
		g.everyTick(ctx, func() {
			status := g.parts.ArchiverStatus()
			g.mu.Lock()
			defer g.mu.Unlock()
			g.archiver = status
		})
	}
}
