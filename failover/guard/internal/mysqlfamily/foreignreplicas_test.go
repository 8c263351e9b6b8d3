package mysqlfamily

import (
	"slices"
	"testing"

	"tripod.dev/tripod/internal/mysql/server"
)

func TestForeignReplicasAreFoundByElimination(t *testing.T) {
	standby := dumpSession{id: 1, user: server.StandbyPrefix + "a", streaming: true}
	guard := dumpSession{id: 2, user: "root", host: "localhost"}
	capture, reports := dumpSession{id: 3, user: "capture", streaming: true}, dumpSession{id: 4, user: "reports", streaming: true}
	starting := dumpSession{id: reports.id, user: reports.user}
	type poll struct {
		sessions        []dumpSession
		semisynchronous int
	}
	for name, c := range map[string]struct {
		polls    []poll
		suspects []dumpSession
		certain  bool
	}{
		"an asynchronous replica":          {[]poll{{[]dumpSession{standby, capture}, 1}}, nil, false},
		"the guard's own acknowledgement":  {[]poll{{[]dumpSession{standby, guard, capture}, 2}}, nil, false},
		"the only other replica":           {[]poll{{[]dumpSession{standby, reports}, 2}}, []dumpSession{reports}, true},
		"while the standby is down":        {[]poll{{[]dumpSession{reports}, 1}}, []dumpSession{reports}, true},
		"one of two new replicas":          {[]poll{{[]dumpSession{capture, reports}, 1}}, []dumpSession{capture, reports}, false},
		"after an asynchronous replica":    {[]poll{{[]dumpSession{capture}, 0}, {[]dumpSession{capture, reports}, 1}}, []dumpSession{reports}, true},
		"a replica that was not counted":   {[]poll{{[]dumpSession{starting}, 0}, {[]dumpSession{capture, reports}, 1}}, []dumpSession{capture, reports}, false},
		"a replica that was wrongly known": {[]poll{{[]dumpSession{reports}, 0}, {[]dumpSession{reports}, 1}}, []dumpSession{reports}, false},
	} {
		known, certain := asynchronousSessions{}, false
		var suspects []dumpSession
		for _, p := range c.polls {
			suspects, certain = known.suspects(p.sessions, p.semisynchronous)
		}
		if !slices.Equal(suspects, c.suspects) || certain != c.certain {
			t.Errorf("%s: the suspects are %v (certain: %t), want %v (%t)", name, suspects, certain, c.suspects, c.certain)
		}
	}
}
