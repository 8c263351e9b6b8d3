package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/internal/retry"
)

// Clients keep revisions of the primary, to resume a watch or to compare a key's mod_revision. A target counts its own revisions,
// so it would misread those numbers without an error. A running etcd raises its revision only by one for each write. The mirror
// therefore keeps its target ahead of the source with empty writes, and a promotion compacts all that clients can have seen.
const (
	// DefaultRevisionMargin covers the revisions that the source has written, but that the target has not received.
	DefaultRevisionMargin = 1000
	// MaxQuotaPercent is the part of its quota that a store should use at most.
	MaxQuotaPercent = 80

	// maxGapAtPromotion bounds the writes that delay a promotion, and maxGapInBackground those that a mirror begins.
	maxGapAtPromotion  = 5000
	maxGapInBackground = 10_000_000
	// raiseStep is the number of writes after which a mirror compacts them, while it closes a larger gap.
	raiseStep        = 100_000
	raiseConcurrency = 32
	// A promotion rewrites all keys only in a store within these limits.
	maxRewrittenKeys  = 10_000
	maxRewrittenBytes = 64 << 20
)

// Reasons why a promotion cannot invalidate the revisions of the old primary.
var (
	ErrSharedStore = errors.New("the etcd cluster also holds other keys, so a promotion cannot compact it. " +
		"Resumed watches can then miss events, and a lease that also has such keys is not revoked. Give the Dataset its own etcd clusters")
	ErrRevisionBehind = errors.New("the replica's own revision is far below the primary's, so resumed watches could miss events after a promotion")
	ErrTooLarge       = errors.New("the replica is too large to rewrite its keys at a promotion, so an old mod_revision can match by coincidence. " +
		"Make clients read their keys again when they change the endpoint")
)

// FitsQuota reports whether a database of the given size leaves enough of the store's quota.
func FitsQuota(status *pb.StatusResponse, size int64) bool {
	return status.DbSizeQuota == 0 || size*100 <= status.DbSizeQuota*MaxQuotaPercent
}

// CheckRevisions returns what InvalidateRevisions could not guarantee for a replica now.
func (s Store) CheckRevisions(ctx context.Context, state State) error {
	if err := s.checkDedicated(ctx); err != nil {
		return err
	}
	switch gap := state.Checkpoint.Revision - state.StoreRevision; {
	case gap > maxGapInBackground:
		return fmt.Errorf("%w. Restore the replica from its own snapshot with etcdutl snapshot restore --bump-revision; see docs/etcd.md", ErrRevisionBehind)
	case gap > maxGapAtPromotion:
		return fmt.Errorf("%w. The mirror is raising it while the store has free space", ErrRevisionBehind)
	}
	return s.checkRewritable(ctx)
}

// InvalidateRevisions makes a replica that is being promoted reject the revisions of its source, up to margin revisions after
// the checkpoint. It omits what CheckRevisions reports as impossible, and can be repeated after a failure.
func (s Store) InvalidateRevisions(ctx context.Context, state State, margin int64) error {
	if s.Scope.Kubernetes { // the procedure for a control plane restores the store with a higher revision
		return nil
	}
	err := s.CheckRevisions(ctx, state)
	rewritable := err == nil
	switch {
	case errors.Is(err, ErrSharedStore), errors.Is(err, ErrRevisionBehind):
		return nil
	case err != nil && !errors.Is(err, ErrTooLarge):
		return err
	}
	floor, err := s.revisionFloor(ctx, state, margin)
	if err != nil {
		return err
	}
	if err := s.raiseRevision(ctx, floor-state.StoreRevision); err != nil {
		return err
	}
	if rewritable {
		if err := s.rewriteKeys(ctx, state); err != nil {
			return err
		}
	}
	// Later revisions stay, so that a client that already watches this store can catch up.
	return s.compact(ctx, floor)
}

// revisionFloor returns a revision above those that clients can have seen. The source writes up to three revisions for each lease
// that it revokes.
func (s Store) revisionFloor(ctx context.Context, state State, margin int64) (int64, error) {
	leases, err := s.get(ctx, s.Key("leases/"), clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return state.Checkpoint.Revision + margin + 3*leases.Count, nil
}

// checkDedicated fails if the store has a key that belongs neither to the scope nor to the dataset's reserved keys.
func (s Store) checkDedicated(ctx context.Context) error {
	const unbounded = "\x00"
	owned := []string{s.Scope.Prefix, s.Key("")}
	slices.Sort(owned)
	var gaps [][2]string
	from := "\x00"
	for _, prefix := range owned {
		if from < prefix {
			gaps = append(gaps, [2]string{from, prefix})
		}
		end := clientv3.GetPrefixRangeEnd(prefix)
		if end == unbounded {
			from = ""
			break
		}
		from = max(from, end)
	}
	if from != "" {
		gaps = append(gaps, [2]string{from, unbounded})
	}
	for _, gap := range gaps {
		r, err := s.get(ctx, gap[0], clientv3.WithRange(gap[1]), clientv3.WithCountOnly())
		if err != nil {
			return err
		} else if r.Count > 0 {
			return ErrSharedStore
		}
	}
	return nil
}

func (s Store) checkRewritable(ctx context.Context) error {
	status, err := s.status(ctx)
	if err != nil {
		return err
	}
	if status.DbSizeInUse > maxRewrittenBytes || !FitsQuota(status, status.DbSize+status.DbSizeInUse) {
		return ErrTooLarge
	}
	start, end := s.Scope.Range()
	keys, err := s.get(ctx, start, clientv3.WithRange(end), clientv3.WithCountOnly())
	if err == nil && keys.Count > maxRewrittenKeys {
		return ErrTooLarge
	}
	return err
}

// raiseRevision writes n revisions.
func (s Store) raiseRevision(ctx context.Context, n int64) error {
	group, writing := errgroup.WithContext(ctx)
	for worker := range min(n, raiseConcurrency) {
		group.Go(func() error {
			for i := worker; i < n; i += raiseConcurrency {
				if _, err := s.Client.Put(writing, s.Key("revision"), ""); err != nil {
					return fmt.Errorf("cannot raise the revision of etcd at %s: %w", s.Client.Endpoints()[0], err)
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// rewriteKeys gives every key a new mod_revision. The mirror has written some keys while the target was behind its source.
func (s Store) rewriteKeys(ctx context.Context, state State) error {
	var changes []change
	start, end := s.Scope.Range()
	for kv, err := range s.at(0).keys(ctx, start, end, clientv3.WithKeysOnly()) {
		if err != nil {
			return err
		}
		changes = append(changes, change{key: kv.Key})
	}
	for len(changes) > 0 {
		ops := make([]clientv3.Op, max(1, fitting(changes)))
		for i := range ops {
			ops[i] = clientv3.OpPut(string(changes[i].key), "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease())
		}
		if _, err := s.write(ctx, state, ops...); err != nil {
			return err
		}
		changes = changes[len(ops):]
	}
	return nil
}

func (s Store) compact(ctx context.Context, revision int64) error {
	if _, err := s.Client.Compact(ctx, revision); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("cannot compact etcd at %s: %w", s.Client.Endpoints()[0], err)
	}
	return nil
}

// keepRevisionAhead raises the target's revision until ctx ends. A failure does not stop the mirror, and CheckRevisions reports
// the gap that results from it.
func (m *Mirror) keepRevisionAhead(ctx context.Context) {
	if m.target.Scope.Kubernetes {
		return
	}
	for {
		delay := m.Interval
		if err := m.target.advanceRevision(ctx, 2*m.RevisionMargin); err != nil {
			delay *= 10
		}
		if retry.Sleep(ctx, delay) != nil {
			return
		}
	}
}

// advanceRevision makes at most raiseStep writes toward the revision floor.
func (s Store) advanceRevision(ctx context.Context, margin int64) error {
	state, err := s.Load(ctx)
	if err != nil {
		return err
	}
	floor, err := s.revisionFloor(ctx, state, margin)
	gap := floor - state.StoreRevision
	if err != nil || gap <= 0 || state.Checkpoint.Revision-state.StoreRevision > maxGapInBackground {
		return err
	}
	if err := s.checkDedicated(ctx); err != nil {
		return err
	}
	if status, err := s.status(ctx); err != nil || !FitsQuota(status, status.DbSize) {
		return err
	}
	if err := s.raiseRevision(ctx, min(gap, raiseStep)); err != nil || gap < raiseStep {
		return err
	}
	return s.compact(ctx, state.StoreRevision+raiseStep)
}
