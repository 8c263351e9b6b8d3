package store_test

import (
	"slices"
	"testing"
	"time"

	"tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/etcdapi"
	"tripod.dev/tripod/hub/store/settings"
	"tripod.dev/tripod/hub/store/storetest"
)

func TestFollowersApplyAWriteWithoutTheCommitTimeout(t *testing.T) {
	c := storetest.Launch(t, 3, func(config *store.Config, _ *etcdapi.Config) {
		config.Timing = settings.LAN().Scale(2)
		config.Timing.Commit = time.Hour
	})
	client := c.Client(c.Leader())
	put := func() int64 {
		response, err := client.Put(t.Context(), "key", "value")
		if err != nil {
			t.Fatal(err)
		}
		return response.Header.Revision
	}
	allApplied := func(revision int64) bool {
		return !slices.ContainsFunc(c.Members, func(m *storetest.Member) bool { return m.Store.Unadmitted() != "" || m.Store.Revision() < revision })
	}
	// Without the commit timeout, only new entries make Raft retry a follower that started late.
	first := put()
	c.Eventually("the leader replicates to both followers", func() bool {
		put()
		return allApplied(first)
	})
	for range 20 {
		revision := put()
		c.Eventually("the followers apply the last write", func() bool { return allApplied(revision) })
	}
}
