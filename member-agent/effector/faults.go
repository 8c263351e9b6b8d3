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

// symptoms are the facts of one examination.
type symptoms struct {
	// status is the guard's last report, or nil if no guard is connected. silent is true when
	// that report is overdue.
	status *agentv1.GuardStatus
	silent bool
	// established is true for the primary of a dataset whose role change has ended.
	established bool
	// queriesFail is true when the driver's queries fail or do not return.
	queriesFail bool
	// previous is the reason of the last examination.
	previous v1alpha1.FaultReason
}

// diagnose names a database's fault, or none. answers tries a new connection; diagnose calls it
// only when it suspects a fault that an answer would rule out. So a full connection pool, a wrong
// password and a guard that cannot reach the agent are no faults, and neither is a busy database.
func diagnose(s symptoms, answers func() bool) (reason v1alpha1.FaultReason, message string) {
	health := s.status.GetHealth()
	size, free := s.status.GetVolumeBytes(), s.status.GetFreeBytes()
	switch {
	case s.status == nil || s.silent:
		if answers() {
			return "", ""
		}
		if s.silent || s.previous == v1alpha1.FaultUnreachable {
			return v1alpha1.FaultUnreachable, "neither the guard nor the database answers; check the pod's node"
		}
		return v1alpha1.FaultPodMissing, "no guard is connected and no database answers; check the pod's events"
	case size > 0 && free < min(minimumFreeBytes, size/100):
		return v1alpha1.FaultDiskFull, "the volume is full; expand it"
	case health.GetStorageError() != "":
		return v1alpha1.FaultStorageError, "the volume fails: " + health.GetStorageError()
	case s.established && !s.status.GetFormed():
		return v1alpha1.FaultCannotStart, "the primary's volume is empty"
	case health.GetFailedStarts() >= 2 && s.status.GetProgress() == nil:
		return v1alpha1.FaultCannotStart, health.GetStartError()
	case health.GetStorageStalled():
		return v1alpha1.FaultStorageTimeout, "a write to the volume does not return"
	case (health.GetSuspended() || health.GetIdle() && s.queriesFail) && !answers():
		return v1alpha1.FaultUnresponsive, "the database runs, but does no work and answers no connection"
	}
	return "", ""
}

// faultHistory measures how long a copy has had a fault without a break.
type faultHistory struct {
	reason          v1alpha1.FaultReason
	epoch           int64
	since, examined time.Time
}

// record notes the result of an examination that ended at now, and returns for how long the fault
// has lasted. onset is the earliest time to which this examination can date it. A gap of more than
// maxGap between examinations is a break: the agent itself may have been the one that stood still.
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

// examiner finds the faults of guarded databases. It runs beside the observations, which a
// database that hangs would delay.
type examiner struct{ *Effector }

func (e examiner) examine(ctx context.Context, s *site, role *agentv1.RoleGrant) {
	e.examineSince(ctx, s, role, time.Now())
}

// examineSince dates a new fault to when the guard's symptoms began, but by two ticks at most.
func (e examiner) examineSince(ctx context.Context, s *site, role *agentv1.RoleGrant, began time.Time) {
	if d := e.drivers[role.GetDriver()]; d == nil || d.Identity().Unfenced || d.Identity().Empty {
		return
	}
	now, overdue := time.Now(), e.overdue()
	status, age, address := host{e.links, s.key}.lastReport()
	observation, observedAt := s.lastObserved()
	found := symptoms{
		status: status, silent: status != nil && age > overdue, previous: s.faults.reason,
		established: role.GetRole() == agentv1.Role_ROLE_PRIMARY && len(role.GetSyncSet()) > 0,
		queriesFail: e.cfg.Active() && (observation.GetState() == string(driver.StateUnknown) || now.Sub(observedAt) > overdue),
	}
	switch {
	case status == nil:
		address = role.GetAddress()
	case found.silent:
		began = now.Add(-age)
	}
	onset := now.Add(-min(now.Sub(began), 2*e.cfg.Tick))
	reason, message := diagnose(found, func() bool { return answersConnection(ctx, address, e.cfg.Tick*3/4) })
	lasted := s.faults.record(reason, role.GetEpoch(), onset, time.Now(), 3*e.cfg.Tick)

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.fault, s.faultExamined, s.faultLasted = nil, time.Now(), lasted; reason != "" {
		s.fault = &agentv1.CopyFault{Reason: string(reason), Message: fmt.Sprintf("%.512s", message), Millis: lasted.Milliseconds(), Epoch: role.GetEpoch()}
	}
}

// ageFault brings the duration of a fault up to now, while the guard's symptoms last. An examination
// takes most of a tick if the database does not answer, and one that is older than that is not used.
func (s *site) ageFault(now time.Time, tick time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if since := now.Sub(s.faultExamined); s.fault != nil && since > 0 && since < tick {
		s.fault = proto.CloneOf(s.fault)
		s.fault.Millis = (s.faultLasted + since).Milliseconds()
	}
}

func (s *site) lastObserved() (*agentv1.DatasetObservation, time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest, s.at
}

// sslRequest is the message that PostgreSQL answers with one byte before it checks credentials
// or connection limits. MariaDB sends a greeting or an error on its own.
var sslRequest = []byte{0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f}

// answersConnection is true when a server sends anything on a new connection. That the connection
// is accepted is not enough: the kernel does that for a stopped process, and a proxy for none.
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
