package guard

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	replica = agentv1.DatabaseMode_DATABASE_MODE_REPLICA
	primary = agentv1.DatabaseMode_DATABASE_MODE_PRIMARY
)

// carry does an admitted command.
func (g worker) carry(ctx context.Context, cmd *agentv1.GuardCommand) (*agentv1.Divergence, error) {
	g.parts.Unqueryable.StopServingWAL() // any command may need the database's port, or change its WAL
	switch w := cmd.GetWork().(type) {
	case *agentv1.GuardCommand_StartPrimary:
		return nil, g.startPrimary(ctx, cmd.GetEpoch(), w.StartPrimary)
	case *agentv1.GuardCommand_StartReplica:
		g.set(func() { g.following = cmd })
		return nil, g.startReplica(ctx, w.StartReplica)
	case *agentv1.GuardCommand_Promote:
		return nil, g.promote(ctx, cmd.GetEpoch(), w.Promote.GetSettings())
	case *agentv1.GuardCommand_Fence:
		return nil, g.proveStopped(ctx)
	case *agentv1.GuardCommand_Stop:
		return nil, g.stop(ctx)
	case *agentv1.GuardCommand_ServeWal:
		return nil, g.serveWAL(ctx)
	case *agentv1.GuardCommand_Close:
		return nil, g.close(ctx)
	case *agentv1.GuardCommand_Measure:
		if !g.formed() {
			return &agentv1.Divergence{Measured: true, Empty: true}, nil
		}
		return g.parts.Copier.Measure(ctx, w.Measure.GetSource())
	case *agentv1.GuardCommand_Rewind:
		return nil, g.rewind(ctx, cmd.GetEpoch(), w.Rewind)
	case *agentv1.GuardCommand_Copy:
		return nil, g.copy(ctx, cmd.GetEpoch(), w.Copy)
	case *agentv1.GuardCommand_InstallRestore:
		return nil, g.installRestore(cmd.GetEpoch(), w.InstallRestore)
	case *agentv1.GuardCommand_WaitFor:
		return nil, g.waitFor(ctx, w.WaitFor)
	case *agentv1.GuardCommand_SetOptions:
		return nil, g.setOptions(ctx, w.SetOptions.GetOptions())
	}
	return nil, ErrRefused
}

// begin marks the database as mode before anything could make it so, and
// checks the proof once more: the work before may have taken its time.
// It completes the standbys in s from the memory.
func (g worker) begin(mode agentv1.DatabaseMode, epoch int64, s *agentv1.DatabaseSettings) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	asked := s.GetWaitFor()
	if s.WaitFor, s.Alternates = nil, nil; mode == primary {
		if err := g.core.proven(epoch, g.cfg.Clock()); err != nil {
			return err
		}
		s.WaitFor, s.Alternates = g.core.Waits(g.cfg.Identity.Cluster, asked), g.core.alternates()
	}
	g.core.SetMode(mode)
	wake(g.rearm)
	g.lastStop = ""
	return nil
}

func (g worker) startPrimary(ctx context.Context, epoch int64, w *agentv1.StartPrimary) error {
	s := w.GetSettings()
	if g.mode() == primary {
		enforced := g.enforced()
		g.set(func() { g.core.memory.becamePrimary(epoch, enforced) })
		return g.configure(ctx, epoch, s)
	}
	if g.mode() == replica {
		return fmt.Errorf("the database is running as a standby, so it must be promoted instead of started as the primary: %w", ErrRefused)
	}
	if w.GetForm() {
		if err := g.parts.Vacant(); err != nil {
			return err
		}
		if err := g.parts.Copier.Form(ctx, s); err != nil {
			return err
		}
		g.set(func() { g.core.memory.Formed = true })
		if err := g.save(); err != nil {
			return err
		}
	}
	var witnesses []string
	g.set(func() { witnesses = restartWitnesses(g.core.memory, g.core.claim.GetPeers(), epoch) })
	if err := g.restart.run(ctx, epoch, witnesses); err != nil {
		g.stopped(err)
		return err
	}
	g.parts.Waits.Prepare(ctx)
	if err := g.begin(primary, epoch, s); err != nil {
		return err
	}
	enforced := g.enforced()
	g.set(func() { g.core.memory.becamePrimary(epoch, enforced) })
	if err := g.save(); err != nil {
		g.stopped(err)
		return err
	}
	g.set(func() { g.health.starting, g.health.startBegan = !w.GetForm(), g.cfg.Clock() })
	defer g.set(func() { g.health.starting = false })
	if err := g.parts.Engine.Start(ctx, primary, s, g.exits()); err != nil {
		return g.abandon(err)
	}
	g.serves(s)
	return nil
}

// abandon kills what a failed start may have left running.
func (g worker) abandon(err error) error {
	if left := g.kill("the database failed to start. See its pod's log"); len(left) > 0 {
		return fmt.Errorf("%w; %d processes survived SIGKILL", err, len(left))
	}
	g.stopped(err)
	return err
}

func (g worker) configure(ctx context.Context, epoch int64, s *agentv1.DatabaseSettings) error {
	if err := g.begin(primary, epoch, s); err != nil {
		return err
	}
	return g.parts.Engine.Configure(ctx, s)
}

func (g worker) startReplica(ctx context.Context, w *agentv1.StartReplica) error {
	s := w.GetSettings()
	running := g.mode() == replica
	if !running {
		g.parts.Waits.Prepare(ctx)
	}
	if err := g.begin(replica, 0, s); err != nil {
		return err
	}
	g.set(func() { g.core.memory.becameReplica(s.GetPrimaryAddress(), w.GetLineage(), g.core.claim) })
	if running {
		return g.parts.Engine.Configure(ctx, s)
	}
	if err := g.save(); err != nil {
		g.stopped(err)
		return err
	}
	if err := g.parts.Engine.Start(ctx, replica, s, g.exits()); err != nil {
		return g.abandon(err)
	}
	return nil
}

// promote records the epoch as held before the database accepts a write: a
// guard that dies in between finds a copy that is never the target of a
// resynchronisation at that epoch.
func (g worker) promote(ctx context.Context, epoch int64, s *agentv1.DatabaseSettings) error {
	enforced := g.enforced()
	if g.mode() == primary {
		g.set(func() { g.core.memory.becamePrimary(epoch, enforced) })
		return g.configure(ctx, epoch, s)
	}
	if err := g.begin(primary, epoch, s); err != nil {
		return err
	}
	g.set(func() {
		g.core.memory.holds(epoch, enforced)
		g.core.memory.WaitsFor = slices.Clone(s.GetWaitFor())
	})
	if err := g.save(); err != nil {
		return g.abandon(err)
	}
	if err := g.parts.Engine.Promote(ctx, s); err != nil {
		return g.abandon(err)
	}
	g.serves(s)
	g.set(func() { g.core.memory.becamePrimary(epoch, enforced) })
	return nil
}

func (g worker) stop(ctx context.Context) error {
	g.set(func() { g.serving, g.following = nil, nil })
	if g.mode() == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		return nil
	}
	if err := g.parts.Engine.Stop(ctx); err != nil {
		if errors.Is(context.Cause(ctx), errStalled) && len(g.kill("the database was killed because its shutdown made no progress")) == 0 {
			g.stopped(nil)
		}
		return fmt.Errorf("cannot shut the database down cleanly: %w", err)
	}
	g.set(func() { g.lastStop = "the database was shut down cleanly" })
	g.stopped(nil)
	return nil
}

// close stops the primary in order and tells where its log ends. One that does
// not end in time is killed, so that it can be opened again.
func (g worker) close(ctx context.Context) error {
	g.set(func() { g.position, g.branch, g.serving = "", 0, nil })
	if err := g.parts.Engine.Stop(ctx); err != nil {
		if left := g.kill("the database did not shut down cleanly"); len(left) > 0 {
			return fmt.Errorf("shut the database down cleanly: %w; %d processes survived SIGKILL", err, len(left))
		}
		g.stopped(nil)
		return fmt.Errorf("cannot shut the database down cleanly: %w", err)
	}
	g.set(func() { g.lastStop = "the database was shut down by a switchover" })
	g.stopped(nil)
	position, branch, err := g.parts.Copier.Position(ctx)
	if err != nil {
		return fmt.Errorf("cannot read the final WAL or binlog position: %w", err)
	}
	g.set(func() { g.position, g.branch = position, branch })
	return nil
}

func (g worker) rewind(ctx context.Context, epoch int64, w *agentv1.RewindCopy) error {
	g.set(func() { g.core.memory.Torn = true })
	if err := g.save(); err != nil {
		return err
	}
	torn, err := g.parts.Copier.Rewind(ctx, w.GetSource(), epoch)
	g.set(func() {
		g.core.memory.Torn = torn
		if err == nil {
			g.core.memory.rewound(w.GetSource())
		}
	})
	return err
}

func (g worker) copy(ctx context.Context, epoch int64, w *agentv1.FreshCopy) error {
	if !g.formed() {
		if err := g.parts.Vacant(); err != nil {
			return err
		}
	}
	err := g.parts.Copier.Copy(ctx, w.GetSource(), epoch, w.GetKeepAside())
	if err == nil {
		id := rand.Text()
		g.set(func() {
			g.core.memory.copied(w.GetSource())
			g.core.memory.CopyID = id
		})
	}
	return err
}

// waitFor writes down that a standby is no longer surely waited for before the
// database stops waiting; Admit has changed the memory and do has saved it.
func (g worker) waitFor(ctx context.Context, w *agentv1.WaitFor) error {
	if g.mode() != primary {
		return errors.New("the primary stopped before its synchronous standbys could be changed")
	}
	return g.parts.Engine.Configure(ctx, &agentv1.DatabaseSettings{WaitFor: w.GetStandbys(), Alternates: w.GetAlternates(), Cluster: g.cfg.Identity.Cluster})
}

func (g worker) setOptions(ctx context.Context, options map[string]string) error {
	if g.mode() == agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		return errors.New("the database stopped before its new settings could be applied")
	}
	g.set(func() {
		if g.serving != nil {
			g.serving.Options = options
		}
	})
	return g.parts.Tuner.SetOptions(ctx, options)
}
