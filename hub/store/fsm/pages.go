package fsm

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"golang.org/x/sys/unix"
)

// pagesInterval is how long pages of the database stay mapped that were read once.
const pagesInterval = time.Minute

// pages lets go of the database's pages in this process's memory. bbolt maps the whole
// file, and a page that was read once stays mapped, so that after an audit, a
// compaction or reads all over the history a member looks as large as its file, and
// the kernel takes such pages back later than others. The pages stay in the
// kernel's cache of the file; what is read again is mapped again, sixteen pages at a
// time, without reading the disk.
type pages struct {
	machine *Machine
	log     *slog.Logger
}

func (p *pages) run(ctx context.Context) {
	tick := time.NewTicker(pagesInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if err := p.machine.letGoOfPages(); err != nil {
				p.log.Debug("cannot release cached pages of the hub's database, so memory usage stays higher", "error", err)
			}
		}
	}
}

// letGoOfPages unmaps what was read of the database, for the moment.
func (s *Machine) letGoOfPages() error {
	path, err := filepath.EvalSymlinks(s.Path)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return fmt.Errorf("cannot find %s: %w", s.Path, err)
	}
	var failed error
	s.Use(func(b backend.Backend) {
		// As long as it is read bbolt maps the file nowhere else, and nothing else is
		// mapped where it was.
		reading := b.Snapshot()
		failed = letGo(path)
		if err := reading.Close(); failed == nil {
			failed = err
		}
	})
	return failed
}

func letGo(path string) error {
	maps, err := os.Open("/proc/self/maps")
	if err != nil {
		return fmt.Errorf("cannot read the process's memory mappings: %w", err)
	}
	defer func() { _ = maps.Close() }() // it was read
	mapped, err := mappingsOf(path, maps)
	if err != nil {
		return err
	}
	for _, m := range mapped {
		// The mapping is shared and never written through, so nothing is lost.
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("cannot release the memory pages of %s: %w", path, errno)
		}
	}
	return nil
}

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// mappingsOf reads where path is mapped, shared and for reading only, from a text in
// the form of /proc/PID/maps.
func mappingsOf(path string, maps io.Reader) ([]mapping, error) {
	var found []mapping
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		// start-end perms offset device inode path; only the path may have spaces.
		fields := strings.Fields(lines.Text())
		if len(fields) < 6 || fields[1] != "r--s" || !strings.HasSuffix(lines.Text(), " "+path) {
			continue
		}
		from, to, _ := strings.Cut(fields[0], "-")
		start, err1 := strconv.ParseUint(from, 16, 64)
		end, err2 := strconv.ParseUint(to, 16, 64)
		if err1 != nil || err2 != nil || end <= start {
			return nil, fmt.Errorf("internal error: the memory mapping of file %s has the invalid address range %q. Report this as a bug", path, fields[0])
		}
		found = append(found, mapping{uintptr(start), uintptr(end)})
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("cannot read the process's memory mappings: %w", err)
	}
	return found, nil
}

// ReleasePages lets go of the mapped pages now and then, until ctx ends.
func (s *Machine) ReleasePages(ctx context.Context) { (&pages{s, s.log}).run(ctx) }

// readAheadBytes is the kernel's default read-ahead window. The kernel shortens a larger request.
const readAheadBytes = 128 << 10

// readAhead asks the kernel to read a large value of the database in few requests. bbolt disables read-ahead, so
// every page that has left the page cache would otherwise cost one disk read.
func readAhead(value []byte) {
	page := os.Getpagesize()
	if len(value) < 2*page {
		return
	}
	unaligned := -int(reflect.ValueOf(value).Pointer()) & (page - 1)
	for chunk := range slices.Chunk(value[unaligned:], readAheadBytes) {
		_ = unix.Madvise(chunk, unix.MADV_WILLNEED) // Without the advice, the value is only read more slowly.
	}
}
