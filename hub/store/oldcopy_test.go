package store_test

import (
	"strings"
	"testing"

	"tripod.dev/tripod/hub/store/storetest"
)

// TestAnOldCopyIsFound: a member's disk is copied, the member goes on and acknowledges,
// and the copy is put back.
func TestAnOldCopyIsFound(t *testing.T) {
	for name, test := range map[string]struct {
		parts []string
		// restarts is how often the member was started between the copy and its return.
		restarts int
	}{
		"all of it":                    {},
		"after more starts":            {restarts: 2},
		"the log, with a new database": {parts: []string{"raft"}},
		"the database, with a new log": {parts: []string{"db"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := storetest.Start(t, 3, nil)
			old := c.Follower()
			write(t, c.Leader(), "early/", 5)
			old.Stop()
			copied := old.Copy()
			for range test.restarts + 1 {
				old.Start()
				write(t, c.Leader(), "kept/", 30)
				c.Converged()
				old.Stop()
			}
			old.PutBack(copied, test.parts...)
			old.Start()
			if len(test.parts) == 0 {
				if err := old.Ended(); err == nil || !strings.Contains(err.Error(), "restored from a copy") {
					t.Fatalf("the member ended with %v, want it to say that its disk was put back", err)
				}
			}
			healed(t, c, "kept/", 30)
		})
	}
}

// TestAnOldCopyThatWasFoundElectsNobody: it remembers that it was found, also when those
// who knew are away.
func TestAnOldCopyThatWasFoundElectsNobody(t *testing.T) {
	c := storetest.Start(t, 3, nil)
	complete := c.Leader()
	stale, old := others(c, complete)[0], others(c, complete)[1]
	old.Stop()
	copied := old.Copy()
	old.Start()
	write(t, complete, "early/", 5)
	c.Converged()
	stale.Stop()
	write(t, complete, "kept/", 30)
	old.Stop()
	old.PutBack(copied)
	old.Start()
	if err := old.Ended(); err == nil {
		t.Fatal("the old copy was not found")
	}
	c.Network.Cut([]string{complete.Name}, names(c.Members, complete))
	c.Again()
	stale.Start()
	nobodyLeads(t, stale, old)
	c.Network.Heal()
	healed(t, c, "kept/", 30)
}
