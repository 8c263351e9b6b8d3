package store

import (
	"context"
	"path/filepath"
	"strconv"
	"time"

	"tripod.dev/tripod/hub/store/datadir"
	"tripod.dev/tripod/internal/durable"
	"tripod.dev/tripod/internal/retry"
)

// rememberBehind writes the file durably. Two obsolete members that lost it in a power cut could form a hub of their own.
func (s *Store) rememberBehind(newer uint64) {
	path := filepath.Join(s.cfg.DataDir, datadir.BehindFile)
	if err := durable.WriteFile(path, []byte(strconv.FormatUint(newer, 10)+"\n"), 0o600); err != nil {
		s.log.Error("cannot record that the hub was recovered without this member", "path", path, "error", err)
	}
}

// LeftBehind is ErrLeftBehind once this member has heard that the hub has gone on without it.
func (m *Membership) LeftBehind() error { return m.store.intro.LeftBehind() }

// retire stops Raft for good when the hub has gone on without this member. What
// it holds can still be read here, without any promise that it is current.
func (s *Store) retire(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.NextTick(retireInterval):
		}
		if err := s.intro.LeftBehind(); err != nil {
			s.log.Error("this hub member is read-only until it is added again, because the hub was recovered or restored without it", "error", err)
			if err := s.shutdownRaft(); err != nil {
				s.log.Error("cannot stop Raft replication on this obsolete hub member", "error", err)
			}
			s.awaitReadmission(ctx)
			return
		}
	}
}

const retireInterval = 250 * time.Millisecond
