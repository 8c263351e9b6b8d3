package etcd

import (
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"tripod.dev/tripod/failover/driver"
)

const longTTL = 3600

// grant creates a lease with the given keys.
func (s *site) grant(keys ...string) clientv3.LeaseID {
	s.t.Helper()
	lease, err := s.root.Grant(s.t.Context(), longTTL)
	noError(s.t, err)
	for _, key := range keys {
		noError(s.t, errorOf(s.root.Put(s.t.Context(), key, "1", clientv3.WithLease(lease.ID))))
	}
	return lease.ID
}

// renews requires the result of a client's keep-alive.
func (s *site) renews(id clientv3.LeaseID, want error) {
	s.t.Helper()
	if err := errorOf(s.login(clientUser).KeepAliveOnce(s.t.Context(), id)); !errors.Is(err, want) {
		s.t.Fatalf("the keep-alive in %s returned %v, want %v", s.set.Cluster, err, want)
	}
}

// hasLease requires that a key belongs to a lease with its original TTL.
func (s *site) hasLease(key string, id clientv3.LeaseID) {
	s.t.Helper()
	lease, err := s.root.TimeToLive(s.t.Context(), id, clientv3.WithAttachedKeys())
	noError(s.t, err)
	if lease.GrantedTTL != longTTL || len(lease.Keys) != 1 || string(lease.Keys[0]) != key {
		s.t.Fatalf("the lease in %s has the TTL %d and the keys %q", s.set.Cluster, lease.GrantedTTL, lease.Keys)
	}
}

func TestALockHolderLosesItsLeaseBeforeTheTargetOpens(t *testing.T) {
	t.Parallel()
	north, south := newPair(t, siteOptions{})
	south.follow(north, 1)
	lock := func(s *site) (*concurrency.Session, error) {
		session, err := concurrency.NewSession(s.login(clientUser), concurrency.WithTTL(longTTL))
		noError(t, err)
		t.Cleanup(session.Orphan)
		return session, concurrency.NewMutex(session, testPrefix+"lock").TryLock(t.Context())
	}
	holder, err := lock(north)
	noError(t, err)
	held := north.contents(testPrefix)

	south.reach(north.do(north.Demote, 1).Position)
	north.do(north.Fence, 2)
	north.renews(holder.Lease(), rpctypes.ErrLeaseNotFound)
	north.holds(held...) // a waiter that still watches the old store must not see the lock released
	north.do(north.Fence, 2)
	south.do(south.Promote, 2, "south", "north")
	south.do(south.SetSyncSet, 2)

	// The holder has one TTL to notice.
	south.hasLease(fmt.Sprintf("%slock/%x", testPrefix, holder.Lease()), holder.Lease())
	if _, err := lock(south); !errors.Is(err, concurrency.ErrLocked) {
		t.Fatalf("the second client's attempt returned %v", err)
	}
	north.compact()
	north.follow(south, 2)
	north.renews(holder.Lease(), rpctypes.ErrLeaseNotFound)
}

func TestARollbackRestoresTheRevokedLeases(t *testing.T) {
	t.Parallel()
	north, south := newPair(t, siteOptions{})
	const key = testPrefix + "leased"
	lease, unused, mixed := north.grant(key), north.grant(), north.grant(testPrefix+"mixed", "/other/key")
	south.follow(north, 1)

	south.reach(north.do(north.Demote, 1).Position)
	north.do(north.Fence, 2)
	north.renews(lease, rpctypes.ErrLeaseNotFound)
	north.renews(unused, nil)
	north.renews(mixed, rpctypes.ErrPermissionDenied) // The lease exists, but etcd lets only a writer of all its keys renew it.
	south.do(south.Promote, 2, "south", "north")
	south.do(south.Fence, 3)
	north.Close() // the agent restarts
	north.do(north.Promote, 3)
	north.hasLease(key, lease)
	north.renews(lease, nil)
	north.holds("leased=1", "mixed=1")

	south.follow(north, 3)
	switchover(north, south, 4)
	south.hasLease(key, lease)
}

func TestAReturningPrimaryRevokesItsLeasesAndStillReportsUnmirroredWrites(t *testing.T) {
	t.Parallel()
	for _, unmirrored := range []bool{false, true} {
		t.Run(fmt.Sprint("unmirrored=", unmirrored), func(t *testing.T) {
			t.Parallel()
			north, south := newPair(t, siteOptions{})
			lease := north.grant(testPrefix + "leased")
			south.follow(north, 1)
			south.do(south.Promote, 2)
			if unmirrored {
				north.put("leased", "2", clientv3.WithLease(lease))
			}
			for range 2 { // the second attempt finds the keys already moved
				eventually(t, func() error {
					if err := north.resyncFrom(south, 2, false)(); unmirrored != errors.As(err, new(*driver.Diverged)) || !unmirrored && err != nil {
						return fmt.Errorf("the resynchronization returned %w", err)
					}
					return nil
				})
				north.renews(lease, rpctypes.ErrLeaseNotFound)
			}
		})
	}
}
