package guardclient

import (
	"strings"
	"time"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// Observation is what a guard's status says of its copy; s is nil while no guard is connected.
// The driver adds what only it can read: Position.Bytes, and the state of replication.
func Observation(s *agentv1.GuardStatus) driver.Observation {
	if s == nil {
		return driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, Message: notConnected}
	}
	o := driver.Observation{
		Role: driver.RoleNone, Epoch: s.GetEpoch(),
		Position:   driver.Position{Text: s.GetPosition(), Timeline: s.GetTimeline()},
		GuardKnown: true, Guarded: s.GetInit() && s.GetEnforcing(),
		HeldEpoch: s.GetHeldEpoch(), HeldSyncSet: s.GetWaitsFor(), Copy: volume(s), Answers: answers(s),
	}
	switch s.GetMode() {
	case Primary:
		o.Role, o.State, o.Epoch = driver.RolePrimary, driver.StateRunning, s.GetHeldEpoch()
		conjunction := ", "
		if len(s.GetQuorum()) > 0 {
			conjunction = " or "
		}
		if o.ClientsAwait = s.GetClientsAwait(); len(o.ClientsAwait) > 0 {
			o.Message = "client connections are refused until standby " + strings.Join(o.ClientsAwait, conjunction) + " has received everything that this primary " +
				"wrote before it restarted"
		}
	case Replica:
		o.Role, o.State = driver.RoleReplica, driver.StateDetached
	default:
		o.State, o.Message = stopped(s)
	}
	AddStoredState(s, &o)
	return o
}

// AddStoredState adds the settings that wait for a restart, and the sync set that the guard has stored. The role of o must be set.
func AddStoredState(s *agentv1.GuardStatus, o *driver.Observation) {
	if pending := s.GetSettings().GetPendingRestart(); len(pending) > 0 && o.Role != driver.RoleNone {
		o.Outdated = "a new " + strings.Join(pending, " and ")
	}
	if known := s.GetKnown(); known.GetEpoch() == s.GetEpoch() {
		o.KnownSyncSet, o.KnownSyncSetVersion = known.GetSyncSet(), known.GetVersion()
	}
}

func transfers(s *agentv1.GuardStatus) bool { return s.GetBusy() == "Copy" || s.GetBusy() == "Rewind" }

func stopped(s *agentv1.GuardStatus) (driver.State, string) {
	switch {
	case transfers(s):
		return driver.StateCopying, s.GetBusy()
	case s.GetFenced():
		return driver.StateFenced, s.GetLastStop()
	case s.GetClosed():
		return driver.StateClosed, s.GetLastStop()
	case !s.GetFormed():
		return driver.StateStopped, "the replica's volume is empty and holds no database yet"
	}
	return driver.StateStopped, s.GetLastStop()
}

// volume is what a guard's volume holds. Of a copy that is stopped and neither torn nor being
// made it is not known whether it can be started.
func volume(s *agentv1.GuardStatus) driver.CopyState {
	switch {
	case transfers(s) || s.GetTorn():
		return driver.CopyPartial
	case !s.GetFormed():
		return driver.CopyEmpty
	case s.GetMode() != Stopped:
		return driver.CopyWhole
	}
	return ""
}

// answers is nil unless the guard has watched the whole of the last epoch that its copy held.
func answers(s *agentv1.GuardStatus) *driver.Answers {
	c := s.GetCommits()
	if c.GetEpoch() == 0 || c.GetEpoch() != s.GetHeldEpoch() {
		return nil
	}
	// An administrator or a foreign replica can bypass a wait that no client can end.
	a := &driver.Answers{Enforced: c.GetEnforced() && c.GetCancelledWaits() == 0, Early: c.GetCancelledWaits(), Reason: c.GetReason()}
	if at := c.GetLastCancelledUnix(); at > 0 {
		a.Last = time.Unix(at, 0)
	}
	return a
}
