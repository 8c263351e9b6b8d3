package etcd

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/internal/etcd/mirror"
	"tripod.dev/tripod/test/exhaustive"
)

func (s *site) awaitCheck(name string, problem error) {
	s.t.Helper()
	want := driver.Check{Name: name, Advisory: true}
	if problem != nil {
		want.Problem = problem.Error()
	}
	s.await(func(o driver.Observation) bool { return slices.Contains(o.Checks, want) })
}

func (s *site) awaitRevisionAhead() {
	s.t.Helper()
	eventually(s.t, func() error {
		if state := s.state(); state.StoreRevision <= state.Checkpoint.Revision {
			return fmt.Errorf("the replica is at revision %d, and its source at %d", state.StoreRevision, state.Checkpoint.Revision)
		}
		return nil
	})
}

func TestRevisionsOfTheOldPrimaryFailVisiblyAfterASwitchover(t *testing.T) {
	t.Parallel()
	for _, prefix := range exhaustive.Choose([]string{testPrefix}, []string{testPrefix, ""}) {
		north, south := newPair(t, siteOptions{parameters: map[string]string{parameterPrefix: prefix}})
		north.put("balance", "100")
		for i := range 200 {
			north.put("counter", fmt.Sprint(i))
		}
		north.grant(testPrefix + "leased")
		south.follow(north, 1)
		south.awaitCheck("Revisions", nil)
		south.awaitCheck("KeyVersions", errKeyVersions)
		south.awaitRevisionAhead()
		switchover(north, south, 2)

		client, seen := south.login(clientUser), north.state().StoreRevision
		south.put("new", "1")
		if r := <-client.Watch(t.Context(), testPrefix, clientv3.WithPrefix(), clientv3.WithRev(seen+1)); !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Errorf("a resumed watch returned the events %v and the error %v", r.Events, r.Err())
		}
		if err := errorOf(client.Get(t.Context(), testPrefix+"balance", clientv3.WithRev(seen))); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("a read at an old revision returned %v", err)
		}
		if old := south.contents(testPrefix, clientv3.WithMaxModRev(seen)); len(old) > 0 {
			t.Errorf("a compare-and-swap with an old mod_revision could match %v", old)
		}
		north.follow(south, 2)
		north.holds("balance=100", "counter=199", "leased=1", "new=1")
	}
}

func TestASharedStoreIsReportedAndNotCompacted(t *testing.T) {
	t.Parallel()
	north, south := newPair(t, siteOptions{})
	var written *clientv3.PutResponse
	for _, key := range []string{"/a", "/services0", mirror.ReservedPrefix + "other/state", "z"} {
		noError(t, errorOf(south.root.Delete(t.Context(), "", clientv3.WithPrefix())))
		noError(t, south.store().CheckRevisions(t.Context(), mirror.State{}))
		var err error
		written, err = south.root.Put(t.Context(), key, "")
		noError(t, err)
		if err := south.store().CheckRevisions(t.Context(), mirror.State{}); !errors.Is(err, mirror.ErrSharedStore) {
			t.Errorf("with the key %s, the check returned %v", key, err)
		}
	}
	south.follow(north, 1)
	south.awaitCheck("Revisions", mirror.ErrSharedStore)
	switchover(north, south, 2)
	noError(t, errorOf(south.root.Get(t.Context(), "z", clientv3.WithRev(written.Header.Revision))))
}

func TestAPromotionDoesNotWaitForRevisionsThatItCannotInvalidate(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	north, _ := newPair(t, siteOptions{})
	check := func(state mirror.State, want error) {
		t.Helper()
		if err := north.store().CheckRevisions(t.Context(), state); !errors.Is(err, want) {
			t.Errorf("the check returned %v, want %v", err, want)
		}
		noError(t, north.store().InvalidateRevisions(t.Context(), state, north.revisionMargin))
		if written := north.contents(testPrefix, clientv3.WithMinModRev(state.StoreRevision+1)); len(written) > 0 {
			t.Errorf("%d keys were rewritten", len(written))
		}
	}
	north.put("a", "1")
	behind := north.state()
	behind.Checkpoint.Revision = 1 << 40
	check(behind, mirror.ErrRevisionBehind)
	north.fill("k", 0, 10_001, 0)
	check(north.state(), mirror.ErrTooLarge)
}
