package store_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/hub/store"
	"tripod.dev/tripod/hub/store/etcdapi"
	"tripod.dev/tripod/hub/store/storetest"
)

// startCompared runs members that compare what they applied ten times a second, and
// never all of their data.
func startCompared(t *testing.T, n int) *storetest.Cluster {
	t.Helper()
	c := storetest.Start(t, n, func(s *store.Config, _ *etcdapi.Config) {
		s.CompareInterval, s.AuditInterval = 100*time.Millisecond, time.Hour
	})
	c.Eventually("the chain begins", func() bool {
		return !slices.ContainsFunc(c.Members, func(m *storetest.Member) bool { return m.Store.Level() < store.LevelChain })
	})
	return c
}

// alter changes a member's data behind the log's back: as a defect in applying would.
func alter(t *testing.T, m *storetest.Member) {
	t.Helper()
	m.Store.KV().Put([]byte("nobody"), []byte("asked"), 0)
}

// TestAMemberThatDiffersTakesNoMoreDecisions for a follower and for the leader itself.
func TestAMemberThatDiffersTakesNoMoreDecisions(t *testing.T) {
	for name, who := range map[string]func(*storetest.Cluster) *storetest.Member{
		"a follower": (*storetest.Cluster).Follower, "the leader": (*storetest.Cluster).Leader,
	} {
		t.Run(name, func(t *testing.T) {
			c := startCompared(t, 3)
			ctx := patience(t)
			victim := who(c)
			alter(t, victim)
			if _, err := c.Leader().Store.Propose(ctx, putOp("key", "1")); err != nil {
				t.Fatal(err)
			}
			if err := victim.Ended(); err == nil || !strings.Contains(err.Error(), `the data of hub member "`+victim.Name+`" differs from that of the majority`) {
				t.Fatalf("the member ended with %v", err)
			}
			mended(t, c, victim)
			if _, err := c.Leader().Store.Propose(ctx, putOp("key", "2")); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestWithoutAMajorityAllAreNamedAndNobodyStops, until a third member tells who is right.
func TestWithoutAMajorityAllAreNamedAndNobodyStops(t *testing.T) {
	c := startCompared(t, 3)
	ctx := patience(t)
	away := c.Follower()
	away.Stop()
	victim := c.Follower()
	alter(t, victim)
	if _, err := c.Leader().Store.Propose(ctx, putOp("key", "1")); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*storetest.Member{c.Leader(), victim} {
		c.Eventually(m.Name+" names both and says what to do", func() bool {
			said := strings.Join(m.Store.Maintenance().Alarms(), "\n")
			return m.Store.Maintenance().Differs() && strings.Contains(said, c.Leader().Name+" had checksum") &&
				strings.Contains(said, victim.Name+" had checksum") && strings.Contains(said, "tripod-hub recover")
		})
	}
	away.Start()
	if err := victim.Ended(); err == nil || !strings.Contains(err.Error(), "differs from that of the majority") {
		t.Fatalf("the member ended with %v", err)
	}
	mended(t, c, victim)
	c.Eventually("the alarm is over", func() bool { return !c.Leader().Store.Maintenance().Differs() })
}
