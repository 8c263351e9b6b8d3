package peers

import (
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/validate"
)

func TestOutageRowsApplyTheGoals(t *testing.T) {
	peer := outage{withoutWrites: 7 * time.Second, resumed: true, audit: validate.Report{Lost: 2}}
	for name, c := range map[string]struct {
		ours        outage
		pause, lost bool
	}{
		"an equal pause meets the goal":               {outage{withoutWrites: 7 * time.Second, resumed: true}, true, true},
		"a longer pause misses it":                    {outage{withoutWrites: 8 * time.Second, resumed: true}, false, true},
		"a pause that has not ended misses it":        {outage{withoutWrites: time.Second}, false, true},
		"losing fewer writes than the peer is a miss": {outage{resumed: true, audit: validate.Report{Lost: 1}}, true, false},
		"a write that a retry confirmed counts too":   {outage{resumed: true, audit: validate.Report{FoundLost: 1}}, true, false},
	} {
		pause, lost := outageRows("mysql/primary-node", c.ours, peer)
		if pause.MeetsGoal() != c.pause || lost.MeetsGoal() != c.lost {
			t.Errorf("%s: the pause meets its goal: %t; the loss meets its goal: %t", name, pause.MeetsGoal(), lost.MeetsGoal())
		}
	}
}
