package cloudnativepg

import (
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/postgresql/wal"
)

var orders = driver.Dataset{Namespace: "shop", Name: "orders", Cluster: "north"}

func callAt(epoch int64) driver.Call {
	return driver.Call{Incarnation: 1, Epoch: epoch, Revision: 1, Dataset: orders, Primary: "south"}
}

func TestRandomCallsKeepTheInvariants(t *testing.T) {
	reached := map[phase]bool{}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		var s state
		for range 20 {
			c, isReplica := callAt(max(1, s.Epoch+random.Int64N(3)-1)), random.IntN(4) > 0
			c.Revision, c.SyncSet = 1+random.Int64N(3), []string{"north", "south"}[:1+random.IntN(2)]
			verb := []string{"promote", "open", "demote", "fence", "follow"}[random.IntN(5)]
			next, err := transition(s, verb, c, isReplica)
			if err != nil {
				continue
			}
			again, err := transition(next, verb, c, isReplica)
			gainsRole := next.in(phasePrimary, phasePrepared) && !s.in(phasePrimary, phasePrepared)
			for violation, found := range map[string]bool{
				"a stale call was accepted":            c.Epoch < s.Epoch || c.Epoch == s.Epoch && c.Revision < s.Revision,
				"the call is not idempotent":           err != nil || again != next,
				"a diverged replica was used again":    s.Phase == phaseDiverged && next.Phase != phaseDiverged,
				"the role returned without a decision": gainsRole && c.Epoch == s.Epoch && (!s.in(phaseClosed, phaseFenced) || s.Source != "north" || c.Revision == s.Revision),
				"a switchover's target opened early":   verb == "promote" && len(c.SyncSet) > 1 && s.Phase != phasePrimary && next.Phase == phasePrimary,
				"an undemoted primary was attached":    verb == "follow" && !isReplica && next.Phase != phaseDiverged,
			} {
				if found {
					t.Fatalf("seed %d: %s: %+v, %s %+v, %+v", seed, violation, s, verb, c, next)
				}
			}
			s, reached[next.Phase] = next, true
		}
	}
	if len(reached) != 6 {
		t.Errorf("the calls reached only %v", reached)
	}
}

func transition(s state, verb string, c driver.Call, isReplica bool) (state, error) {
	switch verb {
	case "promote":
		return s.promote(c, isReplica)
	case "open":
		return s.asPrimary(c, phasePrepared, phasePrimary)
	case "demote":
		return s.asPrimary(c, phasePrimary, phaseClosed)
	case "fence":
		return s.fence(c)
	}
	return s.follow(c, isReplica)
}

func TestMembersInTheWrongOrderAreRefused(t *testing.T) {
	if _, err := (state{}).promote(callAt(1), true); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("a replica cluster became the first primary: %v", err)
	}
	if _, err := (state{}).follow(callAt(1), false); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("an independent primary became a replica: %v", err)
	}
}

func TestDivergence(t *testing.T) {
	at := func(flushed wal.LSN, forks ...wal.LSN) server {
		s := server{systemID: "1", flushed: flushed, history: wal.History{Current: int64(len(forks) + 1)}}
		for i, fork := range forks {
			s.history.Ended = append(s.history.Ended, wal.End{Timeline: int64(i + 1), LSN: fork})
		}
		return s
	}
	for name, test := range map[string]struct {
		replica   server
		newSource bool
		want      string
	}{
		"behind the fork":               {at(90), true, ""},
		"at the fork":                   {at(100), true, ""},
		"already following":             {at(200, 100), false, ""},
		"past the fork":                 {at(130), true, "30 bytes"},
		"ahead of the primary":          {at(210, 100), false, "10 bytes"},
		"promoted elsewhere":            {at(95, 90), false, "left the primary's history"},
		"promoted at the same position": {at(150, 100), true, "from another cluster"},
		"another database":              {server{systemID: "2", history: wal.History{Current: 1}}, false, "not cloned"},
	} {
		if got := whyDiverged(test.replica, at(200, 100), test.newSource); (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestFinalPositionIsPastTheStartOfTheShutdownCheckpoint(t *testing.T) {
	token := base64.StdEncoding.EncodeToString([]byte(`{"latestCheckpointTimelineID":"3","latestCheckpointREDOLocation":"1/5000028"}`))
	if got, err := finalPosition(token); err != nil || got.Bytes != 0x105000029 || got.Timeline != 3 {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := finalPosition(base64.StdEncoding.EncodeToString([]byte("{}"))); err == nil {
		t.Error("a token without a position was accepted")
	}
}

func TestFencedPrimaryIsPromotedInTheSameEpochOnlyAtALaterRevision(t *testing.T) {
	c := driver.Call{Incarnation: 2, Epoch: 5, Revision: 7, Dataset: driver.Dataset{Cluster: "south"}}
	fenced, _ := state{Phase: phasePrimary, Source: "south"}.fence(c)
	if _, err := fenced.promote(c, false); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("a promotion at the fence's revision returned %v", err)
	}
	c.Revision++
	if _, err := fenced.promote(c, false); err != nil {
		t.Error(err)
	}
}
