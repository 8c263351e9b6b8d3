package semisync

import (
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/mysql/server"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestDecide(t *testing.T) {
	primary, replica := &agentv1.GuardStatus{HeldEpoch: 1}, &agentv1.GuardStatus{HeldEpoch: 1, Standby: true}
	crashed := &agentv1.Divergence{Measured: true, Commits: 2, Facts: []byte(server.Unclean)}
	cannotApply := []byte(server.CannotApply + "Duplicate entry")
	stopped, foreign := &agentv1.Divergence{Measured: true, Commits: 2}, &agentv1.Divergence{Measured: true, Foreign: true}
	for name, c := range map[string]struct {
		status *agentv1.GuardStatus
		found  *agentv1.Divergence
		want   driver.Method
	}{
		"an empty volume is copied":                          {replica, &agentv1.Divergence{Empty: true}, driver.MethodCopy},
		"a copy with nothing of its own follows":             {primary, &agentv1.Divergence{Measured: true}, driver.MethodAttach},
		"a replica that cannot apply is cloned again":        {replica, &agentv1.Divergence{Measured: true, Facts: cannotApply}, driver.MethodCopy},
		"unless it holds transactions of its own":            {replica, &agentv1.Divergence{Measured: true, Commits: 1, Facts: cannotApply}, ""},
		"a primary that crashed loses what was only waiting": {primary, crashed, driver.MethodRewind},
		"a primary that stopped in order had committed":      {primary, stopped, ""},
		"a replica's transactions were answered elsewhere":   {replica, crashed, ""},
		"another database is never taken for a part":         {primary, foreign, ""},
		"a torn copy is not known":                           {primary, &agentv1.Divergence{}, ""},
	} {
		got := decide(c.status, c.found, false)
		if got.method != c.want || (got.refusal == "") != (c.want != "") {
			t.Errorf("%s: %+v", name, got)
		}
		if approved := decide(c.status, c.found, true); c.want == "" && approved != (choice{method: driver.MethodCopy, keepAside: true}) {
			t.Errorf("%s, with an approval: %+v", name, approved)
		}
	}
}

func TestOfSeveralStandbysThePresentOneIsKept(t *testing.T) {
	for _, c := range []struct{ wanted, present, ready, want string }{
		{"a b", "b", "a b", "b"}, {"a b", "", "b", "b"}, {"a", "b", "a b", "a"}, {"", "b", "a", ""}, {"a", "", "b", ""},
	} {
		if got := choose(strings.Fields(c.wanted), strings.Fields(c.present), strings.Fields(c.ready)); !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
