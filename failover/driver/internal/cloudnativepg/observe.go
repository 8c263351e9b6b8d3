package cloudnativepg

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/cnpg"
)

// admissionPolicy names the ValidatingAdmissionPolicy in the agent's manifest that rejects role changes which the state does not record.
const admissionPolicy = "tripod-agent-cloudnativepg"

// Observe implements driver.Driver. It waits for no other cluster.
func (d *Driver) Observe(ctx context.Context, set driver.Dataset) driver.Observation {
	ctx, cancel := context.WithTimeout(ctx, sessionTimeout)
	defer cancel()
	o := driver.Observation{Role: driver.RoleNone, State: driver.StateUnknown, GuardKnown: true}
	m, err := d.load(ctx, set)
	if err != nil {
		o.Message = strings.TrimSuffix(err.Error(), ": "+driver.ErrRefused.Error())
		return o
	}
	o.Epoch, o.Copy, o.CopyID, o.Checks = m.state.Epoch, driver.CopyWhole, string(m.GetUID()), preflight(m.Cluster, set.Peers)
	policy := d.api.CheckAdmissionPolicy(ctx, admissionPolicy, "an edit of the Cluster could start a second primary")
	policy.Advisory = true // A Dataset that is older than the policy must keep failing over.
	o.Checks = append(o.Checks, policy)
	if m.state.in(phasePrimary, phasePrepared, phaseClosed) {
		o.HeldEpoch = m.state.Epoch
	}
	if m.Text("status", "currentPrimary") == "" {
		o.State, o.Copy = driver.StateCopying, driver.CopyPartial
		o.Message = fmt.Sprintf("the operator is creating the first instance of Cluster %s; see the log of its Job", set.Key())
		return o
	}
	if s, err := m.inspect(ctx); err == nil {
		describeServer(&o, m.state, s)
		if o.State == driver.StateStreaming {
			d.observeSource(ctx, &o, m, s)
		}
	} else if !m.IsFenced() {
		o.Message = err.Error()
	} else {
		o.State, o.Message = driver.StateStopped, "the Cluster is fenced"
	}
	switch m.state.Phase {
	case phaseClosed:
		o.Role, o.State = driver.RoleNone, driver.StateClosed
	case phaseFenced:
		o.Role, o.State = driver.RoleNone, driver.StateFenced
	case phaseDiverged:
		// The hub leaves a diverged replica alone, but it must fence the Cluster again if somebody has lifted the fence.
		if m.IsReplica() || m.IsFenced() {
			o.Role, o.State, o.Message = driver.RoleNone, driver.StateDiverged, m.state.Reason
		}
	}
	return o
}

func describeServer(o *driver.Observation, requested state, s server) {
	o.Position = driver.Position{Text: s.flushed.String(), Bytes: int64(s.flushed), Timeline: s.history.Current}
	switch {
	case !s.inRecovery:
		o.Role, o.State, o.Streaming = driver.RolePrimary, driver.StateRunning, s.replicas
	case requested.Phase == phasePrepared:
		// The target has acknowledged nothing that the source lacks. Reporting the source makes the hub open it even if the run is deleted.
		o.Role, o.State, o.Acknowledges = driver.RolePrimary, driver.StateRunning, []string{requested.Source}
		o.Message = "the switchover has not opened the Cluster for writes yet"
	case requested.Phase == phaseReplica && s.receiving:
		o.Role, o.State = driver.RoleReplica, driver.StateStreaming
	default:
		o.Role, o.State = driver.RoleReplica, driver.StateDetached
	}
}

const delayedReplica = "the operator accepts no promotion token for a delayed replica; remove the Cluster's spec.replica.minApplyDelay"

func preflight(cluster cnpg.Cluster, peers []string) []driver.Check {
	topology := driver.Check{Name: "Topology"}
	for _, peer := range peers {
		topology.Problem = cmp.Or(topology.Problem, peerProblem(cluster, peer))
	}
	if cluster.Text("spec", "replica", "minApplyDelay") != "" {
		topology.Problem = delayedReplica
	}
	health := driver.Check{Name: "Operator", Advisory: true}
	if phase := cluster.Text("status", "phase"); phase != cnpg.PhaseHealthy {
		health.Problem = fmt.Sprintf("the phase of Cluster %s is %q", cluster.GetName(), phase)
	}
	return []driver.Check{topology, health}
}
