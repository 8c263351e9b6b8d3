package semisync

import (
	"strings"
	"testing"
	"time"
)

func TestAStandbyStallsWhenItStaysBehindAnother(t *testing.T) {
	type reports = map[string]int64
	var state backlogs
	var now time.Time
	for _, step := range []struct {
		name     string
		received reports
		stalled  string
	}{
		{"both are idle", reports{"near": 10, "far": 10}, ""},
		{"one falls behind", reports{"near": 20, "far": 10}, ""},
		{"it follows at a distance", reports{"near": 30, "far": 25}, ""},
		{"it advances too slowly", reports{"near": 40, "far": 26}, "far"},
		{"it is the only standby left", reports{"far": 26}, ""},
		{"it overtakes the other", reports{"near": 40, "far": 50}, ""},
		{"the other has stopped", reports{"near": 40, "far": 50}, "near"},
	} {
		var stalled []string
		now = now.Add(stallLimit)
		if state, stalled = state.next(step.received, now); strings.Join(stalled, " ") != step.stalled {
			t.Errorf("%s: the stalled standbys are %v, want %q", step.name, stalled, step.stalled)
		}
	}
}
