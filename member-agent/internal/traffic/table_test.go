package traffic

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
)

func routeAt(incarnation uint64, revision int64) *route {
	return &route{Version: version{incarnation, revision}, Service: fmt.Append(nil, revision)}
}

// Three members deliver one history, each at its own pace, and reconnect at random.
func TestTheTableAlwaysHasTheNewestStateThatAnyMemberHasSent(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		states, changedKeys := []map[string]*route{{}}, []string{""}
		for revision := int64(1); revision <= 60; revision++ {
			next, key := maps.Clone(states[revision-1]), fmt.Sprint(random.IntN(4))
			if next[key] = routeAt(1, revision); random.IntN(3) == 0 {
				delete(next, key)
			}
			states, changedKeys = append(states, next), append(changedKeys, key)
		}
		merged, notified := &table{routes: map[string]*route{}}, map[string]*route{}
		var sent [3]int
		newest := 0
		for range 60 {
			member := random.IntN(3)
			from, to := sent[member], min(60, sent[member]+1+random.IntN(5))
			b := batch{version: version{1, int64(to)}, snapshot: from == 0 || random.IntN(5) == 0, routes: map[string]*route{}}
			for _, key := range changedKeys[from+1 : to+1] {
				b.routes[key] = states[to][key]
			}
			if b.snapshot {
				b.routes = states[to]
			}
			for _, key := range merged.merge(b) {
				if notified[key] = merged.get(key); notified[key] == nil {
					delete(notified, key)
				}
			}
			if sent[member], newest = to, max(newest, to); !maps.Equal(notified, states[newest]) {
				t.Fatalf("seed %d: the drivers have %v, want revision %d: %v", seed, notified, newest, states[newest])
			}
		}
	}
}

func TestAStoredRouteYieldsOnlyToNewerKnowledge(t *testing.T) {
	stored, older, restored := routeAt(2, 50), routeAt(2, 30), routeAt(3, 30)
	for name, test := range map[string]struct {
		at         version
		sent, want *route
	}{
		"a lagging member sends an older route":  {version{2, 40}, older, stored},
		"a lagging member does not have it yet":  {version{2, 40}, nil, stored},
		"a hub from before a restore sends it":   {version{1, 900}, routeAt(1, 900), stored},
		"it was deleted while the agent was off": {version{2, 60}, nil, nil},
		"a restored hub does not know it":        {version{3, 900}, nil, stored},
		"a restored hub sends its own route":     {version{3, 40}, restored, restored},
	} {
		merged, b := &table{routes: map[string]*route{"a": stored}}, batch{version: test.at, snapshot: true}
		if test.sent != nil {
			b.routes = map[string]*route{"a": test.sent}
		}
		if merged.merge(b); merged.get("a") != test.want {
			t.Errorf("%s: got %v, want %v", name, merged.get("a"), test.want)
		}
	}
}
