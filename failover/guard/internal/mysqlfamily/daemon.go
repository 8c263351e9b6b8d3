package mysqlfamily

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/mysql/server"
	"tripod.dev/tripod/internal/retry"
)

// Daemon is one server process, and the guard's client of it.
type Daemon struct {
	*server.Client
	Child *process.Process
}

const (
	initFile = "init.sql"
	// shutdownTimeout is shorter than the default grace period of a pod.
	shutdownTimeout = 25 * time.Second
)

// ErrShutDown means that a server has exited cleanly before it accepted a connection.
var ErrShutDown = errors.New("the server has shut down")

// initFileArguments writes the init file, if there are statements for it.
func (p *Place) initFileArguments(statements []string) ([]string, error) {
	if len(statements) == 0 {
		return nil, nil
	}
	file, script := p.Volume.Path("tripod", initFile), "SET "+server.Unlogged+";\n"+strings.Join(statements, ";\n")+";\nCOMMIT;\n"
	return []string{"--init-file=" + file}, errors.Join(durable.WriteFile(file, []byte(script), 0o600), p.Own(file))
}

// Launch returns when the server has recovered and answers. After an error it has ended.
// The server runs the setup statements outside the binlog, before it becomes read-only or accepts a connection.
func Launch(ctx context.Context, p *Place, spec process.Spec, setup ...string) (*Daemon, error) {
	fixed, unread := p.FixedArguments()
	initArguments, err := p.initFileArguments(slices.Concat(p.guardAccountStatements(), setup))
	if err := errors.Join(unread, err); err != nil {
		return nil, err
	}
	spec.Args = slices.Concat(spec.Args, fixed, initArguments)
	spec.Files[1], spec.Files[2] = os.Stderr, cmp.Or(spec.Files[2], os.Stderr)
	child, err := p.startServer(ctx, spec)
	if err != nil {
		return nil, err
	}
	d := &Daemon{Client: server.Open(p.Local()), Child: child}
	err = retry.Poll(ctx, 20*time.Millisecond, func() (bool, error) {
		if d.Ended() {
			return false, fmt.Errorf("%s did not start; see the pod's log for the cause: %w", p.Product, cmp.Or(child.Err(), ErrShutDown))
		}
		return d.Exec(ctx, "DO 1") == nil, nil
	})
	if err != nil {
		d.Kill()
		return nil, err
	}
	return d, nil
}

// Ended reports whether the process has exited.
func (d *Daemon) Ended() bool {
	select {
	case <-d.Child.Done():
		return true
	default:
		return false
	}
}

// RememberCrash returns the error with which a replica's start has failed after Launch. If the server has crashed, it also
// records that the replica needs a new clone, because the same data would crash it at every start. InnoDB has done that
// with a failed assertion on the first read of a table after crash recovery. A kill says nothing about the data.
func (d *Daemon) RememberCrash(ctx context.Context, p *Place, failure error) error {
	if failure == nil {
		return nil
	}
	select {
	case <-d.Child.Done():
	case <-ctx.Done():
		return failure
	case <-time.After(time.Second): // the guard reaps a server just after its connections have closed
		return failure
	}
	if d.Child.Err() == nil || d.Child.Killed() {
		return failure
	}
	return p.RememberApplyFailure(fmt.Errorf("%s crashed while it started (%w): %w", p.Product, d.Child.Err(), failure))
}

// Kill returns when the process has exited.
func (d *Daemon) Kill() {
	d.Child.Signal(syscall.SIGKILL)
	<-d.Child.Done()
	d.Close()
}

// Terminate waits for a clean exit. After ctx has ended, it waits only for shutdownTimeout.
func (d *Daemon) Terminate(ctx context.Context) error {
	d.Close() // An open session delays MySQL's shutdown.
	d.Child.Signal(syscall.SIGTERM)
	select {
	case <-d.Child.Done():
	case <-ctx.Done():
	}
	select {
	case <-d.Child.Done():
		return d.Child.Err()
	case <-time.After(shutdownTimeout):
		return fmt.Errorf("the database has not shut down within %s", shutdownTimeout)
	}
}

// Go runs work until the database ends, or until stop is called; stop waits for it.
func (d *Daemon) Go(goroutines *sync.WaitGroup, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	goroutines.Go(func() {
		defer close(done)
		defer cancel()
		work(ctx)
	})
	goroutines.Go(func() {
		select {
		case <-d.Child.Done():
			cancel()
		case <-done:
		}
	})
	return func() { cancel(); <-done }
}
