package effector

import (
	"context"
	"fmt"
	"net"
	"time"

	"google.golang.org/protobuf/proto"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// minimumFreeBytes is one WAL segment of PostgreSQL. A volume is full with less than that, and
// less than 1 % of its size.
const minimumFreeBytes = 16 << 20

// quickStart is how long a primary may take to start before that is reported as a fault.
const quickStart = 5 * time.Second

// symptoms are the findings of one examination.
type symptoms struct {
	// status is the guard's last report, or nil if no guard is connected. silent is true when
	// that report is overdue.
	status *agentv1.GuardStatus
	silent bool
	// established is true for the primary of a dataset whose role change has ended.
	established bool
	// queriesFail is true when the driver's queries fail or do not return.
	queriesFail bool
	// commitsHang is the driver's finding. A guard can report the same in its status.
	commitsHang bool
	// previous is the reason of the last examination.
	previous v1alpha1.FaultReason
}

// diagnose returns a database's fault, if any. answers tries a new connection, and is called only for a
// suspected fault that an answer would rule out. So a full connection pool, a wrong password, a guard that
// cannot reach the agent, and a busy database are not faults.
func diagnose(s symptoms, answers func() bool) (reason v1alpha1.FaultReason, message string) {
	health := s.status.GetHealth()
	size, free := s.status.GetVolumeBytes(), s.status.GetFreeBytes()
	switch {
	case s.status == nil || s.silent:
		if answers() {
			return "", ""
		}
		if s.silent || s.previous == v1alpha1.FaultUnreachable {
			return v1alpha1.FaultUnreachable, "neither the database nor tripod-guard in its pod responds; check the pod's node"
		}
		return v1alpha1.FaultPodMissing, "the database does not respond, and its pod is not connected to the agent; check the pod's events"
	case size > 0 && free < min(minimumFreeBytes, size/100):
		return v1alpha1.FaultDiskFull, "the volume is full; expand it"
	case health.GetStorageError() != "":
		return v1alpha1.FaultStorageError, "the volume returned an error: " + health.GetStorageError()
	case s.established && !s.status.GetFormed():
		return v1alpha1.FaultCannotStart, "the primary's volume is empty"
	case health.GetFailedStarts() >= 2 && s.status.GetProgress() == nil:
		return v1alpha1.FaultCannotStart, health.GetStartError()
	case health.GetStorageStalled():
		return v1alpha1.FaultStorageTimeout, "writes to the volume are hanging or very slow"
	case (health.GetSuspended() || health.GetIdle() && s.queriesFail) && !answers():
		return v1alpha1.FaultUnresponsive, "the database is running, but makes no progress and does not respond to connections"
	case s.commitsHang || health.GetCommitsHang():
		return v1alpha1.FaultCommitsHang, "commits wait for a lock inside the database, and its log is not being written; look for a stopped or hanging process"
	case s.established && health.GetStartingMillis() >= quickStart.Milliseconds():
		return v1alpha1.FaultRecovering, "the database has restarted, and is still in crash recovery"
	}
	return "", ""
}

// faultHistory measures how long a replica has had a fault without interruption.
type faultHistory struct {
	reason          v1alpha1.FaultReason
	epoch           int64
	since, examined time.Time
}

// record stores the result of an examination that ended at now, and returns the fault's duration. onset is
// the earliest time to which this examination can date the fault. A gap of more than maxGap between
// examinations restarts the count, because the agent itself may have stalled.
func (h *faultHistory) record(reason v1alpha1.FaultReason, epoch int64, onset, now time.Time, maxGap time.Duration) time.Duration {
	switch {
	case epoch != h.epoch || now.Sub(h.examined) > maxGap:
		h.since = now
	case h.reason == "":
		h.since = onset
	}
	h.reason, h.epoch, h.examined = reason, epoch, now
	return now.Sub(h.since)
}

// examiner finds the faults of guarded databases. It runs separately from the observations, which a
// hanging database would delay.
type examiner struct{ *Effector }

func (e examiner) examine(ctx context.Context, s *replica, role *agentv1.RoleGrant) {
	e.examineSince(ctx, s, role, time.Now())
}

// examineSince dates a new fault back to the start of the guard's symptoms, by two ticks at most.
func (e examiner) examineSince(ctx context.Context, s *replica, role *agentv1.RoleGrant, started time.Time) {
	if d := e.drivers[role.GetDriver()]; d == nil || d.Identity().Unfenced || d.Identity().Empty {
		return
	}
	now, overdue := time.Now(), e.overdue()
	status, age, address := host{e.guards, s.key}.lastReport()
	observation, observedAt, commitsHang := s.lastObserved()
	found := symptoms{
		status: status, silent: status != nil && age > overdue, previous: s.faults.reason, commitsHang: commitsHang,
		established: role.GetRole() == agentv1.Role_ROLE_PRIMARY && len(role.GetSyncSet()) > 0,
		queriesFail: e.manages(role) && (observation.GetState() == string(driver.StateUnknown) || now.Sub(observedAt) > e.cfg.Tick*3/2),
	}
	switch {
	case status == nil:
		address = role.GetAddress()
	case found.silent:
		started = now.Add(-age)
	}
	onset := now.Add(-min(now.Sub(started), 2*e.cfg.Tick))
	timeout := e.cfg.Tick * 3 / 4
	if found.silent { // the end of a stall must be noticed before the fault reaches its threshold
		timeout = min(timeout, overdue)
	}
	reason, message := diagnose(found, func() bool { return answersConnection(ctx, address, timeout) })
	lasted := s.faults.record(reason, role.GetEpoch(), onset, time.Now(), 3*e.cfg.Tick)
	if reason == v1alpha1.FaultRecovering { // the guard knows when the recovery began, and an earlier fault does not count
		lasted = time.Duration(status.GetHealth().GetStartingMillis()) * time.Millisecond
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault, s.faultExamined, s.faultLasted = nil, time.Now(), lasted; reason != "" {
		s.fault = &agentv1.CopyFault{Reason: string(reason), Message: fmt.Sprintf("%.512s", message), Millis: lasted.Milliseconds(), Epoch: role.GetEpoch(),
			ShortLease: e.grants.pace() != nil}
	}
}

// ageFault updates a fault's duration while the guard's symptoms last. An examination takes most of a tick
// if the database does not answer, and an older one is not used.
func (s *replica) ageFault(now time.Time, tick time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if since := now.Sub(s.faultExamined); s.fault != nil && since > 0 && since < tick {
		s.fault = proto.CloneOf(s.fault)
		s.fault.Millis = (s.faultLasted + since).Milliseconds()
	}
}

func (s *replica) lastObserved() (latest *agentv1.DatasetObservation, at time.Time, commitsHang bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest, s.at, s.commitsHang
}

// sslRequest is the message that PostgreSQL answers with one byte before it checks credentials
// or connection limits. MariaDB sends a greeting or an error on its own.
var sslRequest = []byte{0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f}

// answersConnection reports whether a server sends anything on a new connection. Accepting the connection
// is not enough: the kernel does that for a stopped process, and a proxy does it without a backend.
func answersConnection(ctx context.Context, address string, timeout time.Duration) bool {
	deadline := time.Now().Add(timeout)
	conn, err := (&net.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(deadline)
	_, _ = conn.Write(sslRequest)
	n, _ := conn.Read(make([]byte, 1))
	return n > 0
}
