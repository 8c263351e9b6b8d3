package archiver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/staging"
	"tripod.dev/tripod/internal/archive"
)

// maxHandshakes bounds the connections that are being authenticated.
const maxHandshakes = 16

// RestoreServer runs a downloaded restore. On a guard's request, it stops the database, sends its files, and starts it again.
type RestoreServer struct {
	Driver Restorer
	Place  guard.Place
	// Address accepts connections once the database has reached its target. It also serves as the readiness probe, because the
	// database's own port may be open during the replay.
	Address string
	// Dataset is the name of the restored Dataset, and UID is the restore's.
	Dataset, UID string
	// Progress and Ready are the callbacks of Restorer.Recover.
	Progress func(archive.Progress)
	Ready    func(lastCommit time.Time)
}

// Run returns when ctx has ended, or the database has failed.
func (s *RestoreServer) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	guards := make(chan *staging.Channel)
	var listener net.Listener
	ready := func(lastCommit time.Time) {
		if listener == nil { // A guard may connect as soon as the restore is reported ready.
			var err error
			if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", s.Address); err != nil {
				group.Go(func() error { return fmt.Errorf("cannot listen for readiness probes: %w", err) })
				return
			}
			group.Go(func() error { return s.accept(ctx, listener, lastCommit, guards) })
		}
		s.Ready(lastCommit)
	}
	group.Go(func() error {
		for {
			recipient, err := s.serve(ctx, ready, guards)
			if recipient == nil {
				return err
			}
			s.send(ctx, recipient)
		}
	})
	return group.Wait()
}

// serve returns when the database has ended. The channel is nil unless it was stopped for a guard.
func (s *RestoreServer) serve(ctx context.Context, ready func(time.Time), guards <-chan *staging.Channel) (*staging.Channel, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- s.Driver.Recover(ctx, s.Place, s.Progress, ready) }()
	select {
	case err := <-ended:
		return nil, err
	case recipient := <-guards:
		stop()
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) { // BeginHistory fails if it needs a clean shutdown.
			slog.Warn("the restored database has not stopped cleanly", "error", err)
		}
		s.Place.Processes.KillAll()
		return recipient, nil
	}
}

func (s *RestoreServer) send(ctx context.Context, recipient *staging.Channel) {
	defer recipient.Close()
	defer context.AfterFunc(ctx, recipient.Close)()
	slog.Info("the restored database has stopped, so that a replica can copy it")
	if err := recipient.Send(s.Place.Volume.Path(), s.Driver.BeginHistory(ctx, s.Place)); err != nil {
		slog.Warn("cannot send the restored database to the replica", "error", err)
	}
}

// accept passes on the guards that have accepted the offer.
func (s *RestoreServer) accept(ctx context.Context, listener net.Listener, lastCommit time.Time, guards chan<- *staging.Channel) error {
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	acceptor, err := staging.NewAcceptor(staging.Identity{Secrets: s.Place.Secrets, Dataset: s.Dataset, Restore: s.UID})
	if err != nil {
		return err
	}
	var handshakes errgroup.Group
	handshakes.SetLimit(maxHandshakes)
	defer func() { _ = handshakes.Wait() }()
	for {
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("cannot accept a connection: %w", err)
		}
		if !handshakes.TryGo(func() error { s.greet(ctx, acceptor, conn, lastCommit, guards); return nil }) {
			_ = conn.Close()
		}
	}
}

func (s *RestoreServer) greet(ctx context.Context, acceptor *staging.Acceptor, conn net.Conn, lastCommit time.Time, guards chan<- *staging.Channel) {
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	channel, err := acceptor.Accept(conn)
	if err != nil { // Most connections are probes.
		return
	}
	if err := channel.Propose(staging.Offer{Bytes: sizeOf(s.Place.Volume.Path("data")), LastCommit: lastCommit}); err != nil {
		slog.Warn("a replica has declined the restored database", "error", err)
		channel.Close()
		return
	}
	select {
	case guards <- channel:
	case <-ctx.Done():
		channel.Close()
	}
}

// sizeOf ignores the files that the running database deletes meanwhile.
func sizeOf(directory string) (bytes int64) {
	_ = filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // The size is an estimate.
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}
