package effector

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/member-agent/pods"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// archiverSyncer is an optional part of Pods.
type archiverSyncer interface {
	SyncArchiver(ctx context.Context, set types.NamespacedName, wanted pods.Archiver) (pods.ArchiverState, error)
}

// syncArchiver gives the replica's StatefulSet the sidecar that the latest grant names, or none.
func (e maintainer) syncArchiver(ctx context.Context, s *replica, pod pods.State) (pods.ArchiverState, error) {
	syncer, can := e.cfg.Pods.(archiverSyncer)
	role := e.grants.role(s.key) // The role of a directive never names an archiver.
	if !can || role == nil || len(role.GetArchiver()) == 0 && !pod.HasArchiver {
		return pods.ArchiverState{}, nil
	}
	status, _, attached := e.guards.Host(s.key.namespace, s.key.name).Status()
	wanted := pods.Archiver{Dataset: s.key.name, Driver: role.GetDriver(), GuardAttached: attached, GuardSupported: status.GetArchiver() != nil}
	if text := role.GetArchiver(); len(text) > 0 {
		if err := json.Unmarshal(text, &wanted.Sidecar); err != nil {
			return pods.ArchiverState{}, fmt.Errorf("cannot read the archiver's settings from the hub: %w", err)
		}
	}
	return syncer.SyncArchiver(ctx, statefulSet(role), wanted)
}

// archiverReport combines the guard's part of the report with the agent's. p and guard may be nil.
func (p *podState) archiverReport(guard *agentv1.GuardStatus) *agentv1.ArchiverReport {
	report := &agentv1.ArchiverReport{Status: guard.GetArchiver().GetStatus(), VolumeBytes: guard.GetVolumeBytes()}
	if p != nil {
		report.State, report.Message = p.archiver.State, p.archiver.Message
	}
	if report.State == "" && len(report.Status) == 0 {
		return nil
	}
	return report
}
