package postgresql

import (
	"context"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/guardclient"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// unqueryableReason is the one cause for which a consistent standby refuses all connections, because the guard owns hot_standby.
const unqueryableReason = "the standby accepts no connections, because it was restarted while a transaction with more than 64 subtransactions " +
	"was open on the primary. It can still be promoted, and it accepts connections after that transaction ends"

// unqueryable is true for a running standby that, according to its guard, accepts no connections.
func unqueryable(status *agentv1.GuardStatus) bool {
	return status.GetMode() == guardclient.Replica && status.GetUnqueryableStandby() != nil
}

// observeUnqueryable reports a standby with the position and the state that its guard sees.
func (fs *findings) observeUnqueryable(set driver.Dataset, standby *agentv1.UnqueryableStandby, o *observation) {
	o.provisional = !standby.GetServingWal()
	o.Role, o.State, o.Copy, o.Message = driver.RoleReplica, driver.StateDetached, driver.CopyWhole, unqueryableReason
	if standby.GetStreaming() {
		o.State = driver.StateStreaming
	}
	o.Position = driver.Position{Text: standby.GetPosition(), Bytes: int64(lsnOf(standby.GetPosition())), Timeline: standby.GetTimeline()}
	// The restart may have changed the collation libraries, and the guard cannot inspect them yet.
	fs.record(set.Key(), func(r *record) {
		r.inspection.known, r.inspection.pending, r.inspection.replica = true, true, true
		r.inspection.Collations.Error = "the standby accepts no connections"
	})
}

func (g *guarded) serveWAL(ctx context.Context) error {
	_, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_ServeWal{ServeWal: &agentv1.ServeWal{}}})
	return err
}
