package trafficbench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	lease = 5 * time.Second
	// The rates are per second. probeRate applies to each route, across the surviving centers.
	probeRate, writeRate = 40, 10
)

// failovers collects the samples of all rounds, in seconds.
type failovers struct {
	*bench
	// lastSent has a sample per round and surviving center: for the weighted route, and then for the ActiveOnly route.
	lastSent [2][]float64
	// afterFailover and afterSwitchover are the times from the promotion to the first write.
	afterFailover, afterSwitchover []float64
	// endpointsWritten is Tripod's part of those times. It excludes kube-proxy, the connection and the commit.
	endpointsWritten []float64
}

func (b *bench) measureFailovers(ctx context.Context) (err error) {
	m := &failovers{bench: b}
	for round := 1; round <= b.Rounds; round++ {
		if err := m.round(ctx); err != nil {
			return fmt.Errorf("round %d: %w", round, err)
		}
		b.logf("round %d: last requests %.2f s; first writes %.2f s after failovers and %.2f s after switchovers",
			round, m.lastSent, m.afterFailover, m.afterSwitchover)
	}
	worst := func(name string, samples []float64, goal time.Duration) report.Row {
		return report.Row{Bench: name + "/max", Ours: slices.Max(samples), Unit: "s", Rounds: b.Rounds, Goal: new(goal.Seconds())}
	}
	if b.Only.MatchString(rowLostCenter) {
		const goal = lease + time.Second
		err = b.print(worst(rowLostCenter+"/weighted", m.lastSent[0], goal), worst(rowLostCenter+"/active-only", m.lastSent[1], goal))
	}
	if b.Only.MatchString(rowService) {
		err = errors.Join(err, b.print(worst(rowService+"/failover", m.afterFailover, time.Second),
			worst(rowService+"/switchover", m.afterSwitchover, time.Second), worst(rowService+"/endpointslice-written", m.endpointsWritten, time.Second)))
	}
	return err
}

// round loses the primary's center and switches back to it. Losing the same center each time keeps the circuit breaker closed.
func (m *failovers) round(ctx context.Context) error {
	f := m.fleet
	d, err := f.Dataset(ctx)
	if err != nil {
		return err
	}
	primary, standby := "north-1", "north-2"
	if d.Status.Primary != primary {
		primary, standby = standby, primary
	}
	err = errors.Join(f.AwaitProtected(ctx, 3*time.Minute, primary, standby), f.AwaitQuorum(ctx), f.AwaitNoLossBeside(ctx, primary),
		f.LeadFrom(ctx, standby), m.resetWeights(ctx), f.AwaitRoute(ctx, ledger.APIService))
	if err != nil {
		return err
	}
	write := m.requests("", writerPort, primary, standby)[0]
	write.Method, write.Path = http.MethodPost, "/receipts?connection=new"
	if err := m.loseCenter(ctx, primary, write); err != nil {
		return err
	}
	if err := f.Repair(ctx); err != nil {
		return err
	}
	if err := errors.Join(f.AwaitProtected(ctx, 3*time.Minute, primary, standby), f.AwaitRoute(ctx, ledger.APIService), f.AwaitQuorum(ctx)); err != nil {
		return err
	}
	delay, err := m.firstWrite(ctx, write, func() error {
		_, err := f.Tripodctl(ctx, "switchover", ledger.Namespace+"/ledger", "--to", primary)
		return err
	})
	m.afterSwitchover = append(m.afterSwitchover, delay.Seconds())
	return err
}

// loseCenter measures both routes during the same power failure.
func (m *failovers) loseCenter(ctx context.Context, center string, write httpload.Request) error {
	clients := [][]httpload.Request{m.requests(weightedHost, ledger.GatewayPort, center), m.requests(ledger.APIHost, ledger.GatewayPort, center)}
	var loads []*httpload.Load
	for _, requests := range clients {
		load := httpload.Start(ctx, probeRate, requests...)
		defer load.Stop()
		loads = append(loads, load)
	}
	var loss fault.Effect
	delay, err := m.firstWrite(ctx, write, func() (err error) {
		pause(ctx, rand.N(time.Second)) // The failure must not be in phase with any health check.
		loss, err = m.fleet.Inject(ctx, fault.Fault{Kind: fault.PowerOff, Center: center})
		return err
	}, center)
	if err != nil {
		return err
	}
	m.afterFailover = append(m.afterFailover, delay.Seconds())
	pause(ctx, lease)
	for i, load := range loads {
		results := load.Stop()
		for _, client := range clients[i] {
			last, err := lastSentToLostCenter(results.Where(func(r httpload.Result) bool { return r.Address == client.Address }))
			if err != nil {
				return fmt.Errorf("%s at %s: %w", client.Host, client.Address, err)
			}
			m.lastSent[i] = append(m.lastSent[i], last.Sub(loss.Wall).Seconds())
		}
	}
	return nil
}

// lastSentToLostCenter counts every failure except a prompt 503, with which a gateway refuses a request that it sends nowhere.
func lastSentToLostCenter(results httpload.Results) (last time.Time, _ error) {
	for _, r := range results.Failed() {
		if refused := r.Status == http.StatusServiceUnavailable && r.Done.Sub(r.Sent) < time.Second; !refused && r.Sent.After(last) {
			last = r.Sent
		}
	}
	if last.IsZero() {
		return last, errors.New("no request was sent to the lost center")
	}
	if len(results.Succeeded().Where(func(r httpload.Result) bool { return r.Sent.After(last) })) < probeRate/2 {
		return last, fmt.Errorf("requests were still failing at the end: %w", results.Err())
	}
	return last, nil
}

// firstWrite calls move, and returns the time from the resulting promotion to the first acknowledged write.
func (m *failovers) firstWrite(ctx context.Context, write httpload.Request, move func() error, lost ...string) (delay time.Duration, _ error) {
	if err := retry(ctx, 100*time.Millisecond, time.Minute, func() error { return write.Send(ctx, 1).Err() }); err != nil {
		return 0, fmt.Errorf("write through the Service: %w", err)
	}
	lastChange, err := m.watchEndpoints(ctx)
	if err != nil {
		return 0, err
	}
	defer lastChange()
	start, load := time.Now(), httpload.Start(ctx, writeRate, write)
	defer load.Stop()
	if err := move(); err != nil {
		return 0, err
	}
	err = retry(ctx, time.Second, time.Minute, func() error {
		timeline, err := completedRun(ctx, m.fleet, start, lost)
		if err != nil {
			return err
		}
		written := load.Results().Succeeded().Where(func(r httpload.Result) bool { return r.Done.After(timeline.PromotedAt.Time) })
		if len(written) == 0 {
			return errors.Join(errors.New("no write has succeeded since the promotion"), load.Results().Err())
		}
		delay = written[0].Done.Sub(timeline.PromotedAt.Time)
		toEndpoints := lastChange().Sub(timeline.PromotedAt.Time)
		m.endpointsWritten = append(m.endpointsWritten, toEndpoints.Seconds())
		m.logf("promotion at %s: routedAt after %s, EndpointSlice written after %s; the first write began after %s and ended after %s",
			timeline.PromotedAt.Format(time.StampMilli), timeline.RoutedAt.Sub(timeline.PromotedAt.Time), toEndpoints,
			written[0].Sent.Sub(timeline.PromotedAt.Time), delay)
		return nil
	})
	return delay, err
}

// watchEndpoints watches the writer's database Service. stop returns the time of the last change, and may be called again.
func (m *failovers) watchEndpoints(ctx context.Context) (stop func() time.Time, _ error) {
	endpointSlices, err := m.remoteResource(discoveryv1.SchemeGroupVersion.WithResource("endpointslices"))
	if err != nil {
		return nil, err
	}
	watch, err := endpointSlices.Watch(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=ledger-primary"})
	if err != nil {
		return nil, err
	}
	var last time.Time
	var watching sync.WaitGroup
	watching.Go(func() {
		for event := range watch.ResultChan() {
			if _, isObject := event.Object.(metav1.Object); isObject {
				last = time.Now()
			}
		}
	})
	return func() time.Time {
		watch.Stop()
		watching.Wait()
		return last
	}, nil
}

func completedRun(ctx context.Context, f *scenario.Fleet, since time.Time, lost []string) (*v1alpha1.RunTimeline, error) {
	hub, err := f.API(lost...)
	if err != nil {
		return nil, err
	}
	var runs v1alpha1.RecoveryRunList
	if err := hub.List(ctx, &runs); err != nil {
		return nil, err
	}
	for _, run := range runs.Items {
		if t := run.Status.Timeline; run.Status.Phase == v1alpha1.RunCompleted && t.PromotedAt != nil && t.RoutedAt != nil && t.PromotedAt.After(since) {
			return &t, nil
		}
	}
	return nil, errors.New("no recovery run has completed")
}
