package effector

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/retry/backoff"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// messageMinInterval is the minimum lifetime of a progress message, because each new one costs a write in the hub.
const messageMinInterval = 5 * time.Second

// replica is one dataset's replica in this cluster.
type replica struct {
	key key

	// opLock is held by whatever changes the replica: a directive or reconcile.
	opLock chan struct{}

	observing, examining, reconciling, maintaining atomic.Bool // see once

	maintenance maintenanceState
	faults      faultHistory // only examine uses it
	pod         atomic.Pointer[podState]

	guardRequest, databaseRequest signingRequest

	mu              sync.Mutex
	uid             string                      // of the Dataset in the newest grant
	latest          *agentv1.DatasetObservation // the same message while nothing changes
	at              time.Time
	messageAt       time.Time                   // when the progress message in latest was set
	reported        *agentv1.DatasetObservation // latest with its pledgers and its fault
	commitsHang     bool                        // as observed at the same time as latest
	fault           *agentv1.CopyFault
	faultExamined   time.Time
	faultLasted     time.Duration // at faultExamined
	epoch           int64         // the highest seen
	incarnation     uint64
	revision        int64              // the highest executed at epoch
	interrupt       context.CancelFunc // cancels the operation that holds the lock
	retry           time.Time          // reconcile backs off until then
	backoff         time.Duration
	followed        int64     // the epoch at which it was last seen to have the primary's history
	certified       time.Time // when the guard's certificate was last found valid
	certifiedFor    string    // what the database's certificate had to satisfy then; see tlsRequirements
	awaitsCASince   time.Time // when the guard's first Secret was first delayed for the database's certificate
	whyCAsStale     string    // why the guard does not follow the hub's CAs yet
	unreachableAddr string    // the address that accepted no connection while the replica was reported running; see probe.go
}

func (e *Effector) replica(k key) *replica {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.replicas[k] == nil {
		e.replicas[k] = &replica{key: k, opLock: make(chan struct{}, 1)}
	}
	return e.replicas[k]
}

// once runs f unless it is still running from an earlier tick.
func once(running *atomic.Bool, work *sync.WaitGroup, f func()) {
	if !running.CompareAndSwap(false, true) {
		return
	}
	work.Go(func() {
		defer running.Store(false)
		f()
	})
}

// lock waits for the operation lock until waiting ends. It returns a context for the work, which a more
// urgent operation may cancel, and a function that releases the lock. It rejects a call that a change of the primary has
// overtaken meanwhile, because the failover would wait for that call.
func (s *replica) lock(waiting, work context.Context, c driver.Call) (ctx context.Context, done func(), err error) {
	select {
	case s.opLock <- struct{}{}:
	case <-waiting.Done():
		return nil, nil, fmt.Errorf("dataset %s: an earlier operation on this replica is still in progress: %w", s.key, waiting.Err())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkEpochLocked(c.Incarnation, c.Epoch); err != nil {
		<-s.opLock
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(work)
	s.interrupt = cancel
	return ctx, func() {
		s.mu.Lock()
		s.interrupt = nil
		s.mu.Unlock()
		cancel()
		<-s.opLock
	}, nil
}

// preempt cancels the current operation.
func (s *replica) preempt() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.interrupt != nil {
		s.interrupt()
	}
}

// admit rejects a directive that is older than one that this process has seen, and records any other. The
// guard does the same from its volume, which outlives this process. A new epoch cancels the current operation, which
// may be waiting for the lost primary while the new one cannot commit without this replica.
func (s *replica) admit(incarnation uint64, epoch, revision int64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkEpochLocked(incarnation, epoch); err != nil {
		return err
	}
	if epoch > s.epoch && s.interrupt != nil {
		s.interrupt()
	}
	if epoch > s.epoch || incarnation > s.incarnation {
		s.revision = 0
		s.retry, s.backoff = time.Time{}, 0
	}
	if incarnation > s.incarnation {
		s.followed = 0 // the same epoch may have another primary now
	}
	s.incarnation, s.epoch = incarnation, epoch
	if revision != 0 && revision < s.revision {
		return fmt.Errorf("dataset %s: a newer request from the hub has superseded this request (revision %d, now %d): %w",
			s.key, revision, s.revision, driver.ErrOlder)
	}
	s.revision = max(s.revision, revision)
	return nil
}

func (s *replica) checkEpochLocked(incarnation uint64, epoch int64) error {
	if incarnation < s.incarnation || epoch < s.epoch {
		return fmt.Errorf("dataset %s: the hub was recovered or the primary changed after this request was sent (hub generation %d and failover epoch %d, "+
			"now %d and %d): %w",
			s.key, incarnation, epoch, s.incarnation, s.epoch, driver.ErrOlder)
	}
	return nil
}

// foreignEpoch returns the epoch of an earlier incarnation for which admit rejects the current hub's directives, or 0.
// The hub must pass that epoch, and the driver may not have stored it. current may be nil.
func (s *replica) foreignEpoch(current *agentv1.Proof) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.incarnation < current.GetIncarnation() && s.epoch > current.GetRole().GetEpoch() {
		return s.epoch
	}
	return 0
}

// follows reports whether a resync in this process found that the replica has the primary's history at
// epoch.
func (s *replica) follows(epoch int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.followed == epoch
}

// resync makes the driver resynchronize this replica from the call's primary.
func (s *replica) resync(ctx context.Context, d driver.Driver, c driver.Call, discard bool) (driver.Resynced, error) {
	r, err := d.Resync(ctx, c, discard)
	if err == nil {
		s.mu.Lock()
		s.followed = c.Epoch
		s.mu.Unlock()
	}
	return r, err
}

// backingOff reports whether reconcile is backing off after a failure. A new epoch ends the back-off.
func (s *replica) backingOff(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.retry)
}

func (s *replica) backOff(now time.Time, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		s.retry, s.backoff = time.Time{}, 0
		return
	}
	s.backoff = backoff.Exponential{Initial: 500 * time.Millisecond, Max: 15 * time.Second}.Next(s.backoff)
	s.retry = now.Add(s.backoff)
}

// observation returns the latest observation with the replica's pledgers, and its time, or nil. It returns
// the same message while nothing changes, so the caller must not modify it.
func (s *replica) observation(pledgers, unpledged []string) (*agentv1.DatasetObservation, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil {
		return nil, time.Time{}
	}
	if s.reported == nil {
		s.reported = s.latest
	}
	if !slices.Equal(s.reported.Pledgers, pledgers) || !slices.Equal(s.reported.Unpledged, unpledged) || s.reported.Fault != s.fault {
		s.reported = proto.CloneOf(s.latest)
		s.reported.Pledgers, s.reported.Unpledged, s.reported.Fault = pledgers, unpledged, s.fault
	}
	return s.reported, s.at
}

// observe keeps the latest observation for the heartbeats.
func (e *Effector) observe(ctx context.Context, s *replica, role *agentv1.RoleGrant) {
	d, err := e.driver(role)
	if err != nil {
		e.keep(s, driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, Message: err.Error()})
		return
	}
	e.keep(s, d.Observe(ctx, e.dataset(role)))
}

func (e *Effector) keep(s *replica, o driver.Observation) *agentv1.DatasetObservation {
	status, _, _ := e.guards.Host(s.key.namespace, s.key.name).Status()
	o.CopyID, o.Crashes = cmp.Or(status.GetCopyId(), o.CopyID), status.GetHealth().GetCrashes()
	o.GuardSilent = o.GuardKnown && !o.Guarded && (status == nil || status.GetInit())
	o.Epoch = max(o.Epoch, s.foreignEpoch(e.grants.proof(s.key, time.Now())))
	o.GuardPledges, o.WriteLatency = status.GetConfirmsPledges(), time.Duration(status.GetHealth().GetWriteMillis())*time.Millisecond
	o.Checks = slices.Concat(o.Checks, peerVerificationCheck(status.GetCertificate()))
	defer e.noteWaiting(s)
	return s.keep(o, status, time.Now())
}

// keep stores an observation, unless a later one is known. guard may be nil.
func (s *replica) keep(o driver.Observation, guard *agentv1.GuardStatus, at time.Time) *agentv1.DatasetObservation {
	s.pod.Load().addTo(&o)
	seen := observed(s.key, o)
	seen.Certificate, seen.Archiver, seen.Staging = guard.GetCertificate(), s.pod.Load().archiverReport(guard), guard.GetStaging()
	seen.ClientAddresses = guard.GetClientAddresses()
	seen.Suspensions = guard.GetHealth().GetSuspensions()
	s.mu.Lock()
	defer s.mu.Unlock()
	if seen.Uid = s.uid; at.Before(s.at) {
		return seen
	}
	if was := s.latest.GetWaits(); was != "" && seen.Waits != "" && at.Sub(s.messageAt) < messageMinInterval && seen.State == s.latest.GetState() {
		seen.Waits = was
	} else {
		s.messageAt = at
	}
	if s.at, s.commitsHang = at, o.CommitsHang; !proto.Equal(s.latest, seen) {
		s.latest, s.reported = seen, nil
	}
	return seen
}

func (e *Effector) driver(role *agentv1.RoleGrant) (driver.Driver, error) {
	if d := e.drivers[role.GetDriver()]; d != nil {
		id := d.Identity()
		zeroLoss := role.GetProtection() == agentv1.Protection_PROTECTION_ZERO_LOSS
		switch {
		case zeroLoss && id.Unfenced:
			return nil, fmt.Errorf("dataset %s: driver %s cannot guarantee zero data loss, because it cannot stop a primary that is cut off from the hub; "+
				"set spec.protection to MaxAvailability or Asynchronous",
				keyOf(role.GetDataset()), id.Name)
		case zeroLoss && id.Version != "" && !id.ZeroLoss:
			return nil, fmt.Errorf("dataset %s: driver %s %s does not support synchronous replication: set spec.protection to Asynchronous",
				keyOf(role.GetDataset()), id.Name, id.Version)
		}
		return d, e.mismatch(role)
	}
	var known []string
	for name := range e.drivers {
		known = append(known, name)
	}
	slices.Sort(known)
	return nil, fmt.Errorf("dataset %s: there is no driver %q in cluster %s (available: %s): correct spec.driver",
		keyOf(role.GetDataset()), role.GetDriver(), e.cfg.Cluster, strings.Join(known, ", "))
}

func (e *Effector) dataset(role *agentv1.RoleGrant) driver.Dataset {
	d := driver.Dataset{Namespace: role.GetDataset().GetNamespace(), Name: role.GetDataset().GetName(),
		Cluster: e.cfg.Cluster, Parameters: role.GetParameters(), Address: role.GetAddress()}
	if drv := e.drivers[role.GetDriver()]; drv != nil && drv.Identity().Empty {
		d.Grant = &driver.Grant{Primary: role.GetRole() == agentv1.Role_ROLE_PRIMARY, Epoch: role.GetEpoch()}
	}
	for _, p := range role.GetPeers() {
		if p.GetCluster() != e.cfg.Cluster {
			d.Peers = append(d.Peers, p.GetCluster())
		}
	}
	return d
}

func (e *Effector) call(role *agentv1.RoleGrant, incarnation uint64) driver.Call {
	c := driver.Call{Incarnation: incarnation, Epoch: role.GetEpoch(), Dataset: e.dataset(role),
		Primary: role.GetPrimary(), PrimaryAddress: role.GetPrimaryAddress(), SyncSet: role.GetSyncSet(),
		Alternates: role.GetAlternates(), LosslessEpochs: role.GetLosslessEpochs()}
	for _, p := range role.GetPeers() {
		if c.PrimaryAddress == "" && p.GetCluster() == c.Primary {
			c.PrimaryAddress = p.GetAddress()
		}
	}
	return c
}
