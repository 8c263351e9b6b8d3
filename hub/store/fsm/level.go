package fsm

import (
	"fmt"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/hub/store/commandset"
	"tripod.dev/tripod/hub/store/storeerr"
	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

// Decode reads a command that this member must understand: it is never skipped.
// met says where it was met.
func (s *Machine) Decode(data []byte, met string) (*raftlogv1.Command, error) {
	var command raftlogv1.Command
	if err := proto.Unmarshal(data, &command); err != nil {
		return nil, fmt.Errorf("cannot decode command: %w", err)
	}
	if command.GetVersion() > s.understands || command.GetOp() == nil {
		return nil, &commandset.TooOldError{
			Member: s.member, Understands: s.understands, Level: command.GetVersion(), Met: met,
			Members: command.GetRaiseLevel().GetMembers(),
		}
	}
	return &command, nil
}

// TellLevels is what a member tells of the command set.
type TellLevels struct {
	Member string
	// Level is in force, as applied; Understands is the highest one that it may
	// apply.
	Level, Understands uint32
	// Stop ends this member: the hub has gone on without its program.
	Stop func(error)
}

// Tells is what this member tells of the command set.
func (s *Machine) Tells() TellLevels {
	return TellLevels{Member: s.member, Level: s.Level(), Understands: s.understands, Stop: s.Halt}
}

// levelsKey is in etcd's meta bucket: RaisedLevels, encoded.
var levelsKey = []byte("tripodLevels")

// levels are those that were brought into force, in order from level 2.
type levels []*raftlogv1.RaisedLevel

// top is the level in force.
func (l levels) top() uint32 { return commandset.FirstLevel + uint32(len(l)) }

// RaisedAt are the indexes of the entries that raised it.
func (l levels) RaisedAt() []uint64 {
	var out []uint64
	for _, raised := range l {
		out = append(out, raised.GetIndex())
	}
	return out
}

func readLevels(tx backend.UnsafeReader) (levels, error) {
	_, values := tx.UnsafeRange(schema.Meta, levelsKey, nil, 0)
	if len(values) == 0 {
		return nil, nil
	}
	return decodeLevels(values[0])
}

func decodeLevels(data []byte) (levels, error) {
	record := &raftlogv1.RaisedLevels{}
	if err := proto.Unmarshal(data, record); err != nil {
		return nil, fmt.Errorf("cannot decode the hub's feature level: %w", err)
	}
	for i, raised := range record.GetLevels() {
		if raised.GetLevel() != commandset.FirstLevel+1+uint32(i) {
			return nil, fmt.Errorf("internal error: the history of feature level upgrades in the hub's database is inconsistent (level %d where level %d is "+
				"expected). Report this as a bug",
				raised.GetLevel(), commandset.FirstLevel+1+i)
		}
	}
	return record.GetLevels(), nil
}

// Level is the one in force, as applied here.
func (s *Machine) Level() uint32 { return s.Raised().top() }

func (s *Machine) Raised() levels {
	if l := s.levels.Load(); l != nil {
		return *l
	}
	return nil
}

// understood says whether this member may hold state of these levels.
func (s *Machine) understood(l levels, where string) error {
	if l.top() <= s.understands {
		return nil
	}
	return &commandset.TooOldError{Member: s.member, Understands: s.understands, Level: l.top(), Met: where, Members: l[len(l)-1].GetMembers()}
}

// raiseLevel applies RaiseLevel. The caller has checked that this member
// understands it. Levels come one by one and never go.
func (s *Machine) raiseLevel(index uint64, r *raftlogv1.RaiseLevel) error {
	now := s.Raised()
	if r.GetLevel() != now.top()+1 {
		return fmt.Errorf("the request for feature level %d was ignored, because the hub is at level %d and the next level is %d",
			r.GetLevel(), now.top(), now.top()+1)
	}
	next := append(slices.Clone(now), &raftlogv1.RaisedLevel{Level: r.GetLevel(), Index: index, Members: r.GetMembers()})
	data, err := proto.Marshal(&raftlogv1.RaisedLevels{Levels: next})
	if err != nil {
		return fmt.Errorf("cannot encode the hub's feature level: %w", err)
	}
	tx := s.be.BatchTx()
	tx.LockInsideApply()
	tx.UnsafePut(schema.Meta, levelsKey, data)
	tx.Unlock()
	s.levels.Store(&next)
	if r.GetLevel() == commandset.LevelChain {
		s.Chain.begin(link{}, next, s.KV.Rev())
	}
	s.log.Info("the hub upgraded the format in which its members replicate data", "level", r.GetLevel(), "index", index)
	return nil
}

// admitted says whether a command may have effects: it must be of the level in
// force and of this incarnation. It depends on the state alone, so every member
// refuses alike.
func (s *Machine) admitted(command *raftlogv1.Command) error {
	if _, raises := command.GetOp().(*raftlogv1.Command_RaiseLevel); raises {
		return nil // has a rule of its own
	}
	if level := s.Level(); command.GetVersion() > level {
		return commandset.AboveLevel(command.GetVersion(), level)
	}
	if of := command.GetIncarnation(); of != 0 && of != s.Incarnation.Load() {
		return fmt.Errorf("%w (the rejected write is from hub generation %d, and the hub is at generation %d)",
			storeerr.ErrLeftBehind, of, s.Incarnation.Load())
	}
	return nil
}

// Level is the level of the command set in force, as applied on this member, and
// Understands the highest one that this member understands.
func (s *State) Level() uint32 { return s.machine.Level() }

// Understands is the highest level of the command set that this member
// understands.
func (s *State) Understands() uint32 { return s.machine.understands }
