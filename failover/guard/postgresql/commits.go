package postgresql

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"regexp"
	"sync/atomic"
)

// waits tells the guard about commits that were answered, or shown to others,
// before their standbys had them.
type waits struct {
	cancelled atomic.Int64
	// more holds a token when cancelled has grown.
	more chan struct{}
	// stopping is true from an orderly stop on: the waits that it ends are answered
	// to nobody, and nobody is left to read what they wrote.
	stopping atomic.Bool
	// loose is why the database is without the module; nil if it has it.
	loose atomic.Pointer[string]
	// belowPrimary is true when the log has said that a replica's limits are too low.
	belowPrimary atomic.Bool
	// fatal is the last error of the log that ended a process.
	fatal atomic.Pointer[string]
}

func newWaits() *waits {
	w := &waits{more: make(chan struct{}, 1)}
	w.enforce(errors.New("the database has not started yet"))
	return w
}

func (w *waits) enforce(err error) {
	if err == nil {
		w.loose.Store(nil)
		return
	}
	reason := err.Error()
	w.loose.Store(&reason)
}

// Enforced says whether the running database holds every commit back until its standbys
// have it; if not, why not.
func (w *waits) Enforced() (enforced bool, reason string) {
	if why := w.loose.Load(); why != nil {
		return false, *why
	}
	return true, ""
}

// Cancelled returns how many waits have ended early since the last call; it blocks
// while there are none.
func (w *waits) Cancelled(ctx context.Context) (int64, error) {
	for {
		if n := w.cancelled.Swap(0); n > 0 {
			return n, nil
		}
		select {
		case <-w.more:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// What PostgreSQL says when it ends a commit's wait: for a cancel request or a
// time-out, and for the end of the session. It then goes on as if the standbys had
// the commit (src/backend/replication/syncrep.c, SyncRepWaitForLSN).
var (
	waitCancelled  = []byte("WARNING:  canceling wait for synchronous replication")
	waitTerminated = []byte("WARNING:  canceling the wait for synchronous replication")
)

// sqlState follows the severity of every message if log_error_verbosity is verbose.
var sqlState = regexp.MustCompile(`:  [0-9A-Z]{5}: `)

// withoutSQLState returns a copy of a line of the server log, as it is at the default verbosity.
func withoutSQLState(line []byte) []byte { return sqlState.ReplaceAllLiteral(line, []byte(":  ")) }

func (w *waits) read(line []byte) {
	line = withoutSQLState(line)
	if bytes.Contains(line, []byte("]  WARNING:  hot standby is not possible because of insufficient parameter settings")) {
		w.belowPrimary.Store(true)
	}
	// The server's own processes have no application name after the bracket.
	for _, level := range []string{"]  FATAL:  ", "]  PANIC:  "} {
		if _, why, found := bytes.Cut(line, []byte(level)); found {
			w.fatal.Store(new(string(bytes.TrimSpace(why))))
		}
	}
	if bytes.Contains(line, waitCancelled) || (bytes.Contains(line, waitTerminated) && !w.stopping.Load()) {
		w.cancelled.Add(1)
		select {
		case w.more <- struct{}{}:
		default:
		}
	}
}

// follow copies the database's log to out until the last process that writes it has
// ended. A line longer than the buffer is read in pieces.
func (w *waits) follow(log io.ReadCloser, out io.Writer) {
	defer log.Close()
	reader := bufio.NewReaderSize(log, 64<<10)
	for {
		line, err := reader.ReadSlice('\n')
		w.read(line)
		// The log must never hold the database up: what cannot be written is lost.
		_, _ = out.Write(line)
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return
		}
	}
}

// log returns where a database that starts now writes its log. The caller closes its
// end after the start.
func (e *Engine) log(recovery *recoveryLog) (*os.File, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	e.stopping.Store(false)
	e.belowPrimary.Store(false)
	e.fatal.Store(nil)
	e.waiting.Go(func() { e.follow(reader, io.MultiWriter(recovery, e.cells.log, os.Stderr)) })
	return writer, nil
}
