package scenario

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/traffic"
)

// Every scenario with clients compares what the hub reports with what the clients have seen.

const (
	// healthDelay is how long the hub's health may contradict the clients.
	healthDelay = 10 * time.Second
	// samplePeriod is the time between two reads of the application.
	samplePeriod = time.Second
	// reconnectDelay is how much longer than the RTO clients may need: a DNS record must expire,
	// and a connection attempt must time out.
	reconnectDelay = 5 * time.Second
	// noticeDelay is added if writes had stopped before the primary was lost. The hub counts that time
	// from the agent's report, which follows 1.5 s of a stalled standby, and rounds it down to seconds.
	noticeDelay = 4 * time.Second
	// leaseMargin is how much shorter than the RTO their outage may be. The hub counts from the old
	// primary's last lease renewal, and that primary may accept writes until the lease expires.
	leaseMargin = 6 * time.Second
)

// hubSample is what the hub reported at a moment of the clients' clock.
type hubSample struct {
	at     time.Duration
	health v1alpha1.ApplicationHealth
}

// hubObserver samples an application while its clients run.
type hubObserver struct {
	b       *Business
	samples []hubSample
	// runs are the moves that ended meanwhile, by name.
	runs map[string]*v1alpha1.RecoveryRun
	// epoch is the wall time at which the clients' clock was zero.
	epoch time.Time
	// started is when the observation began, on the clients' clock.
	started time.Duration
	// mayCommitAlone is true once the Dataset has shown a reason for which writes need no standby.
	mayCommitAlone bool
}

// observeHub returns a function that ends the observation and fails the test for each contradiction.
func observeHub(t *testing.T, b *Business, namespace string) (check func()) {
	o := &hubObserver{b: b, runs: map[string]*v1alpha1.RecoveryRun{}, epoch: time.Now().Add(-time.Duration(traffic.Monotonic()))}
	o.started = time.Since(o.epoch)
	ctx, cancel := context.WithCancel(t.Context())
	var group wait.Group
	group.Start(func() {
		wait.UntilWithContext(ctx, func(ctx context.Context) { o.sample(ctx, namespace) }, samplePeriod)
	})
	return func() {
		cancel()
		group.Wait()
		records, err := traffic.ReadJournals(b.ledger.Config().Dir)
		noError(t, err)
		var acknowledged []time.Duration
		var last time.Duration
		for _, r := range records {
			if last = max(last, time.Duration(r.Monotonic)); r.Event == traffic.Acknowledged {
				acknowledged = append(acknowledged, time.Duration(r.Monotonic))
			}
		}
		slices.Sort(acknowledged)
		if wrong := contradictedHealth(slices.DeleteFunc(o.samples, func(s hubSample) bool { return s.at > last }), acknowledged); wrong != "" {
			t.Error(wrong)
		}
		o.compareRTOs(t, acknowledged)
		o.checkTwoReplicas(t, records)
	}
}

// sample records nothing while the hub has no leader, because the read then fails.
func (o *hubObserver) sample(ctx context.Context, namespace string) {
	ctx, cancel := context.WithTimeout(ctx, samplePeriod)
	defer cancel()
	var app v1alpha1.Application
	api, err := o.b.fleet.API()
	if err != nil || api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "ledger"}, &app) != nil {
		return
	}
	o.samples = append(o.samples, hubSample{time.Duration(traffic.Monotonic()), app.CurrentHealth()})
	var d v1alpha1.Dataset
	if api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: "ledger-db"}, &d) == nil {
		o.mayCommitAlone = o.mayCommitAlone || excusesOneReplica(&d, o.epoch.Add(o.started))
	}
	if last := app.Status.LastRun; last != nil && last.RTOSeconds != "" && o.runs[last.Name] == nil {
		if run, err := o.b.fleet.recoveryRun(ctx, last.Name); err == nil {
			o.runs[last.Name] = run
		}
	}
}

// gapAround returns the acknowledgements before and after a moment. Each is 0 if there is none.
func gapAround(acknowledged []time.Duration, at time.Duration) (from, to time.Duration) {
	i, _ := slices.BinarySearch(acknowledged, at)
	if i > 0 {
		from = acknowledged[i-1]
	}
	if i < len(acknowledged) {
		to = acknowledged[i]
	}
	return from, to
}

// contradictedHealth describes the first time at which the hub had contradicted the clients for healthDelay.
func contradictedHealth(samples []hubSample, acknowledged []time.Duration) string {
	var sampledSince, wronglyDownSince time.Duration
	for i, s := range samples {
		if i == 0 || s.at-samples[i-1].at > 3*samplePeriod { // a new leader starts again
			sampledSince, wronglyDownSince = s.at, s.at
		}
		from, _ := gapAround(acknowledged, s.at)
		// The clients connect to the database, and do not need the pods of the ledger's API.
		down := slices.ContainsFunc(s.health.Problems, func(p v1alpha1.HealthProblem) bool {
			return p.State == v1alpha1.HealthUnavailable && (p.Kind != "Placement" || p.Name != "ledger")
		})
		if !down || s.at-from > samplePeriod {
			wronglyDownSince = s.at
		}
		switch state := s.health.State; {
		case s.at-max(from, sampledSince) >= healthDelay && (state == v1alpha1.HealthHealthy || state == v1alpha1.HealthNoncompliant):
			return fmt.Sprintf("the application is %s, and its clients have failed for %v", state, s.at-from)
		case s.at-wronglyDownSince >= healthDelay:
			return fmt.Sprintf("the application is Unavailable, and its clients have written for %v: %+v", healthDelay, s.health.Problems)
		}
	}
	return ""
}

// compareRTOs compares each outage of the clients with the RTO of the last run that ended in it.
func (o *hubObserver) compareRTOs(t *testing.T, acknowledged []time.Duration) {
	type outage struct{ from, to time.Duration }
	ended := map[outage]*v1alpha1.RecoveryRun{}
	for _, run := range o.runs {
		promoted := run.Status.Timeline.PromotedAt
		if promoted == nil || len(o.samples) == 0 || promoted.Sub(o.epoch) < o.samples[0].at {
			continue
		}
		// Clients can be back before the hub has recorded the promotion, but not before the fence.
		from, to := gapAround(acknowledged, cmp.Or(run.Status.Timeline.FencedAt, promoted).Sub(o.epoch))
		if other := ended[outage{from, to}]; from >= o.samples[0].at && to > 0 && (other == nil || other.Status.Timeline.PromotedAt.Before(promoted)) {
			ended[outage{from, to}] = run
		}
	}
	for gap, run := range ended {
		rto, err := time.ParseDuration(run.Status.Measured.RTO() + "s")
		noError(t, err)
		seen := gap.to - gap.from
		t.Logf("run %s reports an RTO of %v, and the clients could not write for %v", run.Name, rto, seen.Round(time.Millisecond))
		allowed := reconnectDelay
		if run.Status.Datasets[0].FailedMillis > 0 {
			allowed += noticeDelay
		}
		if rto < seen-allowed || rto > seen+leaseMargin {
			t.Errorf("the RTO of run %s contradicts the clients: %+v", run.Name, run.Status.Measured)
			o.explainOutage(t, run, gap.from, gap.to)
		}
	}
}

// explainOutage logs what the hub and the clients did during an outage, in seconds since its start.
func (o *hubObserver) explainOutage(t *testing.T, run *v1alpha1.RecoveryRun, from, to time.Duration) {
	timeline := run.Status.Timeline
	for _, event := range []struct {
		what string
		at   *metav1.MicroTime
	}{{"start of the outage", timeline.OutageStartedAt}, {"promotion", timeline.PromotedAt}, {"routing", timeline.RoutedAt}} {
		if event.at != nil {
			t.Logf("%6.2f the hub's %s", (event.at.Sub(o.epoch) - from).Seconds(), event.what)
		}
	}
	for _, step := range o.b.ledger.SlowSteps(from, to) {
		t.Logf("%6.2f a client's %s took %.2f s: %v", (step.Start - from).Seconds(), step.What, step.Duration.Seconds(), step.Err)
	}
}

func TestTheHealthCheckFindsBothContradictions(t *testing.T) {
	down := v1alpha1.ApplicationHealth{State: v1alpha1.HealthUnavailable, Problems: []v1alpha1.HealthProblem{{State: v1alpha1.HealthUnavailable, Kind: "Dataset"}}}
	healthy := v1alpha1.ApplicationHealth{State: v1alpha1.HealthHealthy}
	for _, c := range []struct {
		health  v1alpha1.ApplicationHealth
		writing bool
		want    string
	}{{healthy, true, ""}, {down, false, ""}, {healthy, false, "have failed"}, {down, true, "have written"}} {
		var samples []hubSample
		var acknowledged []time.Duration
		for at := time.Second; at < 15*time.Second; at += time.Second {
			if samples = append(samples, hubSample{at, c.health}); c.writing {
				acknowledged = append(acknowledged, at-time.Millisecond)
			}
		}
		if got := contradictedHealth(samples, acknowledged); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s while writing is %t: got %q, want %q", c.health.State, c.writing, got, c.want)
		}
	}
}
