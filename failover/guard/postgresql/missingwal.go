package postgresql

import (
	"cmp"
	"fmt"
	"regexp"
	"time"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A standby that is not consistent at the end of its own WAL, as after a rewind, asks the primary for more, and retries
// forever. A guard that waited for such a start could neither follow another primary nor clone, so the start fails.

// missingWALTimeout is how long such a standby may ask for the same WAL record.
const missingWALTimeout = 15 * time.Second

var (
	missingWALLine  = regexp.MustCompile(`^[^\[]*\[\d+\]  LOG:  waiting for WAL to become available at (\S+)`)
	unreachableLine = regexp.MustCompile(`^[^\[]*\[\d+\]  FATAL:  .*(could not connect to the primary server|terminating walreceiver due to timeout)`)
)

// missingWAL is the record that recovery has last asked for without success.
type missingWAL struct {
	position    string
	first, last time.Time
	// streamed is true once the WAL receiver has connected. unreachable is true if a connection has failed since first.
	streamed, unreachable bool
}

// read takes one line of the server log.
func (m *missingWAL) read(line []byte, now time.Time) {
	if found := missingWALLine.FindSubmatch(line); found != nil {
		if position := string(found[1]); position != m.position {
			m.position, m.first, m.unreachable = position, now, false
		}
		m.last = now
	}
	m.unreachable = m.unreachable || unreachableLine.Match(line)
}

// primaryLacksIt is true if the primary has answered every request, but never with a usable record.
func (m *missingWAL) primaryLacksIt() bool { return m.streamed && !m.unreachable }

// stalled reports whether a standby that is not consistent has asked for one record for too long.
func (r *recoveryLog) stalled() (missingWAL, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing, !r.consistent && r.missing.last.Sub(r.missing.first) >= missingWALTimeout
}

// reportMissingWAL returns the error of a stalled start, and records a primary that cannot end the stall.
func (e *Engine) reportMissingWAL(m missingWAL, primary string) error {
	cause := "cannot reach the primary"
	if m.primaryLacksIt() {
		e.lackingSource, cause = primary, "the primary cannot supply it"
	}
	return fmt.Errorf("the standby needs the WAL at %s to become consistent, but %s. The last error in the pod's log is: %s",
		m.position, cause, *cmp.Or(e.fatal.Load(), new("none")))
}

func (p *place) lacksWALFrom(source *agentv1.SourceFacts) bool {
	return p.lackingSource != "" && p.lackingSource == source.GetAddress()
}

// unrecoverable is the divergence of a replica that only a clone can repair. A replica that has not been consistent since its
// rewind or clone has no data of its own. Any other may have transactions that a damaged primary has lost, so it needs an approval.
func unrecoverable(c control) *agentv1.Divergence {
	backupStart, err := wal.ParseLSN(c.fields["Backup start location"])
	unused := err == nil && backupStart > 0
	return &agentv1.Divergence{Measured: unused, Empty: unused, LacksWal: true}
}
