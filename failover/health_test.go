package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// wantHealth compares the state and the reason of the worst problem.
func (d *day) wantHealth(want string) {
	d.t.Helper()
	health := d.app().CurrentHealth()
	got := string(health.State)
	if len(health.Problems) > 0 {
		got += " " + health.Problems[0].Reason
	}
	if got != want {
		d.failf("the health is %s, want %s: %+v", got, want, health.Problems)
	}
	if available := meta.IsStatusConditionTrue(d.app().Status.Conditions, v1alpha1.ConditionAvailable); available && health.State == v1alpha1.HealthUnavailable {
		d.failf("the condition Available contradicts the health %s", got)
	}
}

// addPlacement gives the application a healthy placement.
func (d *day) addPlacement(clusters ...string) *v1alpha1.Placement {
	p := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "api"}}
	for _, cluster := range clusters {
		p.Status.Decisions = append(p.Status.Decisions, v1alpha1.PlacementDecision{Cluster: cluster})
	}
	for _, kind := range []string{v1alpha1.ConditionScheduled, v1alpha1.ConditionApplied, v1alpha1.ConditionHealthy, v1alpha1.ConditionAvailable} {
		p.Status.Conditions = append(p.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue})
	}
	d.s.Placements, d.app().Spec.Placements = []*v1alpha1.Placement{p}, []string{p.Name}
	return p
}

func TestHealthIncludesPlacements(t *testing.T) {
	for _, c := range []struct {
		condition, reason string
		age               time.Duration
		stuck             int32
		want              string
	}{
		{v1alpha1.ConditionAvailable, "NoReadyPod", 0, 0, "Unavailable NoReadyPod"},
		{v1alpha1.ConditionHealthy, "NotReady", time.Minute, 0, "Progressing RollingOut"},
		{v1alpha1.ConditionHealthy, "NotReady", 3 * time.Minute, 0, "Degraded NotHealthy"},
		{v1alpha1.ConditionApplied, "Refused", 0, 1, "Degraded NotApplied"},
		{v1alpha1.ConditionScheduled, "NoCluster", 0, 0, "Degraded NotScheduled"},
	} {
		d := newDay(t)
		p := d.addPlacement("north-1", "north-2", "south-1")
		d.play(time.Second)
		d.wantHealth("Healthy")
		meta.SetStatusCondition(&p.Status.Conditions, metav1.Condition{Type: c.condition, Status: metav1.ConditionFalse, Reason: c.reason,
			LastTransitionTime: metav1.NewTime(d.s.Now.Add(-c.age))})
		p.Status.Clusters = []v1alpha1.PlacementClusterStatus{{Cluster: "north-1", Stuck: c.stuck}}
		d.play(time.Second)
		d.wantHealth(c.want)
	}
	d := newDay(t)
	d.app().Spec.Placements = []string{"misspelt"}
	d.play(time.Second)
	d.wantHealth("Degraded PlacementMissing")
}

func TestAnApplicationInOneCenterIsUnprotectedAndLostWithIt(t *testing.T) {
	d := newDay(t)
	d.s.Datasets, d.app().Spec.Datasets = nil, nil
	d.name().Spec.Endpoints = d.name().Spec.Endpoints[:1]
	d.play(time.Second)
	d.wantHealth("Degraded NotProtected")
	d.wantNotReady("NoTargetReady", "only in cluster north-1")
	d.blackout("north-1")
	d.wantHealth("Unknown ClustersLost")
	d.name().Status.Silent = []string{d.name().Spec.Endpoints[0].Target()}
	d.play(time.Second)
	d.wantHealth("Unavailable NoEndpoint")
}

func TestHealthFollowsAFailover(t *testing.T) {
	d := newDay(t)
	d.wantHealth("Healthy")
	d.app().Spec.Failover.WithinRegion = v1alpha1.FailoverApproval
	d.play(time.Second)
	if d.wantHealth("Healthy"); d.app().Status.Health.Recovery != v1alpha1.RecoveryApproval {
		t.Errorf("recovery is %s under a policy that asks for an approval", d.app().Status.Health.Recovery)
	}
	d.blackout("north-1")
	if got := d.app().Status.Health; got.State != v1alpha1.HealthUnavailable || got.Problems[0].Kind != "Dataset" {
		t.Errorf("while the failover waits for its approval: %+v", got)
	}
	d.word(d.run().Name, "", v1alpha1.DecisionApprove)
	d.play(3 * time.Second)
	d.wantAt("ledger", "north-2")
	d.wantHealth("Degraded NotProtected")
}

// The asynchronous copy of a fleet of three centers used to hide such a failure.
func TestAFailedCheckOfTheNearStandbyDegradesTheApplication(t *testing.T) {
	d := newDay(t)
	d.name().Spec.Endpoints = slices.Delete(d.name().Spec.Endpoints, 1, 2)
	d.play(time.Second)
	d.wantHealth("Degraded CheckFailed")
	if got := d.app().Status.Health; got.Recovery != v1alpha1.RecoveryBlocked || !strings.Contains(got.Problems[0].Message, "north-2") {
		t.Errorf("without an endpoint at the standby: %+v", got)
	}
}

// The guard renews its lease without the agent, so clients still write.
func TestAPrimaryThatCannotBeObservedIsUnknownAndNotUnavailable(t *testing.T) {
	d := newDay(t)
	sighting := d.s.Fleet.Sightings["north-1"]
	sighting.Unobservable = "the agent is down"
	d.s.Fleet.Sightings["north-1"] = sighting
	delete(d.s.Observed, Copy{Dataset: snapshot.Key(d.db()), Cluster: "north-1"})
	d.turn()
	d.turn()
	for _, conditions := range [][]metav1.Condition{d.db().Status.Conditions, d.app().Status.Conditions} {
		if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionAvailable); c.Status != metav1.ConditionUnknown {
			t.Errorf("Available is %+v, want Unknown", c)
		}
	}
	if health := d.app().Status.Health; health.State == v1alpha1.HealthUnavailable || health.State == v1alpha1.HealthHealthy {
		t.Errorf("the health is %+v", health)
	}
}

func TestCommitsThatWaitForAStalledStandbyCountTowardsTheRTO(t *testing.T) {
	d := newDay(t)
	d.db().Spec.StandIn = v1alpha1.StandInNever
	primary := Copy{Dataset: snapshot.Key(d.db()), Cluster: "north-1"}
	for range 60 {
		d.play(100 * time.Millisecond)
		o := d.s.Observed[primary]
		// The report is older than the heartbeat that carried it, so it is stale before its cluster is silent.
		o.Stalled, o.Age = []string{"north-2"}, time.Second
		d.s.Observed[primary] = o
	}
	d.wantHealth("Unavailable WritesAwaitStandby")
	d.dark = []string{"north-1"}
	d.play(9 * time.Second)
	if rto, _ := time.ParseDuration(d.run().Status.Measured.RTO() + "s"); rto < 10*time.Second {
		t.Errorf("the RTO is %v after commits had waited for 6 s and the lease had run for 5 s", rto)
	}
}

func TestASwitchoverIsNoOutage(t *testing.T) {
	d := newDay(t)
	d.move("one", v1alpha1.ActionSwitchover, "north-2", "")
	var seen []v1alpha1.HealthState
	for range 50 {
		d.play(100 * time.Millisecond)
		seen = append(seen, d.app().Status.Health.State)
	}
	if d.wantAt("ledger", "north-2"); slices.Contains(seen, v1alpha1.HealthUnavailable) || !slices.Contains(seen, v1alpha1.HealthProgressing) {
		t.Errorf("the health during a switchover was %v", slices.Compact(seen))
	}
}

func TestAProbeChangesHealthAndStartsNoFailover(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Probe = &v1alpha1.ApplicationProbe{Service: "ledger", Protocol: v1alpha1.ProtocolHTTP}
	d.play(time.Second)
	d.wantHealth("Unknown NotProbed")
	for want, result := range map[string]ProbeResult{
		"Healthy":                    {Succeeded: 2},
		"Degraded ProbePartlyFailed": {Succeeded: 1, Failures: []string{"HTTP status 503"}},
		"Unavailable ProbeFailed":    {Failures: []string{"HTTP status 503"}},
		"Unknown NotProbed":          {Skipped: "not allowed"},
	} {
		d.s.Probes = map[types.NamespacedName]ProbeResult{snapshot.Key(d.app()): result}
		d.play(10 * time.Second)
		d.wantHealth(want)
		d.s.Probes = nil // a new leader
		d.play(time.Second)
		d.wantHealth(want)
	}
	if len(d.s.Runs) > 0 {
		d.failf("a probe has started a run")
	}
}

func TestAMissedObjectiveIsNoncompliant(t *testing.T) {
	d := newDay(t)
	d.app().Spec.Objectives.RTOSeconds = 1
	d.blackout("north-1")
	d.blackout()
	d.play(time.Minute)
	d.wantHealth("Noncompliant RTOMissed")
}
