package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// clientLease is a lease that clients can renew in this store.
type clientLease struct {
	id clientv3.LeaseID
	// ttl and keys are empty if the lease has expired.
	ttl  int64
	keys [][]byte
}

// RevokeLeases revokes the leases of a former primary's mirrored keys, so that their holders' keep-alives fail. It first moves
// the keys to placeholders, so no key is deleted, and ActivateLeases can undo it. Clients must already be unable to write.
// The call can be repeated after a failure.
//
// A lease that also has keys outside the scope is kept, because its revocation would delete them.
func (s Store) RevokeLeases(ctx context.Context, state *State) error {
	if !state.Origin {
		return nil
	}
	placeholders, err := s.loadLeases(ctx, 0)
	if err != nil {
		return err
	}
	leases, err := s.clientLeases(ctx, placeholders)
	if err != nil || len(leases) == 0 {
		return err
	}
	if state.RevokedAt == 0 {
		if err := s.beginRevocation(ctx, state); err != nil {
			return err
		}
	}
	return concurrently(ctx, leases, func(ctx context.Context, l *clientLease) error {
		if err := s.revoke(ctx, *state, l, placeholders); err != nil {
			return fmt.Errorf("cannot revoke lease %x: %w", l.id, err)
		}
		return nil
	})
}

// clientLeases lists the leases to revoke. They include those whose keys an interrupted call has already moved.
func (s Store) clientLeases(ctx context.Context, placeholders *leaseTable) (leases []*clientLease, err error) {
	listed, err := s.Client.Leases(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot list the leases of etcd at %s: %w", s.Client.Endpoints()[0], err)
	}
	for _, l := range listed.Leases {
		if _, isPlaceholder := placeholders.sourceOf[int64(l.ID)]; !isPlaceholder {
			leases = append(leases, &clientLease{id: l.ID})
		}
	}
	err = concurrently(ctx, leases, func(ctx context.Context, l *clientLease) error {
		r, err := s.Client.TimeToLive(ctx, l.id, clientv3.WithAttachedKeys())
		if err != nil {
			return fmt.Errorf("cannot read lease %x: %w", l.id, err)
		}
		l.ttl, l.keys = r.GrantedTTL, r.Keys
		return nil
	})
	return slices.DeleteFunc(leases, func(l *clientLease) bool {
		_, moved := placeholders.bySource[int64(l.id)]
		return len(l.keys) == 0 && !moved || slices.ContainsFunc(l.keys, func(key []byte) bool { return !s.Scope.Contains(string(key)) })
	}), err
}

// beginRevocation stops the store's mirrors, and records the last revision that only clients have written.
func (s Store) beginRevocation(ctx context.Context, state *State) error {
	current, err := s.Load(ctx)
	if err != nil {
		return err
	}
	if state.RevokedAt = current.StoreRevision; state.Phase == PhaseFenced {
		state.Phase = PhaseRevoked
	}
	return s.Commit(ctx, state)
}

func (s Store) revoke(ctx context.Context, state State, l *clientLease, placeholders *leaseTable) (err error) {
	p, found := placeholders.bySource[int64(l.id)]
	if found {
		// A revocation cannot be conditional, so this empty transaction checks that no rollback has begun.
		_, err = s.write(ctx, state)
	} else {
		p = placeholder{source: int64(l.id), ttl: l.ttl}
		err = s.createPlaceholder(ctx, state, &p)
	}
	if err == nil {
		err = s.attach(ctx, state, l.keys, p.id)
	}
	if err == nil {
		_, err = s.Client.Revoke(ctx, l.id)
	}
	if errors.Is(err, rpctypes.ErrKeyNotFound) || errors.Is(err, rpctypes.ErrLeaseNotFound) {
		if r, ttlErr := s.Client.TimeToLive(ctx, l.id); ttlErr == nil && r.GrantedTTL == 0 {
			return nil // the lease has expired in the meantime
		}
	}
	return err
}
