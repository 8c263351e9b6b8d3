package postgresql

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/failover/guard/process"
)

// StandbyPosition implements guard.LogComparer. It returns the replayed position, because the received one can lie
// within a record that a crashed primary has never completed.
func (e *Copies) StandbyPosition(ctx context.Context, address string) (string, error) {
	conninfo, err := e.conninfo(address, "replication=database")
	if err != nil {
		return "", err
	}
	// The position is read last, so it is not from an earlier timeline than the one that is reported.
	out, err := e.tool(ctx, "", "psql", "-X", "-w", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-d", conninfo,
		"-c", "IDENTIFY_SYSTEM", "-c", "SELECT pg_last_wal_replay_lsn()")
	if err != nil {
		return "", err
	}
	return strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", "|"), nil
}

// LostLog implements guard.LogComparer.
func (e *Copies) LostLog(ctx context.Context, positions []string) (string, error) {
	c, err := e.control(ctx)
	if err != nil {
		return "", err
	}
	// Until the first checkpoint after a promotion, the redo position is on the previous timeline.
	end := max(c.redo, c.recovered)
	stats, err := e.readLog(ctx, c.timeline, end)
	if err != nil {
		return "", err
	}
	if stats != nil {
		end = stats.end
	}
	for _, position := range positions {
		if !strings.HasPrefix(position, fmt.Sprintf("%s|%d|", c.system, c.timeline)) {
			continue
		}
		if replayed, err := wal.ParseLSN(position[strings.LastIndex(position, "|")+1:]); err == nil && replayed > end {
			return fmt.Sprintf("the WAL from %s to %s", end, replayed), nil
		}
	}
	return "", nil
}

// overwroteFile in pg_wal marks a primary whose new WAL has overwritten a part of a standby's. The two then seem to share
// that WAL, although neither can replay past it, so only a clone repairs this replica. A clone does not copy pg_wal.
const overwroteFile = "tripod.overwrote-standby"

// stopAfterLostWAL stops a primary whose standby is ahead, but did not answer before the start. The next start is refused.
func (e *Engine) stopAfterLostWAL(primary *process.Process) {
	fmt.Fprintln(os.Stderr, "tripod-guard: stopping the primary, because it has lost WAL that a standby has replayed")
	if err := e.writeOwned(e.data("pg_wal", overwroteFile), nil, 0o600); err != nil {
		fmt.Fprintln(os.Stderr, "tripod-guard: cannot record that this replica needs a clone before it can be a standby:", err)
	}
	primary.Signal(syscall.SIGQUIT)
}

const (
	// sampleBytes is enough WAL to include a record's checksum or a page's content.
	sampleBytes = 512
	// maxPadding is the default size of a segment. It limits the memory that a larger one needs.
	maxPadding = 16 << 20
)

// sampleWAL returns the last bytes of WAL before end, and their position. It omits the padding after a segment switch.
func (e *Copies) sampleWAL(timeline int64, end wal.LSN) (sample []byte, position string, err error) {
	segments, size, err := e.segments()
	if err != nil {
		return nil, "", err
	}
	name, _, found := stretch(segments, size, timeline, end-1)
	if !found || end == 0 {
		return nil, "", nil
	}
	used := int64(end-1)%size + 1
	length := min(used, maxPadding)
	content, err := e.readSegment(name, used-length, length)
	if err != nil {
		return nil, "", fmt.Errorf("cannot read the end of the WAL in %s: %w", name, err)
	}
	content = bytes.TrimRight(content, "\x00")
	offset := max(0, len(content)-sampleBytes)
	return bytes.Clone(content[offset:]), (end - wal.LSN(length) + wal.LSN(offset)).String(), nil
}
