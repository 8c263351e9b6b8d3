package store

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/diskspace"
	"tripod.dev/tripod/hub/store/logbridge"
	"tripod.dev/tripod/internal/retry"
)

// keepQuota has the leader raise the alarm when its database is over the quota,
// and take it back when less than 90 % of it is in use.
func (s *Store) keepQuota(ctx context.Context) {
	said := logbridge.NewRepeats()
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.NextTick(diskspace.SpaceInterval):
		}
		if !s.IsLeader() {
			continue
		}
		if err := s.alignAlarm(ctx); err != nil && ctx.Err() == nil && !errors.Is(err, ErrNotLeader) && !said.Lately(err.Error()) {
			s.log.Warn("cannot raise or clear the alarm for the size quota of the hub's database yet", "error", err)
		}
	}
}

// inUse is the part of the database in use. bbolt counts what was freed when the
// next transactions are written, and while growth is refused there may be none.
func (s *Store) inUse() int64 {
	if s.space.Over() || s.machine.Full.Load() {
		s.machine.Use(func(b backend.Backend) { b.ForceCommit() })
	}
	_, used := s.Maintenance().Size()
	return used
}

// alignAlarm raises or takes back the alarm. Growth is refused on a member that is
// over the quota also while the alarm cannot be raised, for instance because its
// level of the command set is not in force yet.
func (s *Store) alignAlarm(ctx context.Context) error {
	raised := s.machine.Full.Load()
	switch {
	case s.space.Over() && !raised:
		if _, err := s.Propose(ctx, commandset.Alarmed(&pb.AlarmRequest{
			Action: pb.AlarmRequest_ACTIVATE, MemberID: s.Membership().SelfID(), Alarm: pb.AlarmType_NOSPACE,
		})); err != nil {
			return fmt.Errorf("cannot raise the database quota alarm: %w", err)
		}
		s.log.Error("the hub's database exceeds its size quota, so writes that add data are rejected", "error", s.space.OverText())
	case raised && s.space.Relieved():
		s.log.Info("the hub's database is below its size quota again, so writes are accepted", "bytes", s.space.Used.Load())
		return s.disarm(ctx, s.machine.Alarms.Load().Get(pb.AlarmType_NOSPACE))
	}
	return nil
}

func (s *Store) disarm(ctx context.Context, alarms []*pb.AlarmMember) error {
	for _, a := range alarms {
		if _, err := s.Propose(ctx, commandset.Alarmed(&pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm})); err != nil {
			return fmt.Errorf("cannot clear an alarm: %w", err)
		}
	}
	return nil
}

// Committed are the alarms that all members know.
func (m *Maintenance) Committed() []*pb.AlarmMember {
	return m.store.machine.Alarms.Load().Get(pb.AlarmType_NONE)
}

// Disarm takes back committed alarms, of one member and type or, where those are
// zero, of any, and returns them. The leader raises the alarm of the quota again
// while the database is over it.
func (m *Maintenance) Disarm(ctx context.Context, r *pb.AlarmRequest) ([]*pb.AlarmMember, error) {
	var taken []*pb.AlarmMember
	for _, a := range m.store.machine.Alarms.Load().Get(r.Alarm) {
		if r.MemberID == 0 || r.MemberID == a.MemberID {
			taken = append(taken, a)
		}
	}
	return taken, m.store.disarm(ctx, taken)
}
