package effector

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/member-agent/drill"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

const (
	// defaultDeadline limits a directive that has no deadline.
	defaultDeadline = 30 * time.Second
	// catchUpInterval is how often a replica that catches up is polled.
	catchUpInterval = 20 * time.Millisecond
)

// Carry executes a directive and returns its result. It is idempotent, and caches a final result by the
// directive's ID.
func (e *Effector) Carry(ctx context.Context, d *agentv1.Directive) *agentv1.DirectiveResult {
	started := time.Now()
	if r := e.results.get(d.GetId()); r != nil {
		return r
	}
	timeout := time.Duration(d.GetDeadlineMillis()) * time.Millisecond
	if timeout <= 0 {
		timeout = defaultDeadline
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if d.GetVerb() == agentv1.Verb_VERB_VERIFY {
		return verifyForwarder{e}.forward(ctx, d)
	}
	if d.GetVerb() == agentv1.Verb_VERB_CELL {
		return cellForwarder{e}.forward(ctx, d)
	}
	o, message, err := e.execute(ctx, d)
	r := resultOf(d, err)
	if err == nil {
		r.Message, r.Proof = message, e.proofInsteadOfWrite(d)
		if m, measured := drill.ParseMeasurement(message); measured {
			r.Message, r.PromotionMillis = m.String(), m.Promotion().Milliseconds()
			if m.Application != nil {
				r.ApplicationDrill, _ = json.Marshal(m.Application) // strings and a number
			}
		}
	}
	if o != nil {
		r.Observation = e.keep(e.replica(keyOf(d.GetDataset())), *o)
		r.Position, r.Timeline, r.ServedMillis = o.Position.Text, o.Position.Timeline, o.Served.Milliseconds()
		if d.GetVerb() == agentv1.Verb_VERB_PROMOTE && needsFollower(o) {
			e.cfg.Hurry()
		}
	}
	r.ElapsedMillis = time.Since(started).Milliseconds()
	e.results.put(r)
	log := e.cfg.Log.With("run", d.GetRun(), "step", d.GetStep(), "dataset", keyOf(d.GetDataset()).String(),
		"verb", d.GetVerb().String(), "epoch", d.GetEpoch(), "outcome", r.GetOutcome().String(),
		"elapsed", time.Since(started), "error", r.GetMessage())
	if err != nil {
		log.Info("cannot execute a command from the hub")
	} else {
		log.Info("executed a command from the hub")
	}
	return r
}

func resultOf(d *agentv1.Directive, err error) *agentv1.DirectiveResult {
	r := &agentv1.DirectiveResult{Id: d.GetId(), Outcome: agentv1.Outcome_OUTCOME_DONE}
	switch {
	case errors.Is(err, driver.ErrOlder), errors.Is(err, driver.ErrRefused):
		// The outcome already says that the command was refused.
		r.Outcome, r.Message = agentv1.Outcome_OUTCOME_REFUSED, strings.TrimSuffix(err.Error(), ": "+driver.ErrRefused.Error())
	case err != nil:
		r.Outcome, r.Message = agentv1.Outcome_OUTCOME_FAILED, err.Error()
	}
	return r
}

// proofInsteadOfWrite is empty unless the directive proves service and its driver attempts no write.
func (e *Effector) proofInsteadOfWrite(d *agentv1.Directive) string {
	drv := e.drivers[d.GetRole().GetDriver()]
	if drv == nil || d.GetVerb() != agentv1.Verb_VERB_PROMOTE && d.GetVerb() != agentv1.Verb_VERB_PROBE {
		return ""
	}
	return drv.Identity().Proof
}

func (e *Effector) execute(ctx context.Context, d *agentv1.Directive) (*driver.Observation, string, error) {
	if !e.executes(d) {
		return nil, "", fmt.Errorf("the command reached agent pod %s in cluster %s, but only the active (leader) agent pod executes commands",
			e.cfg.Replica, e.cfg.Cluster)
	}
	role := proto.CloneOf(d.GetRole())
	if role == nil {
		return nil, "", fmt.Errorf("the hub sent a command without a dataset or role, which is a bug in Tripod (command ID %s): %w", d.GetId(), driver.ErrRefused)
	}
	role.Dataset, role.Epoch = d.GetDataset(), d.GetEpoch()
	drv, err := e.driver(role)
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", err, driver.ErrRefused)
	}
	s := e.replica(keyOf(d.GetDataset()))
	revision := d.GetRevision()
	if isReadOnly(d.GetVerb()) {
		revision = 0 // a read-only directive cannot undo anything
	}
	if d.GetVerb() == agentv1.Verb_VERB_DRILL_STOP {
		return e.stopDrill(ctx, d, role) // at any epoch, because leftovers must be removed
	}
	if err := s.admitRole(role, d.GetIncarnation(), revision); err != nil {
		return nil, "", err
	}
	if e.grants.epoch(s.key) < d.GetEpoch() {
		e.cfg.Hurry() // the run's next step needs the grant of this epoch
	}
	c := e.call(role, d.GetIncarnation())
	c.Revision, c.Peer = revision, d.GetPeer()
	switch d.GetVerb() {
	case agentv1.Verb_VERB_FENCE: // A fence does not wait for the operation lock. The guard interrupts its own work too.
		s.preempt()
		w := e.newStopCheck(ctx, s, drv, role)
		o, err := drv.Fence(ctx, c)
		return w.stopped(ctx, o, describeFence(drv.Identity()), err)
	case agentv1.Verb_VERB_PROMOTE, agentv1.Verb_VERB_DETACH:
		s.preempt()
		if err := e.cfg.Pledges.Yield(ctx, d.GetIncarnation(), d.GetDataset(), d.GetEpoch()); err != nil {
			return nil, "", err
		}
	case agentv1.Verb_VERB_WITHHOLD:
		err := e.cfg.Pledges.Yield(ctx, d.GetIncarnation(), d.GetDataset(), d.GetEpoch())
		return nil, "this standby has stopped renewing the former primary's permission to run without the hub (failsafe mode)", err
	case agentv1.Verb_VERB_CLOSE, agentv1.Verb_VERB_FETCH, agentv1.Verb_VERB_FENCE_PEER, agentv1.Verb_VERB_CHECK_SYNC:
		s.preempt()
	case agentv1.Verb_VERB_DRILL_START:
		return e.startDrill(ctx, d, role)
	case agentv1.Verb_VERB_STAGE_RESTORE:
		return nil, "", stageRestore(ctx, e.guards, c, d.GetStageRestore())
	case agentv1.Verb_VERB_CATCH_UP:
		return e.catchUp(ctx, drv, c, d.GetPositionBytes())
	case agentv1.Verb_VERB_FOLLOW, agentv1.Verb_VERB_DISCARD:
		return e.follow(ctx, s, c, func(ctx context.Context) (driver.Resynced, error) {
			return s.resync(ctx, drv, c, d.GetVerb() == agentv1.Verb_VERB_DISCARD)
		})
	case agentv1.Verb_VERB_RECLONE:
		return e.follow(ctx, s, c, func(ctx context.Context) (driver.Resynced, error) { return reclone(ctx, drv, c, d.GetCopyId()) })
	}
	ctx, done, err := s.lock(ctx, ctx, c)
	if err != nil {
		return nil, "", err
	}
	defer done()
	return e.perform(ctx, drv, d, role, c)
}

// follow resynchronizes, and continues after the directive's deadline, because copying a large database
// takes longer than any directive. A repeated directive finds the same work running or done.
func (e *Effector) follow(ctx context.Context, s *replica, c driver.Call,
	resync func(context.Context) (driver.Resynced, error)) (*driver.Observation, string, error) {
	long, cancel := context.WithCancel(context.WithoutCancel(ctx))
	work, done, err := s.lock(ctx, long, c)
	if err != nil {
		cancel()
		return nil, "", err
	}
	type answer struct {
		resynced driver.Resynced
		err      error
	}
	answers := make(chan answer, 1)
	if !e.goBackground(func() {
		defer cancel()
		defer done()
		r, err := resync(work)
		answers <- answer{r, err}
	}) {
		cancel()
		done()
		return nil, "", errors.New("the agent is shutting down")
	}
	select {
	case a := <-answers:
		return resynced(a.resynced, a.err)
	case <-ctx.Done():
		return nil, "", fmt.Errorf("dataset %s: the resynchronization is still in progress; try again later: %w", s.key, ctx.Err())
	}
}

// goBackground runs f in the background. Run cancels it and waits for it.
func (e *Effector) goBackground(f func()) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.ended {
		return false
	}
	e.background.Go(f)
	return true
}

func (e *Effector) perform(ctx context.Context, drv driver.Driver, d *agentv1.Directive, role *agentv1.RoleGrant,
	c driver.Call) (*driver.Observation, string, error) {
	switch d.GetVerb() {
	case agentv1.Verb_VERB_PROMOTE:
		return e.promote(ctx, drv, role, c, d.GetStagedRestoreId())
	case agentv1.Verb_VERB_CLOSE:
		w := e.newStopCheck(ctx, e.replica(keyOf(d.GetDataset())), drv, role)
		o, err := drv.Demote(ctx, c)
		return w.stopped(ctx, o, "the primary was shut down cleanly", err)
	case agentv1.Verb_VERB_SET_SYNC_SET:
		o, err := drv.SetSyncSet(ctx, c)
		return seen(o, err), "", err
	case agentv1.Verb_VERB_DETACH, agentv1.Verb_VERB_FETCH:
		return e.compare(ctx, drv, d, c)
	case agentv1.Verb_VERB_FENCE_PEER, agentv1.Verb_VERB_UNFENCE_PEER:
		return changeStorageFence(ctx, drv, d.GetVerb(), c)
	case agentv1.Verb_VERB_CHECK_SYNC:
		return checkSync(ctx, drv, c)
	case agentv1.Verb_VERB_RESTART:
		return nil, "", maintainer{e}.restart(ctx, drv, role, c)
	case agentv1.Verb_VERB_PROBE:
		p, err := drv.Probe(ctx, c)
		if err != nil {
			return nil, "", err
		}
		o := drv.Observe(ctx, c.Dataset)
		if !p.Writable {
			port := ""
			if p.Listening {
				port = ", although its port is open"
			}
			return &o, "", fmt.Errorf("dataset %s does not accept writes in cluster %s%s: %s", c.Dataset.Key(), e.cfg.Cluster, port, p.Message)
		}
		return &o, cmp.Or(p.Caveat, drv.Identity().Proof, "the primary accepted a test write"), nil
	}
	return nil, "", fmt.Errorf("the hub's command %v is newer than this agent; upgrade the agent: %w", d.GetVerb(), driver.ErrRefused)
}

// promote waits until the guard can be given a proof: from the current grant if it has the same epoch, or
// else from the next grant, which it requests immediately. If staged is set, that restored database replaces the replica's data.
func (e *Effector) promote(ctx context.Context, drv driver.Driver, role *agentv1.RoleGrant, c driver.Call, staged string) (*driver.Observation, string, error) {
	k := keyOf(role.GetDataset())
	c.Primary = e.cfg.Cluster
	e.grants.promote(k, role, c.Incarnation, time.Now())
	for urgent := false; ; urgent = true {
		changed := e.grants.changes()
		p := e.grants.proof(k, time.Now())
		if p.GetRole().GetEpoch() > c.Epoch {
			return nil, "", fmt.Errorf("dataset %s: the promotion was canceled, because the hub has since reassigned the primary role (failover epoch %d): %w",
				k, p.GetRole().GetEpoch(), driver.ErrOlder)
		}
		if p.GetRole().GetEpoch() == c.Epoch && p.GetRole().GetRole() == agentv1.Role_ROLE_PRIMARY {
			break
		}
		if !urgent {
			e.cfg.Hurry()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, "", fmt.Errorf("dataset %s: the promotion is waiting, "+
				"because the hub has not yet granted this cluster the primary role (failover epoch %d): %w",
				k, c.Epoch, ctx.Err())
		}
	}
	e.guards.push()
	if staged != "" {
		if err := installRestore(ctx, e.guards, c, staged); err != nil {
			return nil, "", err
		}
	}
	o, err := drv.Promote(ctx, c)
	return seen(o, err), "", err
}

// compare carries out a replica's part in the comparison of a quorum.
func (e *Effector) compare(ctx context.Context, drv driver.Driver, d *agentv1.Directive, c driver.Call) (*driver.Observation, string, error) {
	replica, ok := drv.(driver.QuorumDriver)
	switch {
	case !ok:
		return nil, "", fmt.Errorf("driver %s does not support quorum commit: %w", drv.Identity().Name, driver.ErrRefused)
	case d.GetVerb() == agentv1.Verb_VERB_DETACH:
		o, err := replica.Detach(ctx, c)
		return seen(o, err), "the standby has stopped replicating, " +
			"and has stopped renewing the former primary's permission to run without the hub (failsafe mode)", err
	}
	if err := replica.Fetch(ctx, c); err != nil {
		return nil, "", err
	}
	return e.catchUp(ctx, drv, c, d.GetPositionBytes())
}

// catchUp waits until this replica has the WAL up to a position.
func (e *Effector) catchUp(ctx context.Context, drv driver.Driver, c driver.Call, position int64) (*driver.Observation, string, error) {
	probe := time.NewTicker(catchUpInterval)
	defer probe.Stop()
	for {
		o := drv.Observe(ctx, c.Dataset)
		switch {
		case position <= 0 || o.Role == driver.RolePrimary:
			return &o, "", fmt.Errorf("dataset %s: cannot wait for this replica to catch up. The replica must be a standby (its role is %s), "+
				"and the target position must be above 0 (it is %d): %w",
				c.Dataset.Key(), o.Role, position, driver.ErrRefused)
		case hasFreshPosition(o) && o.Position.Bytes >= position:
			return &o, "the standby has caught up to position " + o.Position.Text, nil
		}
		select {
		case <-probe.C:
		case <-ctx.Done():
			return &o, "", fmt.Errorf("dataset %s: the standby has not caught up yet. It is at position %s (byte %d) and must reach byte %d (state %s %s): %w",
				c.Dataset.Key(), o.Position.Text, o.Position.Bytes, position, o.State, o.Message, ctx.Err())
		}
	}
}

// hasFreshPosition reports whether the replica itself has just reported its position.
func hasFreshPosition(o driver.Observation) bool {
	running := o.State == driver.StateStreaming || o.State == driver.StateCatchingUp || o.State == driver.StateDetached
	return o.Role == driver.RoleReplica && running
}

func seen(o driver.Observation, err error) *driver.Observation {
	if err != nil {
		return nil
	}
	return &o
}

var resyncMessages = map[driver.Method]string{
	driver.MethodNone:   "the replica was already replicating from the primary",
	driver.MethodAttach: "the replica was attached to the primary without a rewind or a new clone",
	driver.MethodRewind: "the replica was rewound and attached to the primary",
	driver.MethodCopy:   "the replica was cloned from the primary",
}

func resynced(r driver.Resynced, err error) (*driver.Observation, string, error) {
	var diverged *driver.Diverged
	if errors.As(err, &diverged) {
		return &r.Observation, "", err
	}
	if err != nil {
		return nil, "", err
	}
	message := cmp.Or(resyncMessages[r.Method], "the replica was resynchronized with the primary")
	if r.Divergence.Bytes > 0 {
		message += fmt.Sprintf(". The replica had %d bytes (%d transactions) after position %s that the primary lacks. That data was saved separately, "+
			"and then discarded from the replica",
			r.Divergence.Bytes,
			r.Divergence.Commits, r.Divergence.Fork)
	}
	return &r.Observation, message, nil
}
