package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/failover/driver/order"
)

// Driver serves every etcd dataset of one agent.
type Driver struct {
	agent             catalog.Agent
	heartbeatInterval time.Duration
	revisionMargin    int64
	turns, connecting order.Turns

	mu       sync.Mutex
	sessions map[string]*session
}

var _ interface {
	driver.Driver
	driver.Runner
	driver.WriteFencer
} = (*Driver)(nil)

var errLiveCluster = errors.New("this etcd cluster serves a Kubernetes control plane, whose nodes Tripod cannot stop. " +
	"To start the standby, power off the cluster, run tripodctl failover, and confirm with tripodctl attest")

func newDriver(agent catalog.Agent) *Driver {
	return &Driver{agent: agent, heartbeatInterval: time.Second, revisionMargin: mirror.DefaultRevisionMargin, sessions: map[string]*session{}}
}

// Identity implements driver.Driver.
func (*Driver) Identity() driver.Identity {
	return driver.Identity{Name: Name, Version: "1", Unfenced: true}
}

// hostsLiveCluster reports whether a control plane may run on the store. The driver never revokes its permissions.
func hostsLiveCluster(s mirror.State) bool { return s.Scope.Kubernetes && s.Origin }

// ungated is true for the original store of a Kubernetes cluster, which needs neither authentication nor the client role.
func ungated(s mirror.State) bool { return hostsLiveCluster(s) && len(s.Forks) == 0 }

func refuse(reason error) error { return fmt.Errorf("%w: %w", reason, driver.ErrRefused) }

// admit rejects a stale call, and notes any other in the state.
func admit(s *mirror.State, c driver.Call) error {
	mark, err := order.Mark(s.Order).Admit(c)
	s.Order = mirror.Order(mark)
	return err
}

// change runs one call at a time for a dataset, and observes the result.
func (d *Driver) change(ctx context.Context, c driver.Call, do func(member) error) (driver.Observation, error) {
	done, err := d.turns.Take(ctx, c.Dataset)
	if err != nil {
		return driver.Observation{}, err
	}
	defer done()
	m, err := d.memberOf(ctx, c.Dataset)
	if err != nil {
		return unknown(err), fmt.Errorf("dataset %s: %w", c.Dataset.Key(), err)
	}
	err = do(m)
	if err != nil && !errors.Is(err, driver.ErrOlder) && !errors.As(err, new(*driver.Diverged)) {
		err = fmt.Errorf("dataset %s: %w", c.Dataset.Key(), err)
	}
	return m.observe(ctx), err
}

// takeOver commits an admitted change of the state that also supersedes any mirror, in this process or another.
func (m member) takeOver(ctx context.Context, c driver.Call, change func(s *mirror.State, before mirror.Order) error) (mirror.State, error) {
	apply := func(s *mirror.State) error {
		before := s.Order
		if err := admit(s, c); err != nil {
			return err
		}
		s.Owner = ""
		return change(s, before)
	}
	// A rejected call must leave the mirror running. An accepted call first lets it finish the revision that it is writing.
	state, err := m.Load(ctx)
	if err == nil {
		err = apply(&state)
	}
	if err != nil {
		return state, err
	}
	m.setFollower(nil)
	return m.Update(ctx, apply)
}

// Promote implements driver.Driver. The target of a switchover stays read-only until SetSyncSet opens it.
func (d *Driver) Promote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m member) error {
		kubernetes, err := m.ServesKubernetes(ctx)
		if err != nil {
			return err
		}
		state, err := m.takeOver(ctx, c, func(s *mirror.State, before mirror.Order) error {
			if err := checkPromotion(*s, before, kubernetes); err != nil {
				return err
			}
			if s.Phase == "" {
				s.BeginHistory()
			}
			if s.Phase != mirror.PhasePrimary {
				s.Phase, s.Awaits, s.RevokedAt = mirror.PhasePromoted, standbysOf(c), 0
			}
			return nil
		})
		if err != nil || len(state.Awaits) > 0 {
			return err
		}
		return m.open(ctx, state, d.revisionMargin)
	})
}

func standbysOf(c driver.Call) []string {
	return slices.DeleteFunc(slices.Clone(c.SyncSet), func(name string) bool { return name == c.Dataset.Cluster })
}

// checkPromotion decides whether a store may become the primary. before is the state's order before the call.
func checkPromotion(s mirror.State, before mirror.Order, servesKubernetes bool) error {
	first := s.Phase == "" && s.Order.Epoch == 1
	switch {
	case s.Phase == mirror.PhaseRetired:
		return refuse(errRetired)
	case servesKubernetes && !s.Scope.Kubernetes:
		return refuse(errors.New("this etcd cluster serves a Kubernetes control plane. Set the parameter profile to kubernetes"))
	case first:
		return nil
	case servesKubernetes && !s.Origin:
		return refuse(mirror.ErrServesKubernetes)
	case !s.Whole() || s.Phase == mirror.PhaseDiverged:
		return refuse(errors.New("the replica is empty, incomplete or diverged. Wait until it is streaming, or choose another cluster"))
	case s.Phase == mirror.PhaseClosed && s.Order == before:
		return refuse(errors.New("a switchover has closed the primary, and only a later decision of the hub can reopen it"))
	}
	return nil
}

// open lets clients write. Leases start to run here, so that a switchover that is rolled back has changed no key.
func (m member) open(ctx context.Context, state mirror.State, revisionMargin int64) error {
	if !state.Origin {
		if err := m.InvalidateRevisions(ctx, state, revisionMargin); err != nil {
			return err
		}
		state.BeginHistory()
		if err := m.Commit(ctx, &state); err != nil {
			return err
		}
	}
	if err := m.ActivateLeases(ctx, state); err != nil {
		return err
	}
	state.Phase, state.Awaits, state.ClosedAt = mirror.PhasePrimary, nil, 0
	if ungated(state) {
		return m.Commit(ctx, &state)
	}
	if err := m.gate.set(ctx, true); err != nil {
		return err
	}
	err := m.Commit(ctx, &state)
	if err != nil {
		// A change of permissions cannot be conditional, so it may have overtaken another agent pod's fence.
		if now, loadErr := m.Load(ctx); loadErr == nil && now.Phase != mirror.PhasePrimary && now.Phase != mirror.PhasePromoted {
			return errors.Join(err, m.gate.close(ctx))
		}
	}
	return err
}

// SetSyncSet implements driver.Driver. etcd waits for no standby, so the call only opens a promoted store.
func (d *Driver) SetSyncSet(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m member) error {
		state, err := m.takeOver(ctx, c, func(s *mirror.State, before mirror.Order) error {
			if s.Phase != mirror.PhasePromoted && s.Phase != mirror.PhasePrimary || before.Epoch != c.Epoch {
				return refuse(errors.New("this replica is not the primary"))
			}
			return nil
		})
		if err != nil {
			return err
		}
		return m.open(ctx, state, d.revisionMargin)
	})
}

// Demote implements driver.Driver. The store keeps serving reads, so its mirrors can reach the final position.
func (d *Driver) Demote(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m member) error {
		if m.Scope.Kubernetes {
			return refuse(errLiveCluster)
		}
		// A switchover that cannot stop every client fails here, before it has stopped any.
		if err := m.gate.verify(ctx, true); err != nil {
			return err
		}
		state, err := m.takeOver(ctx, c, func(s *mirror.State, _ mirror.Order) error {
			if s.Phase != mirror.PhasePrimary && s.Phase != mirror.PhaseClosed {
				return refuse(errors.New("this replica is not the primary"))
			}
			s.Phase, s.ClosedAt = mirror.PhaseClosed, 0
			return nil
		})
		if err != nil {
			return err
		}
		if err := m.gate.set(ctx, false); err != nil {
			return err
		}
		final, err := m.Load(ctx)
		if err != nil {
			return err
		}
		state.ClosedAt = final.StoreRevision
		return m.Commit(ctx, &state)
	})
}

// Fence implements driver.Driver. It also revokes the clients' leases, because etcd lets a read-only client renew them. For a
// Kubernetes cluster it always fails, so only an attestation lets a failover continue.
func (d *Driver) Fence(ctx context.Context, c driver.Call) (driver.Observation, error) {
	return d.change(ctx, c, func(m member) error {
		state, err := m.takeOver(ctx, c, func(s *mirror.State, _ mirror.Order) error {
			if hostsLiveCluster(*s) || s.Scope.Kubernetes && s.Phase == "" {
				return errLiveCluster
			}
			if s.Phase = mirror.PhaseFenced; s.RevokedAt != 0 {
				s.Phase = mirror.PhaseRevoked
			}
			return nil
		})
		if err != nil {
			return err
		}
		if err := m.gate.close(ctx); err != nil {
			return err
		}
		return m.RevokeLeases(ctx, &state)
	})
}

// WritesDenied implements driver.WriteFencer.
func (d *Driver) WritesDenied(ctx context.Context, set driver.Dataset) (string, error) {
	m, err := d.memberOf(ctx, set)
	if err == nil {
		err = m.gate.verify(ctx, false)
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("etcd at %s enforces authentication, and only its administrators may write to %s", set.Address, m.Scope), nil
}

// Probe implements driver.Driver. It checks the clients' permission, and writes a reserved key.
func (d *Driver) Probe(ctx context.Context, c driver.Call) (probed driver.Probed, err error) {
	_, err = d.change(ctx, c, func(m member) error {
		state, err := m.Load(ctx)
		if err != nil {
			return err
		}
		if err := admit(&state, c); err != nil {
			return err
		}
		if probed.Listening = true; !ungated(state) {
			if open, err := m.gate.isOpen(ctx); !open {
				probed.Message = fmt.Sprintf("the etcd role %q has no permission to write", m.gate.role)
				return err
			}
		}
		_, err = m.Client.Put(ctx, m.Key("probe"), "")
		probed.Writable = err == nil
		return err
	})
	return probed, err
}
