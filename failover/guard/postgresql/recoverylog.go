package postgresql

import (
	"regexp"
	"strconv"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/process"
)

// snapshotGrace is how long the postmaster may take to accept connections after recovery has allowed them.
const snapshotGrace = time.Second

// The server's own processes have no application name after the process ID.
var (
	consistentLine = regexp.MustCompile(`^[^\[]*\[\d+\]  LOG:  consistent recovery state reached`)
	// A standby asks for more WAL only after it has replayed what is on its volume.
	needsWALLine      = regexp.MustCompile(`^[^\[]*\[\d+\]  (LOG:  waiting for WAL to become available|FATAL:  .*could not (connect to the primary server|start WAL streaming))`)
	streamingLine     = regexp.MustCompile(`^[^\[]*\[(\d+)\]  LOG:  (?:started streaming WAL from primary|restarted WAL streaming) at \S+ on timeline (\d+)`)
	receiverTitle     = regexp.MustCompile(`^postgres: (?:\S+: )?walreceiver *(?:streaming ([0-9A-F]+/[0-9A-F]+)|restarting at \S+)? *$`)
	idleReceiverTitle = regexp.MustCompile(`^postgres: (?:\S+: )?walreceiver idle`)
)

// recoveryLog follows the recovery of one start of a standby in its server log. It is safe for concurrent use.
type recoveryLog struct {
	mu                   sync.Mutex
	consistent, needsWAL bool
	// replayedAt is when both had become true.
	replayedAt  time.Time
	receiverPID int
	timeline    int64
	missing     missingWAL
}

// Write takes one line of the server log.
func (r *recoveryLog) Write(written []byte) (int, error) {
	r.read(withoutSQLState(written), time.Now())
	return len(written), nil
}

func (r *recoveryLog) read(line []byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := streamingLine.FindSubmatch(line); found != nil {
		r.receiverPID, _ = strconv.Atoi(string(found[1]))
		r.timeline, _ = strconv.ParseInt(string(found[2]), 10, 64)
		r.needsWAL, r.missing.streamed = true, true
	}
	if r.replayedAt.IsZero() {
		r.consistent = r.consistent || consistentLine.Match(line)
		if r.needsWAL = r.needsWAL || needsWALLine.Match(line); r.consistent && r.needsWAL {
			r.replayedAt = now
		}
	}
	if r.needsWAL && !r.consistent {
		r.missing.read(line, now)
	}
}

// waitsForSnapshot is true when a standby would accept connections by now, if the WAL on its volume allowed that.
func (r *recoveryLog) waitsForSnapshot(now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.replayedAt.IsZero() && now.Sub(r.replayedAt) >= snapshotGrace
}

// receiver reports whether the WAL receiver is streaming. flushed is zero until the receiver has flushed new WAL.
// It comes from the process title, because the WAL files do not show how much of an incomplete record has arrived.
func (r *recoveryLog) receiver() (streaming bool, flushed wal.LSN, timeline int64) {
	r.mu.Lock()
	pid, timeline := r.receiverPID, r.timeline
	r.mu.Unlock()
	found := receiverTitle.FindStringSubmatch(process.Title(pid))
	if found == nil {
		return false, 0, 0
	}
	flushed, _ = wal.ParseLSN(found[1])
	return true, flushed, timeline
}

// receiverIdle is true while the WAL receiver has reached the end of a timeline, and waits until that is replayed.
func (r *recoveryLog) receiverIdle() bool {
	r.mu.Lock()
	pid := r.receiverPID
	r.mu.Unlock()
	return idleReceiverTitle.MatchString(process.Title(pid))
}
