package effector

import (
	"context"
	"errors"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const divergedPause = 30 * time.Second

// reconciler keeps replicas in the state that their grants describe.
type reconciler struct{ *Effector }

// reconcile brings a replica to its granted state where that requires no decision: it restarts a stopped
// primary at its epoch, and makes a standby follow. Promotions, sync sets, and every change of an
// unguarded replica require a directive.
func (e reconciler) reconcile(ctx context.Context, s *replica, role *agentv1.RoleGrant) {
	d, err := e.driver(role)
	if d != nil && (d.Identity().Unfenced || d.Identity().Empty) {
		return
	}
	if err := certifier(e).certify(ctx, s, role); err != nil {
		e.cfg.Log.Warn("cannot issue the TLS certificates for the database pod", "dataset", s.key.String(), "error", err)
	}
	if err != nil {
		return // the observation reports it
	}
	p := e.proof(s.key, e.guards.lastRequest(s.key), time.Now())
	if p.GetRole() == nil || s.backingOff(time.Now()) {
		return
	}
	if s.admitRole(role, p.GetIncarnation(), 0) != nil {
		return
	}
	status, _, ok := e.guards.Host(s.key.namespace, s.key.name).Status()
	if !ok || status.GetBusy() != "" {
		return
	}
	c := e.call(role, p.GetIncarnation())
	act := e.action(d, role, status, c)
	if act == nil {
		return
	}
	ctx, done, err := s.lock(ctx, ctx, c)
	if err != nil {
		return
	}
	defer done()
	err = act(ctx)
	s.backOff(time.Now(), err)
	var diverged *driver.Diverged
	if errors.As(err, &diverged) {
		s.mu.Lock()
		s.retry = time.Now().Add(divergedPause)
		s.mu.Unlock()
	}
	if err != nil && ctx.Err() == nil {
		e.cfg.Log.Warn("cannot run the database replica in the role (primary or standby) that the hub assigned",
			"dataset", s.key.String(), "epoch", role.GetEpoch(), "error", err)
	}
	e.observe(ctx, s, role)
}

// action returns the action that the replica requires, or nil.
func (e reconciler) action(d driver.Driver, role *agentv1.RoleGrant, status *agentv1.GuardStatus, c driver.Call) func(context.Context) error {
	switch role.GetRole() {
	case agentv1.Role_ROLE_PRIMARY:
		return e.primaryAction(d, c, status)
	case agentv1.Role_ROLE_REPLICA:
		if c.Primary == "" || c.Primary == e.cfg.Cluster || c.PrimaryAddress == "" || e.isStreaming(c, status) {
			return nil
		}
		return func(ctx context.Context) error {
			_, err := e.replica(key{c.Dataset.Namespace, c.Dataset.Name}).resync(ctx, d, c, false)
			return err
		}
	}
	return nil
}

func (e reconciler) primaryAction(d driver.Driver, c driver.Call, status *agentv1.GuardStatus) func(context.Context) error {
	if status.GetHeldEpoch() != c.Epoch || status.GetFenced() || status.GetClosed() {
		return nil
	}
	if status.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_STOPPED {
		return nil
	}
	// The guard remembers the sync set of this epoch. The grant may still name that of the previous
	// primary.
	c.Primary, c.SyncSet = e.cfg.Cluster, []string{e.cfg.Cluster}
	return func(ctx context.Context) error {
		_, err := d.Promote(ctx, c)
		return err
	}
}

// isStreaming reports whether a streaming replica can skip the checks of a resync, because it has passed
// them at this epoch. An address alone does not identify the server behind it.
func (e reconciler) isStreaming(c driver.Call, status *agentv1.GuardStatus) bool {
	if status.GetMode() != agentv1.DatabaseMode_DATABASE_MODE_REPLICA || status.GetFollows() != c.PrimaryAddress {
		return false
	}
	s := e.replica(key{c.Dataset.Namespace, c.Dataset.Name})
	if !s.follows(c.Epoch) || status.GetSettings().GetBelowPrimary() {
		return false
	}
	o, _ := s.observation(nil, nil)
	return o.GetState() == string(driver.StateStreaming) || o.GetState() == string(driver.StateCatchingUp)
}
