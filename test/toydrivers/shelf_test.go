package toydrivers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
)

// A shelf is a volume without a guard: a file in the folder that the agent's settings name.

func shelfEntry() catalog.Entry {
	return catalog.Entry{Name: "shelf", New: func(a catalog.Agent) (driver.Driver, error) {
		return &shelf{folder: a.Settings["folder"]}, nil
	}}
}

type shelf struct {
	folder  string
	running atomic.Bool
}

type label struct {
	Epoch, Revision, Boxes int64
	State                  driver.State
}

func (*shelf) Identity() driver.Identity {
	return driver.Identity{Name: "shelf", Version: "1", Unfenced: true}
}

func (s *shelf) Run(ctx context.Context) error {
	s.running.Store(true)
	<-ctx.Done()
	return nil
}

func (s *shelf) read(set driver.Dataset) (l label) {
	text, _ := os.ReadFile(filepath.Join(s.folder, set.Name))
	_ = json.Unmarshal(text, &l)
	return l
}

func (s *shelf) Observe(_ context.Context, set driver.Dataset) driver.Observation {
	l := s.read(set)
	o := driver.Observation{Role: driver.RoleNone, State: cmp.Or(l.State, driver.StateStopped), Epoch: l.Epoch, Position: driver.Position{Bytes: l.Boxes}}
	if l.State == driver.StateRunning {
		o.Role = driver.RolePrimary
	}
	return o
}

// become leaves the state as it is if the new one is empty.
func (s *shelf) become(ctx context.Context, c driver.Call, state driver.State) (driver.Observation, error) {
	l := s.read(c.Dataset)
	switch {
	case c.Epoch < l.Epoch:
		return driver.Observation{}, driver.ErrOlder
	case state == driver.StateRunning && l.State == driver.StateClosed && c.Epoch == l.Epoch && c.Revision <= l.Revision:
		return driver.Observation{}, driver.ErrRefused
	}
	text, _ := json.Marshal(label{Epoch: c.Epoch, Revision: max(c.Revision, l.Revision), Boxes: l.Boxes + 1, State: cmp.Or(state, l.State)})
	err := os.WriteFile(filepath.Join(s.folder, c.Dataset.Name), text, 0o600)
	return s.Observe(ctx, c.Dataset), err
}

func (s *shelf) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return s.become(ctx, c, driver.StateRunning)
}

func (s *shelf) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return s.become(ctx, c, driver.StateClosed)
}

func (s *shelf) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return s.become(ctx, c, driver.StateFenced)
}

func (s *shelf) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return s.become(ctx, c, "")
}

func (s *shelf) Probe(ctx context.Context, c driver.Call) (driver.Probed, error) {
	o, err := s.become(ctx, c, "")
	return driver.Probed{Writable: o.Role == driver.RolePrimary}, err
}

func (*shelf) Resync(context.Context, driver.Call, bool) (driver.Resynced, error) {
	return driver.Resynced{}, errors.Join(errors.ErrUnsupported, driver.ErrRefused)
}

func (s *shelf) StartDrill(_ context.Context, d driver.Drill) (string, error) {
	return "linked", os.Link(filepath.Join(s.folder, d.Dataset.Name), filepath.Join(s.folder, d.Run))
}

func (s *shelf) StopDrill(_ context.Context, d driver.Drill) error {
	return os.Remove(filepath.Join(s.folder, d.Run))
}
