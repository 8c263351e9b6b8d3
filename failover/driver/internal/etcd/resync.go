package etcd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
)

const (
	// resyncTimeout covers the checks before a mirror starts. The copy itself runs in the background.
	resyncTimeout = 5 * time.Minute
	// openTimeout is how long a replica waits for the target of a switchover to be opened.
	openTimeout      = 2 * time.Second
	openPollInterval = 50 * time.Millisecond
)

var _ driver.Recloner = (*Driver)(nil)

var errRetired = errors.New("a failover has replaced the Kubernetes cluster of this store, and there is no way back. " +
	"Keep that cluster powered off, and remove it from spec.members")

// Resync implements driver.Driver. It returns when the mirror has started.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (driver.Resynced, error) {
	return d.resync(ctx, c, func(_ mirror.State, diverged bool) bool { return discard && diverged })
}

// Reclone implements driver.Recloner.
func (d *Driver) Reclone(ctx context.Context, c driver.Call, copyID string) (driver.Resynced, error) {
	return d.resync(ctx, c, func(s mirror.State, _ bool) bool { return s.CopyID == copyID })
}

// discardPolicy decides whether a replica's own data is set aside.
type discardPolicy func(s mirror.State, diverged bool) bool

func (d *Driver) resync(ctx context.Context, c driver.Call, discards discardPolicy) (r driver.Resynced, err error) {
	ctx, cancel := context.WithTimeout(ctx, resyncTimeout)
	defer cancel()
	r.Observation, err = d.change(ctx, c, func(m member) (err error) {
		r.Method, err = d.attach(ctx, m, c, discards)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.attachErr = err
		return err
	})
	return r, err
}

func (d *Driver) attach(ctx context.Context, m member, c driver.Call, discards discardPolicy) (driver.Method, error) {
	if c.Primary == "" || c.Primary == c.Dataset.Cluster {
		return "", refuse(errors.New("the hub's request does not name another cluster as the primary"))
	}
	state, err := m.Load(ctx)
	if err != nil {
		return "", err
	}
	epoch := state.Order.Epoch
	if err := admit(&state, c); err != nil {
		return "", err
	}
	e, endpointErr := d.endpointOf(ctx, c.Dataset, c.Primary, c.PrimaryAddress)
	if f := m.followerOf(state); f != nil && f.endpoint == e && epoch == c.Epoch && !discards(state, false) &&
		!errors.As(f.Status().Err, new(*mirror.Divergence)) {
		return driver.MethodNone, nil
	}
	// A former primary must stop accepting writes even if the new one is unreachable.
	if state, err = m.becomeReplica(ctx, c); err != nil || endpointErr != nil {
		return "", cmp.Or(err, endpointErr)
	}
	source := m.Store
	if source.Client, err = e.connect(ctx); err != nil {
		return "", err
	}
	if err := m.claim(ctx, source, &state, discards); err != nil {
		_ = source.Client.Close()
		return "", err
	}
	f := &follower{Mirror: mirror.New(source, m.Store, c.Dataset.Cluster, state.Owner), source: source, endpoint: e, owner: state.Owner}
	f.Interval, f.RevisionMargin = d.heartbeatInterval, d.revisionMargin
	f.start(m.Client.Ctx())
	m.setFollower(f)
	if state.Whole() {
		return driver.MethodAttach, nil
	}
	return driver.MethodCopy, nil
}

// becomeReplica makes the store read-only for clients. It never changes the permissions or keys of a live Kubernetes cluster.
func (m member) becomeReplica(ctx context.Context, c driver.Call) (mirror.State, error) {
	kubernetes, err := m.ServesKubernetes(ctx)
	if err != nil {
		return mirror.State{}, err
	}
	state, err := m.takeOver(ctx, c, func(s *mirror.State, before mirror.Order) error {
		switch {
		case s.Phase == mirror.PhasePrimary && before.Epoch == c.Epoch:
			return refuse(errors.New("this etcd cluster holds the current primary. Give each member the address of a different, independently created etcd cluster"))
		case hostsLiveCluster(*s):
			s.Phase = mirror.PhaseRetired
		case kubernetes:
			return refuse(mirror.ErrServesKubernetes)
		case s.Phase != mirror.PhaseDiverged:
			s.Phase = mirror.PhaseReplica
		}
		return nil
	})
	switch {
	case err != nil:
		return state, err
	case state.Phase == mirror.PhaseRetired:
		return state, refuse(errRetired)
	}
	if err := m.gate.close(ctx); err != nil {
		return state, err
	}
	if err := m.RevokeLeases(ctx, &state); err != nil {
		return state, err
	}
	// Clients may have written until the gate was closed, so the revision at which divergence is measured must be later.
	err = m.Commit(ctx, &state)
	return state, err
}

// claim commits the owner of a new mirror, or the finding that the replica has diverged.
func (m member) claim(ctx context.Context, source mirror.Store, state *mirror.State, discards discardPolicy) error {
	// CheckLineage reports a source that does not open in time.
	_ = wait.PollUntilContextTimeout(ctx, openPollInterval, openTimeout, true, func(ctx context.Context) (bool, error) {
		primary, err := source.Load(ctx)
		return primary.Phase != mirror.PhasePromoted, err
	})
	_, err := mirror.CheckLineage(ctx, source, m.Store, *state)
	divergence, diverged := errors.AsType[*mirror.Divergence](err)
	switch {
	case err != nil && !diverged:
		return err
	case discards(*state, diverged):
		state.Discard()
	case diverged:
		report := &driver.Diverged{Dataset: m.Dataset, Reason: divergence.Reason}
		if divergence.Fork != 0 {
			report.Divergence.Fork = fmt.Sprintf("revision %d", divergence.Fork)
		}
		state.Phase, state.Reason = mirror.PhaseDiverged, report.Error()
		return errors.Join(report, m.Commit(ctx, state))
	}
	state.Phase, state.Reason, state.Owner, state.CopyID = mirror.PhaseReplica, "", rand.Text(), cmp.Or(state.CopyID, rand.Text())
	return m.Commit(ctx, state)
}

// start runs the mirror until ctx ends or stop is called, and then closes the source's client.
func (f *follower) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	f.stop = func() { cancel(); <-done }
	go func() {
		defer close(done)
		defer f.source.Client.Close()
		_ = f.Run(ctx) // the mirror's status keeps the error
	}()
}

// followerOf returns the mirror that a state names as its owner, or nil if this process does not run it.
func (s *session) followerOf(state mirror.State) *follower {
	if f := s.follower.Load(); f != nil && f.owner == state.Owner {
		return f
	}
	return nil
}
