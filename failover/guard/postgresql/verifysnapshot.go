package postgresql

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/internal/nofollow"
	"tripod.dev/tripod/internal/sqlquote"
)

// A physical replica has the same transaction IDs as its primary, so it can read with a snapshot
// that the primary exported. The replica's guard writes that snapshot into pg_snapshots, in the
// format of ExportSnapshot in PostgreSQL's snapmgr.c, and imports it. Replay is never paused.

const (
	beginSnapshot   = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY"
	snapshotPoll    = 20 * time.Millisecond
	overflowTimeout = 10 * time.Second
)

// xidSnapshot says which transactions a snapshot sees: those before Xmax that are not Running.
type xidSnapshot struct {
	Xmin, Xmax uint32
	// Running includes subtransactions. It is incomplete when overflowed is true.
	Running    []uint32
	overflowed bool
	// header holds the lines that identify the exporting transaction, and file is the export's name.
	header, file string
}

func parseSnapshot(text string) (s xidSnapshot, err error) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		xid, invalid := strconv.ParseUint(value, 10, 32)
		switch name {
		case "vxid", "pid", "dbid", "iso", "ro":
			s.header += line
			continue
		case "xmin":
			s.Xmin = uint32(xid)
		case "xmax":
			s.Xmax = uint32(xid)
		case "xip", "sxp":
			s.Running = append(s.Running, uint32(xid))
		case "sof":
			s.overflowed = xid != 0
		case "xcnt", "sxcnt", "rec":
		default:
			invalid = errors.ErrUnsupported
		}
		if invalid != nil {
			return s, fmt.Errorf("this PostgreSQL version exports snapshots in an unknown format (%q)", line)
		}
	}
	slices.Sort(s.Running)
	return s, nil
}

// xidBefore compares transaction IDs modulo 2^32.
func xidBefore(a, b uint32) bool { return int32(a-b) < 0 }

// covers is true when every transaction that has ended in other has also ended in s. A replica
// must not read with any other snapshot: it would take a transaction whose commit it has not
// replayed for an aborted one, and record that in the hint bits of its rows.
func (s xidSnapshot) covers(other xidSnapshot) bool {
	if s.overflowed || xidBefore(s.Xmax, other.Xmax) {
		return false
	}
	return !slices.ContainsFunc(s.Running, func(xid uint32) bool {
		_, running := slices.BinarySearch(other.Running, xid)
		return xidBefore(xid, other.Xmax) && !running
	})
}

// format writes the snapshot as a replica exports one, with all running transactions in sxp.
func (s xidSnapshot) format(header string) []byte {
	text := fmt.Appendf(nil, "%sxmin:%d\nxmax:%d\nxcnt:0\nsof:0\nsxcnt:%d\n", header, s.Xmin, s.Xmax, len(s.Running))
	for _, xid := range s.Running {
		text = fmt.Appendf(text, "sxp:%d\n", xid)
	}
	return append(text, "rec:1\n"...)
}

// snapshot implements guard.PreparedSnapshot.
type snapshot struct {
	verifier
	// reader holds the snapshot. Between Prepare and Import, helper holds an older snapshot,
	// because PostgreSQL imports one only while a transaction protects its rows from vacuum.
	// Afterwards helper reads the current catalog.
	reader, helper localConn
	protecting     xidSnapshot
}

func (v verifier) openSnapshot(ctx context.Context, database string, start func(*snapshot) error) (s *snapshot, err error) {
	s = &snapshot{verifier: v}
	if s.reader, err = v.connect(ctx, database); err == nil {
		s.helper, err = v.connect(ctx, database)
	}
	if err == nil {
		err = start(s)
	}
	if err != nil {
		s.Close()
	}
	return s, err
}

// Export waits while a transaction has so many subtransactions that snapshots do not list them.
func (v verifier) Export(ctx context.Context, database string) (guard.Snapshot, []byte, error) {
	var position []byte
	s, err := v.openSnapshot(ctx, database, func(s *snapshot) error {
		ctx, cancel := context.WithTimeout(ctx, overflowTimeout)
		defer cancel()
		exported, err := s.beginWhen(ctx, func(x xidSnapshot) bool { return !x.overflowed })
		if exported.overflowed {
			return errors.New("a running transaction has more than 64 subtransactions. " +
				"Verify again after that transaction has ended")
		} else if err != nil {
			return err
		}
		position, err = json.Marshal(exported)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	return s, position, nil
}

func (v verifier) Prepare(ctx context.Context, database string, _ func()) (guard.PreparedSnapshot, error) {
	s, err := v.openSnapshot(ctx, database, func(s *snapshot) (err error) {
		s.protecting, err = s.begin(ctx, s.helper)
		return err
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (s *snapshot) Import(ctx context.Context, position []byte) error {
	var wanted xidSnapshot
	if err := json.Unmarshal(position, &wanted); err != nil {
		return fmt.Errorf("cannot read the primary's snapshot: %w", err)
	}
	if slices.Sort(wanted.Running); slices.ContainsFunc(append(wanted.Running, wanted.Xmax), func(xid uint32) bool { return xidBefore(xid, wanted.Xmin) }) {
		return errors.New("the snapshot that the primary exported is inconsistent")
	}
	if _, err := s.beginWhen(ctx, func(own xidSnapshot) bool { return own.covers(wanted) }); err != nil {
		return fmt.Errorf("the replica has not replayed the WAL up to the primary's snapshot: %w", err)
	}
	name := s.protecting.file + "-F"
	path := s.data("pg_snapshots", name)
	defer os.Remove(path) // PostgreSQL also empties the directory when it starts
	if err := errors.Join(nofollow.WriteFile(path, wanted.format(s.protecting.header), 0o600), s.own(path)); err != nil {
		return err
	}
	if err := s.reader.exec(ctx, "ROLLBACK; "+beginSnapshot+"; SET TRANSACTION SNAPSHOT "+sqlquote.PostgresLiteral(name)); err != nil {
		return fmt.Errorf("cannot import the primary's snapshot: %w", err)
	}
	return s.helper.exec(ctx, "ROLLBACK")
}

// begin starts a transaction and returns its snapshot.
func (s *snapshot) begin(ctx context.Context, conn localConn) (xidSnapshot, error) {
	if err := conn.exec(ctx, beginSnapshot); err != nil {
		return xidSnapshot{}, err
	}
	name, err := conn.row(ctx, "SELECT pg_export_snapshot()")
	if err != nil {
		return xidSnapshot{}, err
	}
	text, err := nofollow.ReadFile(s.data("pg_snapshots", name[0]))
	if err != nil {
		return xidSnapshot{}, err
	}
	exported, err := parseSnapshot(string(text))
	exported.file = name[0]
	return exported, err
}

// beginWhen restarts the reader's transaction until its snapshot is acceptable. With an error it
// returns the last snapshot that it rejected.
func (s *snapshot) beginWhen(ctx context.Context, acceptable func(xidSnapshot) bool) (rejected xidSnapshot, err error) {
	tick := time.NewTicker(snapshotPoll)
	defer tick.Stop()
	for {
		current, err := s.begin(ctx, s.reader)
		if err != nil {
			return rejected, err
		}
		if acceptable(current) {
			return current, nil
		}
		rejected = current
		if err := s.reader.exec(ctx, "ROLLBACK"); err != nil {
			return rejected, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return rejected, ctx.Err()
		}
	}
}

func (s *snapshot) Close() {
	s.reader.close()
	s.helper.close()
}
