package effector

import (
	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func observed(k key, o driver.Observation) *agentv1.DatasetObservation {
	seen := &agentv1.DatasetObservation{
		Dataset: &agentv1.DatasetKey{Namespace: k.namespace, Name: k.name},
		Role:    observedRole(o.Role), State: string(o.State), Epoch: o.Epoch,
		Position: o.Position.Text, PositionBytes: o.Position.Bytes, Timeline: o.Position.Timeline,
		LagBytes: o.LagBytes, LagSeconds: o.LagSeconds,
		Guarded: o.Guarded, GuardKnown: o.GuardKnown,
		HeldEpoch: o.HeldEpoch, HeldSyncSet: o.HeldSyncSet,
		Acknowledges: o.Acknowledges, Streaming: o.Streaming, CaughtUp: o.CaughtUp, Message: o.Message, Copy: string(o.Copy),
		ClientsAwait: o.ClientsAwait, Answers: observedAnswers(o.Answers),
		Waits: o.Waits, Outdated: o.Outdated, KnownSyncSet: o.KnownSyncSet, KnownSyncSetVersion: o.KnownSyncSetVersion, CopyId: o.CopyID,
		Crashes: o.Crashes, GuardSilent: o.GuardSilent, Quorum: o.Quorum, Stalled: o.Stalled, SupportsQuorum: o.SupportsQuorum,
		Synchronized: o.Synchronized, FencedPeers: o.FencedPeers, VolumeId: o.VolumeID, GuardPledges: o.GuardPledges,
		WriteMillis: o.WriteLatency.Milliseconds(), FenceCidrs: o.FenceCIDRs, NodeAddresses: o.NodeAddresses,
	}
	for _, c := range o.Checks {
		seen.Checks = append(seen.Checks, &agentv1.CopyCheck{Name: c.Name, Problem: c.Problem, Advisory: c.Advisory})
	}
	if o.Replay != nil {
		seen.ReplayMillis = new(o.Replay.Milliseconds())
	}
	if len(o.Send) > 0 {
		seen.SendMillis = map[string]int64{}
	}
	for receiver, left := range o.Send {
		seen.SendMillis[receiver] = left.Milliseconds()
	}
	if len(o.Behind) > 0 {
		seen.BehindMillis = map[string]int64{}
	}
	for replica, behind := range o.Behind {
		seen.BehindMillis[replica] = behind.Milliseconds() + 1
	}
	return seen
}

func observedAnswers(a *driver.Answers) *agentv1.Answers {
	if a == nil {
		return nil
	}
	reported := &agentv1.Answers{Enforced: a.Enforced, Early: a.Early, Lowered: a.Lowered, Reason: a.Reason}
	if !a.Last.IsZero() {
		reported.LastUnix = a.Last.Unix()
	}
	return reported
}

func observedRole(r driver.Role) agentv1.Role {
	switch r {
	case driver.RolePrimary:
		return agentv1.Role_ROLE_PRIMARY
	case driver.RoleReplica:
		return agentv1.Role_ROLE_REPLICA
	}
	return agentv1.Role_ROLE_NONE
}
