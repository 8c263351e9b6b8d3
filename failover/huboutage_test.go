package failover

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestTheStatusSaysWhetherADatabaseSurvivesAHubOutage(t *testing.T) {
	needed := AgentPair{From: "north-1", To: "north-2"}
	discovered := Cluster{HasAgentAddress: true, GivesPledges: true}
	for name, test := range map[string]struct {
		agents       Cluster
		probes       map[AgentPair]bool
		status       metav1.ConditionStatus
		reason, next string
		failsafe     bool
	}{
		"no agent has an address": {Cluster{GivesPledges: true}, nil,
			metav1.ConditionFalse, "NoAgentAddress", "tripodctl agent-manifest north-2 --upgrade --agent-address", false},
		"only the reverse direction is probed": {discovered, map[AgentPair]bool{{From: "north-2", To: "north-1"}: true},
			metav1.ConditionUnknown, "NotVerified", "tripodctl agent-manifest north-1 --upgrade", false},
		"a discovered address fails the probe": {discovered, map[AgentPair]bool{needed: false},
			metav1.ConditionFalse, "AgentUnreachable", "tripodctl clusters", false},
		"a configured address fails the probe": {Cluster{AgentAddress: "lb:443", HasAgentAddress: true, GivesPledges: true}, map[AgentPair]bool{needed: false},
			metav1.ConditionFalse, "AgentUnreachable", "tripodctl clusters", true},
		"a replica of the pledger's agent is too old": {Cluster{HasAgentAddress: true}, map[AgentPair]bool{needed: true},
			metav1.ConditionFalse, "PledgesNotEnabled", "upgrade", false},
		"only a cluster that does not pledge is unreachable": {discovered, map[AgentPair]bool{needed: true, {From: "north-1", To: "south-1"}: false},
			metav1.ConditionTrue, "PledgersReachable", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t).steady()
			for i := range w.s.Fleet.Clusters {
				c := &w.s.Fleet.Clusters[i]
				c.AgentAddress, c.HasAgentAddress, c.GivesPledges = test.agents.AgentAddress, test.agents.HasAgentAddress, test.agents.GivesPledges
			}
			w.s.Fleet.AgentProbes = test.probes
			w.turns(3)
			status := w.app().Status
			c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionSurvivesHubOutage)
			if c == nil || c.Status != test.status || c.Reason != test.reason || !strings.Contains(c.Message, test.next) {
				t.Errorf("the condition is %+v", c)
			}
			want := v1alpha1.PreflightCheck{Check: "HubOutage", Target: "north-1", Result: v1alpha1.PreflightPassed}
			if test.status != metav1.ConditionTrue {
				want.Result, want.Message = v1alpha1.PreflightWarning, c.Message
			}
			if !slices.Contains(status.Preflight, want) {
				t.Errorf("the checks %+v lack %+v", status.Preflight, want)
			}
			if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) {
				t.Error("the check must not prevent a failover, but the application is not Ready")
			}
			if got := w.db().Status.Failsafe; got != test.failsafe {
				t.Errorf("status.failsafe is %t", got)
			}
		})
	}
}

func TestADatabaseDoesNotSurviveAHubOutageWithoutItsStandbysPod(t *testing.T) {
	w := newWorld(t).steady()
	w.alter("north-2", func(o *Observed) { o.Fault = Fault{Reason: v1alpha1.FaultPodMissing, Epoch: 1} })
	w.turns(3)
	if c := meta.FindStatusCondition(w.app().Status.Conditions, v1alpha1.ConditionSurvivesHubOutage); c == nil || c.Reason != "PledgerDisconnected" {
		t.Errorf("the condition is %+v", c)
	}
}
