package diskspace

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"tripod.dev/tripod/hub/store/storeerr"
	"tripod.dev/tripod/internal/retry"
)

// SpaceInterval is how often the free space is read. What is logged in between
// is subtracted.
const SpaceInterval = 500 * time.Millisecond

// Space watches what there is room for: the free space under the data directory,
// and the quota of the database. Under either limit what grows is refused; see
// grows.
//
// Neither the Raft log nor bbolt survives a full disk in flight, so the store
// stops short of it: growth ends under the reserve; under half of it nothing is
// logged, which also bounds what bbolt can still have to write. That is a matter
// of this member: it gives leadership away and the others go on. The quota is a
// matter of the hub, whose members all hold the same: when the leader's database
// is over it, the leader commits an alarm; see alarms.go.
type Space struct {
	Path    string
	Reserve uint64
	log     *slog.Logger
	Free    atomic.Int64
	Low     atomic.Bool
	statfs  func(path string) (free uint64, err error)

	// quota bounds what is in use of the database, in bytes; InUse reads that and
	// is nil until there is a database.
	quota int64
	InUse func() int64
	Used  atomic.Int64
}

func New(path string, reserve uint64, quota int64, log *slog.Logger) (*Space, error) {
	s := &Space{Path: path, Reserve: reserve, quota: quota, log: log, statfs: freeSpace}
	if err := s.measure(); err != nil {
		return nil, err
	}
	if err := s.Check(reserve / 2); err != nil {
		return nil, fmt.Errorf("refusing to start: %w", err)
	}
	return s, nil
}

func freeSpace(path string) (uint64, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil {
		return 0, fmt.Errorf("cannot read free space of %s: %w", path, err)
	}
	return st.Bavail * uint64(st.Bsize), nil
}

func (s *Space) measure() error {
	if s.InUse != nil {
		s.Used.Store(s.InUse())
	}
	free, err := s.statfs(s.Path)
	if err != nil {
		return err
	}
	s.Free.Store(int64(free))
	if low := free < s.Reserve; low != s.Low.Swap(low) {
		if low {
			s.log.Error("disk space is low, so this hub member rejects writes that add data", "error", s.Check(s.Reserve))
		} else {
			s.log.Info("this hub member has enough disk space again, so writes are accepted", "path", s.Path)
		}
	}
	return nil
}

func (s *Space) Check(reserve uint64) error {
	free := max(s.Free.Load(), 0)
	if uint64(free) >= reserve {
		return nil
	}
	return &storeerr.NoSpaceError{Path: s.Path, Free: uint64(free), Reserve: reserve}
}

// Over says whether the database is over its quota.
func (s *Space) Over() bool { return s.Used.Load() > s.quota }

// Relieved says whether the database is so far under its quota that the alarm
// need not come back at once.
func (s *Space) Relieved() bool { return s.Used.Load() < relief(s.quota) }

// relief is the size under which the alarm goes by itself: 90 % of the quota.
func relief(quota int64) int64 { return quota / 10 * 9 }

// Short says whether not everything may be proposed.
func (s *Space) Short() bool { return s.Over() || s.Check(s.Reserve) != nil }

// Admit says whether a command may be proposed.
func (s *Space) Admit(growing bool) error {
	if !growing {
		return s.Check(s.Reserve / 2)
	}
	if s.Over() {
		return storeerr.ErrNoSpace
	}
	return s.Check(s.Reserve)
}

func (s *Space) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.NextTick(SpaceInterval):
			if err := s.measure(); err != nil {
				s.log.Warn("cannot determine the free disk space of this hub member's data directory", "error", err)
			}
		}
	}
}

// OverText is what an operator is told about the quota.
func (s *Space) OverText() string {
	return fmt.Sprintf(
		"no space left in the hub's database (%d of %d MiB used), so writes that add data are rejected. Delete unneeded objects and run `tripodctl hub "+
			"compact`, or raise storeQuota on every hub member; the alarm clears automatically below %d MiB",
		s.Used.Load()>>20, s.quota>>20, relief(s.quota)>>20)
}
