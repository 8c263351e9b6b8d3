package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

var (
	// ErrNotSource is returned for a source that is empty, or is not an open or closed primary.
	ErrNotSource = errors.New("the source etcd cluster does not hold this dataset's primary, so the replica is left unchanged. " +
		"If the source has lost its data, run tripodctl failover")
	// ErrRestored is returned for a source that lacks writes which the target has mirrored from it.
	ErrRestored = errors.New("the source etcd cluster was restored or replaced, so the replica is left unchanged. " +
		"Run tripodctl failover to keep the replica's data, or see docs/etcd.md to keep the source's")
)

// Divergence describes the data that a target would lose by mirroring a source.
type Divergence struct {
	// Fork is the last revision that both share, or 0.
	Fork   int64
	Reason string
}

// Error implements error.
func (d *Divergence) Error() string { return "the replica has diverged: " + d.Reason }

// CheckLineage returns the source's state if mirroring it loses no data of the target, whose state is given. Otherwise it
// returns ErrNotSource, ErrRestored or a *Divergence. It changes neither store.
func CheckLineage(ctx context.Context, source, target Store, state State) (State, error) {
	primary, err := source.Load(ctx)
	history := state.Checkpoint.History
	fork := slices.IndexFunc(primary.Forks, func(c Checkpoint) bool { return c.History == history })
	switch {
	case err != nil:
	case !primary.IsSource():
		err = ErrNotSource
	case history == "" && state.DiscardedAt != 0:
	case history == "":
		err = target.checkEmpty(ctx)
	case history == primary.Checkpoint.History && !state.Origin:
		err = source.checkNotRestored(ctx, state.Checkpoint)
	case fork < 0:
		err = &Divergence{Reason: "the replica's keys do not come from this primary or from one of its recent predecessors"}
	case state.Origin:
		err = target.checkUnchangedSince(ctx, state, primary.Forks[fork])
	case state.Checkpoint.Changed > primary.Forks[fork].Revision:
		err = &Divergence{primary.Forks[fork].Revision, "the replica had received more of the former primary's writes than the new primary had"}
	}
	return primary, err
}

func (s Store) checkEmpty(ctx context.Context) error {
	d, err := s.Digest(ctx, 0, "", 1)
	if d.Keys > 0 {
		return &Divergence{Reason: fmt.Sprintf("the replica already holds keys that were not mirrored, such as %.100q", d.LastKey)}
	}
	return err
}

// checkUnchangedSince verifies that a former primary acknowledged no write after the fork. The deletion of leased keys does not
// count, because leases expire on a fenced store too.
func (s Store) checkUnchangedSince(ctx context.Context, state State, fork Checkpoint) error {
	if err := s.checkNotRestored(ctx, fork); errors.Is(err, ErrRestored) {
		return &Divergence{Reason: "the former primary was restored from a snapshot"}
	} else if err != nil {
		return err
	}
	closedAtFork := state.ClosedAt != 0 && state.ClosedAt <= fork.Revision
	now, err := s.at(state.StoreRevision).count(ctx, fork.Revision)
	if err != nil {
		return err
	}
	if state.RevokedAt != 0 {
		// The revocation has rewritten the leased keys, so only an earlier revision shows whether clients had written them.
		var earlier keyCounts
		if !closedAtFork && state.RevokedAt > fork.Revision {
			if earlier, err = s.at(state.RevokedAt).count(ctx, fork.Revision); errors.Is(err, rpctypes.ErrCompacted) {
				return &Divergence{fork.Revision, "that revision has been compacted, so later writes cannot be ruled out"}
			} else if err != nil {
				return err
			}
		}
		now.writtenLeased = earlier.writtenLeased
	}
	if written := now.writtenLeased + now.writtenUnleased; written > 0 {
		return &Divergence{fork.Revision, fmt.Sprintf("clients wrote %d keys that were not mirrored", written)}
	}
	before, err := s.at(fork.Revision).count(ctx, fork.Revision)
	switch compacted := errors.Is(err, rpctypes.ErrCompacted); {
	case compacted && closedAtFork:
		return nil
	case compacted:
		return &Divergence{fork.Revision, "that revision has been compacted, so later deletions cannot be ruled out"}
	case err == nil && before.unleased > now.unleased:
		return &Divergence{fork.Revision, fmt.Sprintf("clients deleted %d keys, and the deletions were not mirrored", before.unleased-now.unleased)}
	}
	return err
}

// keyCounts counts the keys without a lease, and the keys that were written after some revision.
type keyCounts struct{ unleased, writtenUnleased, writtenLeased int }

func (s *scanner) count(ctx context.Context, revision int64) (n keyCounts, _ error) {
	start, end := s.Scope.Range()
	for kv, err := range s.keys(ctx, start, end) {
		if err != nil {
			return keyCounts{}, err
		}
		written := &n.writtenLeased
		if kv.Lease == 0 {
			n.unleased++
			written = &n.writtenUnleased
		}
		if kv.ModRevision > revision {
			*written++
		}
	}
	return n, nil
}
