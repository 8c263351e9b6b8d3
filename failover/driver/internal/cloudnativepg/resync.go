package cloudnativepg

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
	"tripod.dev/tripod/internal/cnpg"
)

// resyncTimeout ends one attempt, so that the hub can repeat it with its current primary. The operator's work continues.
const resyncTimeout = 45 * time.Second

// Resync implements driver.Driver. After a discard it returns when the operator has been asked for the new clone.
func (d *Driver) Resync(ctx context.Context, c driver.Call, discard bool) (driver.Resynced, error) {
	ctx, cancel := context.WithTimeout(ctx, resyncTimeout)
	defer cancel()
	var last *member
	err := d.reconcile(ctx, c.Dataset, func(m *member) (string, error) {
		if last = m; m.state.Phase == "" && !m.IsReplica() && m.isFormerMember(ctx, c.Primary) {
			m.state.Phase = phaseFenced
		}
		next, err := m.state.follow(c, m.IsReplica())
		switch {
		case err != nil:
			return "", err
		case next.Phase == phaseDiverged:
			m.setState(next)
			return m.stopWriters(ctx)
		}
		return m.attach(ctx, next, c.Primary)
	})
	method := driver.MethodAttach
	switch {
	case apierrors.IsNotFound(err):
		method, err = driver.MethodCopy, d.recreate(ctx, c)
	case err != nil:
	case last.state.Phase != phaseDiverged:
		err = d.deleteManifest(ctx, c.Dataset)
	case discard:
		method, err = driver.MethodCopy, d.reclone(ctx, c, last)
	default:
		err = &driver.Diverged{Dataset: c.Dataset.Key(), Reason: last.state.Reason}
	}
	return driver.Resynced{Method: method, Observation: d.Observe(ctx, c.Dataset)}, err
}

// isFormerMember is for a primary Cluster without a state. It tells one whose annotation was removed from an unrelated database,
// which the driver must not stop. A fenced Cluster cannot be queried, but has already stopped.
func (m *member) isFormerMember(ctx context.Context, primaryName string) bool {
	if m.IsFenced() {
		return true
	}
	local, primary, err := m.inspectWith(ctx, primaryName)
	return err == nil && local.systemID == primary.systemID
}

// attach is one step toward streaming from the primary. It changes the Cluster only after it has compared the two servers.
func (m *member) attach(ctx context.Context, next state, primaryName string) (string, error) {
	local, primary, err := m.inspectWith(ctx, primaryName)
	if err != nil {
		return pendingOn(err)
	}
	if primary.inRecovery || !local.inRecovery {
		return fmt.Sprintf("the operators have not finished moving the primary role to cluster %s", primaryName), nil
	}
	source := m.External(primaryName)
	reason := whyDiverged(local, primary, next.Source != "" && next.Source != primaryName)
	if reason == "" && (m.state.Phase != phaseAttaching || next.Source != primaryName) {
		if reason, err = compareLastSegment(ctx, local, primary); err != nil {
			return pendingOn(err)
		}
	}
	if reason == "" && !local.receiving && !source.HasArchive() {
		if removed, err := primary.hasRemoved(ctx, local.flushed); err != nil {
			return pendingOn(err)
		} else if removed {
			reason = fmt.Sprintf("the primary has removed the WAL at %s that the replica needs (see wal_keep_size)", local.flushed)
		}
	}
	if reason != "" {
		m.setState(state{Mark: next.Mark, Phase: phaseDiverged, Reason: reason})
		return "", nil
	}
	source.SetParameter("application_name", m.Self()+cnpg.ApplicationSuffix)
	m.SetExternal(source)
	m.Follow(primaryName)
	next.Source = primaryName
	pending := fmt.Sprintf("the replica is not streaming from cluster %s yet; see the log of pod %s", primaryName, m.Text("status", "currentPrimary"))
	if local.receiving && slices.Contains(primary.replicas, m.Self()) {
		next.Phase, pending = phaseReplica, ""
	}
	m.setState(next)
	return pending, nil
}

// whyDiverged is empty if the replica's WAL is a prefix of the primary's. newSource is true if the replica last followed another member.
func whyDiverged(replica, primary server, newSource bool) string {
	timeline, fork, related := wal.Fork(replica.history, primary.history)
	fork = min(fork, primary.flushed)
	switch {
	case replica.systemID != primary.systemID || !related:
		return "the replica was not cloned from the primary's database"
	case timeline != replica.history.Current:
		return fmt.Sprintf("the replica is on timeline %d, which left the primary's history at %s", replica.history.Current, fork)
	case replica.flushed > fork:
		return fmt.Sprintf("the replica has %d bytes of WAL after %s that the primary lacks", replica.flushed-fork, fork)
	case newSource && timeline == primary.history.Current:
		// Two members that are promoted at the same position write identical history files.
		return fmt.Sprintf("the replica received timeline %d from another cluster, so its WAL may differ from the primary's", timeline)
	}
	return ""
}
