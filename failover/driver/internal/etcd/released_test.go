package etcd

import (
	"os"
	"path/filepath"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/test/authority"
	"tripod.dev/tripod/test/released"
)

// The sample has the data directories of a primary and of its replica, which is one write behind. The mirror must resume
// from its checkpoint without a new clone, and a promotion must activate the mirrored lease.
func TestReleasedCheckpoint(t *testing.T) {
	t.Parallel()
	const leaseTTL = 3600
	released.SampleDirectory(t, "tripod-agent-etcd.tar.xz", func(t *testing.T) string {
		north, south := newPair(t, siteOptions{fsync: true})
		south.follow(north, 1)
		lease, err := north.root.Grant(t.Context(), leaseTTL)
		noError(t, err)
		north.put("a", "leased", clientv3.WithLease(lease.ID))
		south.catchUp(north)
		south.Close()
		north.put("b", "pending")
		dir := t.TempDir()
		for _, s := range []*site{north, south} {
			s.Close()
			s.kill()
			noError(t, os.Rename(s.data, filepath.Join(dir, s.set.Cluster)))
		}
		return dir
	}, func(t *testing.T, extract func(string)) {
		dir, ca := t.TempDir(), authority.New(t, "etcd")
		extract(dir)
		north, south := newSite(t, ca, "north", siteOptions{}), newSite(t, ca, "south", siteOptions{})
		for _, s := range []*site{north, south} {
			s.kill()
			noError(t, os.RemoveAll(s.data))
			noError(t, os.Rename(filepath.Join(dir, s.set.Cluster), s.data))
			s.start()
		}
		source, replica := north.state(), south.state()
		if !source.IsSource() || replica.Phase != mirror.PhaseReplica || !replica.Whole() || replica.Checkpoint.History != source.Checkpoint.History {
			t.Fatalf("the primary has the state %+v, and the replica has %+v", source, replica)
		}
		released.Equal(t, replica.Order, mirror.Order{Incarnation: 1, Epoch: 1})
		released.Equal(t, north.contents(testPrefix, clientv3.WithRev(replica.Checkpoint.Revision)), []string{"a=leased"})

		south.follow(north, 1)
		released.Equal(t, south.state().CopyID, replica.CopyID)
		released.Equal(t, south.contents(testPrefix, clientv3.WithMinModRev(replica.StoreRevision+1)), []string{"b=pending"})

		original, err := north.root.Get(t.Context(), testPrefix+"a")
		noError(t, err)
		switchover(north, south, 2)
		south.holds("a=leased", "b=pending")
		lease, err := south.root.TimeToLive(t.Context(), clientv3.LeaseID(original.Kvs[0].Lease))
		noError(t, err)
		released.Equal(t, lease.GrantedTTL, leaseTTL)
	})
}
