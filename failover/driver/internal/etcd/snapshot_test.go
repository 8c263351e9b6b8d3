package etcd

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
)

var etcdutl = flag.String("etcd.etcdutl", "", "the path of etcdutl 3.6; enables the tests that restore snapshots")

func requireEtcdutl(t *testing.T) {
	if *etcdutl == "" {
		t.Skip("run make test-etcd-standby")
	}
}

func (s *site) saveSnapshot() (path string) {
	stream, err := s.root.Snapshot(s.t.Context())
	noError(s.t, err)
	defer stream.Close()
	file, err := os.Create(filepath.Join(s.t.TempDir(), "snapshot.db"))
	noError(s.t, err)
	noError(s.t, errorOf(file.ReadFrom(stream)))
	noError(s.t, file.Close())
	return file.Name()
}

// restoreWithBump follows the procedure in docs/etcd.md. The store keeps its cluster ID.
func (s *site) restoreWithBump(snapshot string) { s.restoreWithBumpOf(snapshot, 1_000_000_000) }

func (s *site) restoreWithBumpOf(snapshot string, bump int64) {
	s.kill()
	noError(s.t, os.RemoveAll(s.data))
	peer := s.flags[slices.Index(s.flags, "--listen-peer-urls")+1]
	if out, err := exec.Command(*etcdutl, "snapshot", "restore", snapshot, "--data-dir", s.data, fmt.Sprint("--bump-revision=", bump), "--mark-compacted",
		"--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer).CombinedOutput(); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	s.start()
}

// The restored source has the cluster ID and the last heartbeat, so it looks as if it had deleted b and compacted its history.
func TestASnapshotTakenAfterTheLastHeartbeatDeletesNothing(t *testing.T) {
	requireEtcdutl(t)
	north, south := newPair(t, siteOptions{})
	south.heartbeatInterval = time.Hour
	eventually(t, south.resyncFrom(north, 1, false))
	south.awaitRevision(1)
	north.put("a", "1")
	snapshot := north.saveSnapshot()
	north.put("b", "1")
	checkpoint := south.awaitRevision(north.state().StoreRevision).Checkpoint
	north.restoreWithBump(snapshot)
	r, err := north.root.Get(t.Context(), string(checkpoint.Heartbeat.Key))
	noError(t, err)
	if r.Header.ClusterId != checkpoint.ClusterID || r.Kvs[0].ModRevision < checkpoint.Heartbeat.Revision {
		t.Fatalf("the restore has changed the cluster ID or removed the heartbeat: %v", r)
	}
	south.awaitDetached(mirror.ErrRestored)
	south.holds("a=1", "b=1")
}

// The restore gives the source a long history. The mirror closes a moderate gap, and the replica needs a restore for a larger one.
func TestASnapshotRestoreOrTheMirrorRaisesAReplicaThatIsFarBehind(t *testing.T) {
	requireEtcdutl(t)
	for bump, needsRestore := range map[int64]bool{110_000: false, 100_000_000: true} {
		north, south := newPair(t, siteOptions{})
		north.put("a", "1")
		north.restoreWithBumpOf(north.saveSnapshot(), bump)
		south.follow(north, 1)
		if needsRestore {
			if err := south.store().CheckRevisions(t.Context(), south.state()); !errors.Is(err, mirror.ErrRevisionBehind) {
				t.Errorf("the check returned %v", err)
			}
			south.restoreWithBump(south.saveSnapshot())
			north.put("a", "2")
			south.follow(north, 1)
		}
		south.awaitRevisionAhead()
		if err := errorOf(south.root.Get(t.Context(), testPrefix, clientv3.WithRev(1))); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("the empty writes were not compacted: %v", err)
		}
		switchover(north, south, 2)
		south.holds(north.contents(testPrefix)...)
		if err := errorOf(south.root.Get(t.Context(), testPrefix, clientv3.WithRev(north.state().StoreRevision))); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("a read at the old primary's revision returned %v", err)
		}
	}
}
