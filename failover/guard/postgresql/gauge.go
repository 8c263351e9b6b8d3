package postgresql

import (
	"context"
	"encoding/binary"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/failover/guard/process"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

var (
	// transferred is a line of pg_basebackup's and pg_rewind's --progress.
	transferred = regexp.MustCompile(`(\d+)/(\d+) kB \(`)
	// replaying is the title of the process that replays the log.
	replaying = regexp.MustCompile(`startup recovering ([0-9A-F]{24})`)
)

// Gauge implements guard.Gauge.
type Gauge struct {
	*place
	activity process.Activity
}

// NewGauge measures the work on an engine's copy.
func NewGauge(e *Engine) *Gauge { return &Gauge{place: e.place} }

// Progress counts a transfer in bytes, and a replay in positions of the log.
func (g *Gauge) Progress() (*agentv1.WorkProgress, bool) {
	titles, active := g.activity.Look()
	for _, title := range titles {
		if found := replaying.FindStringSubmatch(title); found != nil {
			return g.replay(segment{name: found[1]}), active
		}
	}
	return g.transferred.Load(), active
}

func (g *Gauge) replay(at segment) *agentv1.WorkProgress {
	segments, size, _ := g.segments()
	for _, s := range slices.Backward(segments) {
		if g.holdsLog(s, size) {
			return &agentv1.WorkProgress{DoneBytes: at.start(size), TotalBytes: s.start(size) + size}
		}
	}
	return nil
}

// Room returns the size of the volume and its free bytes, or zeros.
func (p *volumeFiles) Room() (size, free int64) { return diskSpace(p.volume.Path()) }

// diskSpace returns the size and the free bytes of the file system that holds path, or zeros.
func diskSpace(path string) (size, free int64) {
	var stat unix.Statfs_t
	if err := unix.Statfs(path, &stat); err != nil {
		return 0, 0
	}
	return int64(stat.Blocks) * stat.Frsize, int64(stat.Bavail) * stat.Frsize
}

// transfer runs pg_basebackup or pg_rewind and keeps its progress for the gauge.
func (e *Copies) transfer(ctx context.Context, name string, args ...string) error {
	defer e.transferred.Store(nil)
	spec := e.toolSpec(name, append(args, "--progress")...)
	spec.Progress = func(line string) bool {
		found := transferred.FindStringSubmatch(line)
		if found != nil {
			done, _ := strconv.ParseInt(found[1], 10, 64)
			total, _ := strconv.ParseInt(found[2], 10, 64)
			e.transferred.Store(&agentv1.WorkProgress{DoneBytes: done << 10, TotalBytes: total << 10})
		}
		return found != nil
	}
	_, err := e.processes.Output(ctx, spec, "")
	return err
}

// start is the position at which a segment of the given size begins.
func (s segment) start(size int64) int64 {
	upper, _ := strconv.ParseInt(s.name[8:16], 16, 64)
	lower, _ := strconv.ParseInt(s.name[16:], 16, 64)
	return upper<<32 + lower*size
}

// holdsLog is false for a segment that PostgreSQL has made or recycled for later: the header
// of its first page has another position than its name. An unreadable segment may hold log.
func (p *programs) holdsLog(s segment, size int64) bool {
	const pageAddress = 8 // offset of xlp_pageaddr
	file, err := nofollow.Open(p.data("pg_wal", s.name))
	if err != nil {
		return true
	}
	defer file.Close()
	var address [8]byte
	_, err = file.ReadAt(address[:], pageAddress)
	return err != nil || int64(binary.NativeEndian.Uint64(address[:])) == s.start(size)
}
