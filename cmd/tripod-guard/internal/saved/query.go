package saved

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard"
)

const (
	pingInterval    = 100 * time.Millisecond
	shutdownTimeout = 30 * time.Second
	// logTailBytes is how much of the server's log an error quotes.
	logTailBytes = 2000
)

// Query runs a client with this process's standard streams against a temporary server on a saved database.
// An empty name selects the only saved database. options are server settings of the form NAME=VALUE.
func (s Store) Query(ctx context.Context, name string, options, client []string) error {
	entry, err := s.findDatabase(name)
	if err != nil {
		return err
	}
	lock, err := s.lock()
	if err != nil {
		return err
	}
	defer lock.Close()
	data := guard.SavedData{Volume: s.Volume, Directory: entry.Path, Scratch: filepath.Join(s.Volume, "tripod", "query")}
	for _, option := range options {
		data.Options = append(data.Options, "--"+option)
	}
	defer os.RemoveAll(data.Scratch)
	log, err := s.prepare(data)
	if err != nil {
		return fmt.Errorf("cannot prepare the temporary server's directories: %w", err)
	}
	defer log.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	data.Command = func(path string, args ...string) *exec.Cmd {
		c := exec.CommandContext(ctx, path, args...)
		c.Dir, c.Env, c.Stdout, c.Stderr = data.Scratch, append(os.Environ(), "LC_ALL=C"), log, log
		c.ExtraFiles = []*os.File{lock} // a backend that outlives this process keeps the lock
		c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: s.Place.User, Pdeathsig: syscall.SIGKILL}
		return c
	}
	server, err := s.Kind.OpenSaved(s.Place, data)
	if err == nil {
		exited := serve(server)
		defer func() { cancel(); <-exited }() //nolint:errcheck // The server was cancelled.
		err = awaitReady(server, exited)
	}
	if err != nil {
		text, _ := os.ReadFile(log.Name())
		return fmt.Errorf("cannot start a server on the saved data %s: %w\n%s", entry.Name, err, text[max(0, len(text)-logTailBytes):])
	}
	return runClient(ctx, server, client)
}

func (s Store) findDatabase(name string) (Entry, error) {
	if s.Kind.OpenSaved == nil {
		return Entry{}, fmt.Errorf("the driver %s cannot query saved data", s.Kind.Name)
	}
	if name != "" {
		entry, err := s.find(name)
		if err == nil && !entry.Database {
			err = fmt.Errorf("%s contains only WAL or binlog files. Read them with pg_waldump or mariadb-binlog", entry.Path)
		}
		return entry, err
	}
	entries, err := s.List()
	if err != nil {
		return Entry{}, err
	}
	if entries = slices.DeleteFunc(entries, func(e Entry) bool { return !e.Database }); len(entries) != 1 {
		return Entry{}, fmt.Errorf("the volume has %d saved databases, and a query without a name requires exactly one. "+
			"To see the names: tripod-guard saved list", len(entries))
	}
	return entries[0], nil
}

// prepare gives the database's user access to the directories, and creates the server's log file.
func (s Store) prepare(data guard.SavedData) (*os.File, error) {
	// A pod's fsGroup adds group permissions, which PostgreSQL rejects.
	err := errors.Join(os.RemoveAll(data.Scratch), os.Mkdir(data.Scratch, 0o700), os.Chmod(data.Directory, 0o700))
	if user := s.Place.User; user != nil {
		err = errors.Join(err, os.Chown(data.Scratch, int(user.Uid), int(user.Gid)), os.Chmod(s.root(), 0o711), os.Chmod(filepath.Dir(data.Directory), 0o711))
	}
	if err != nil {
		return nil, err
	}
	return os.OpenFile(filepath.Join(data.Scratch, "server.log"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

// serve runs the server until its context ends. The channel delivers the result, and is then closed.
func serve(server guard.SavedServer) <-chan error {
	c, exited := server.Process, make(chan error, 1)
	c.Cancel, c.WaitDelay = func() error { return c.Process.Signal(server.StopSignal) }, shutdownTimeout
	go func() {
		defer close(exited)
		exited <- c.Run()
	}()
	return exited
}

// awaitReady has no timeout, because the duration of crash recovery depends on the data.
func awaitReady(server guard.SavedServer, exited <-chan error) error {
	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()
	for {
		if err := server.Client("", server.PingArgs...).Run(); !errors.As(err, new(*exec.ExitError)) {
			return err
		}
		select {
		case err := <-exited:
			return errors.Join(errors.New("the server exited"), err)
		case <-ticker.C:
		}
	}
}

func runClient(ctx context.Context, server guard.SavedServer, args []string) error {
	var name string
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name, args = args[0], args[1:]
	}
	// Ctrl-C cancels a statement in an interactive client, and must not stop the server.
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	client := server.Client(name, args...)
	client.Stdin, client.Stdout, client.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := client.Start(); err != nil {
		return fmt.Errorf("cannot start the client: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = client.Process.Kill() })()
	if err := client.Wait(); err != nil {
		return fmt.Errorf("the client failed: %w", err)
	}
	return nil
}
