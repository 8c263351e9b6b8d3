package guardclient

import (
	"context"
	"fmt"

	"tripod.dev/tripod/failover/driver"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// MayFollow refuses a call that names no other cluster as the primary.
func (g *Copy) MayFollow() error {
	if c := g.Call; c.Primary == "" || c.Primary == c.Dataset.Cluster || c.PrimaryAddress == "" {
		return fmt.Errorf("dataset %s: cannot set up replication, "+
			"because the hub's request lacks the name or address of a primary in another cluster (cluster %q, address %q): %w",
			c.Dataset.Key(), c.Primary, c.PrimaryAddress, driver.ErrRefused)
	}
	return nil
}

// Follows is true for a running replica that was told to follow the call's primary.
func (g *Copy) Follows() bool {
	return g.Status.GetMode() == Replica && g.Status.GetFollows() == g.Call.PrimaryAddress
}

// Halt stops what runs. A former primary is killed: a stop in order would let it write on.
func (g *Copy) Halt(ctx context.Context) error {
	switch g.Status.GetMode() {
	case Primary:
		return g.Fence(ctx)
	case Replica:
		return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Stop{Stop: &agentv1.StopDatabase{}}})
	}
	return nil
}

// Measure compares the stopped copy with a source. A torn copy is not measured.
func (g *Copy) Measure(ctx context.Context, source *agentv1.SourceFacts) (*agentv1.Divergence, error) {
	if g.Status.GetTorn() {
		return &agentv1.Divergence{}, nil
	}
	r, err := g.Do(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Measure{Measure: &agentv1.MeasureDivergence{Source: source}}})
	return r.GetDivergence(), err
}

// Rewind keeps aside what the stopped copy holds after the fork, and takes it back.
func (g *Copy) Rewind(ctx context.Context, source *agentv1.SourceFacts) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Rewind{Rewind: &agentv1.RewindCopy{Source: source}}})
}

// Replace makes a fresh copy of the source; with keepAside the old copy stays on the volume.
func (g *Copy) Replace(ctx context.Context, source *agentv1.SourceFacts, keepAside bool) error {
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_Copy{Copy: &agentv1.FreshCopy{Source: source, KeepAside: keepAside}}})
}

// Follow runs the copy as a replica of the call's primary. The volume remembers lineage, a JSON
// value, unless it is empty.
func (g *Copy) Follow(ctx context.Context, lineage []byte) error {
	s := g.Settings()
	s.PrimaryAddress = g.Call.PrimaryAddress
	return g.order(ctx, &agentv1.GuardCommand{Work: &agentv1.GuardCommand_StartReplica{
		StartReplica: &agentv1.StartReplica{Settings: s, Lineage: lineage}}})
}

// NeedsReclone reports whether the volume still holds the copy with copyID. It refuses a guard
// that keeps no copy IDs, because every repeated call would then clone the primary again.
func (g *Copy) NeedsReclone(copyID string) (bool, error) {
	if !g.Status.GetCanVerify() {
		return false, fmt.Errorf("dataset %s: re-cloning is not supported by this version of tripod-guard; update the tripod-guard image in the StatefulSet: %w",
			g.Call.Dataset.Key(), driver.ErrRefused)
	}
	return g.Status.GetCopyId() == copyID, g.MayFollow()
}
