package postgresql

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"syscall"
	"time"

	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/internal/retry"
)

const (
	archiverPoll = 100 * time.Millisecond
	// archiverGrace is how long the archiver alone may delay a shutdown. It adds to a switchover's write pause.
	archiverGrace = 2 * time.Second
	// archiverKillDelay is how long an archive command may take to clean up after SIGTERM.
	archiverKillDelay = 500 * time.Millisecond
)

var (
	archiverTitle  = regexp.MustCompile(`^postgres: (\S+: )?archiver( |$)`)
	walSenderTitle = regexp.MustCompile(`^postgres: (\S+: )?walsender( |$)`)
)

// archiverStopper ends an archiver that delays a shutdown. PostgreSQL exits only after it has archived all
// WAL, although the shutdown checkpoint is written and replicated by then. The remaining WAL is archived
// after the next start, by PostgreSQL or as unarchivedWAL.
type archiverStopper struct {
	*place
	postmaster int
}

func (a archiverStopper) run(ctx context.Context) {
	var since time.Time
	for terminated := false; retry.Sleep(ctx, archiverPoll) == nil; {
		archiver := a.lastObstacle()
		if archiver == 0 {
			continue
		}
		if since.IsZero() {
			since = time.Now()
		}
		// The archiver leads a process group, which includes its command.
		switch waited := time.Since(since); {
		case terminated && waited >= archiverGrace+archiverKillDelay:
			_ = syscall.Kill(-archiver, syscall.SIGKILL)
		case !terminated && waited >= archiverGrace:
			fmt.Fprintln(os.Stderr, "tripod-guard: terminating the WAL archiver, because it delays the shutdown. The remaining WAL is archived after the next start")
			_ = syscall.Kill(-archiver, syscall.SIGTERM)
			terminated = true
		}
	}
}

// lastObstacle returns the archiver's process ID once the shutdown waits for nothing else, and 0 otherwise.
// A walsender exits when its standby has flushed the shutdown checkpoint.
func (a archiverStopper) lastObstacle() (archiver int) {
	if state, err := a.state(); err != nil || state != shutDown && state != shutDownInRecovery {
		return 0
	}
	for pid, title := range process.ChildTitles(a.postmaster) {
		if walSenderTitle.MatchString(title) {
			return 0
		}
		if archiverTitle.MatchString(title) {
			archiver = pid
		}
	}
	return archiver
}
