package scenario

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/manual"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

// plantedCalls has the columns caller, cluster, URL and callee. Each call is made in only one cluster.
const plantedCalls = `shop north-1 http://billing calls/billing
shop north-2 http://stock.calls calls/stock
shop south-1 http://search.calls.svc.cluster.local calls/search
shop north-1 http://cache.monitoring monitoring/cache
shop south-1 http://cards.example.test cards.example.test
billing north-1 http://stock.calls.svc calls/stock
billing north-2 http://SEARCH calls/search
billing south-1 http://legacy calls/legacy
billing north-2 http://Tax.Example.Test.:8080 tax.example.test
billing south-1 tcp://ledger-feed.pay:3306 pay/ledger
stock south-1 http://shop.calls.svc.cluster.local. calls/shop
stock north-1 http://search:80 calls/search
stock north-2 http://prometheus.monitoring:9090 monitoring/prometheus
stock north-1 http://partner.monitoring partner.example.test
stock north-2 http://` + ledger.Host + ` pay/ledger
search north-2 http://billing.calls calls/billing
search north-1 http://legacy.calls calls/legacy
search south-1 http://cards.example.test cards.example.test
search north-1 http://kubernetes.default:443 default/kubernetes
legacy north-2 tcp://ledger-db.pay:5432 pay/ledger`

// observedCalls returns the calls as "CALLER CALLEE", and the callees with a warning. A gap in the telemetry is the callee Unknown.
func (f *Fleet) observedCalls(ctx context.Context) (calls, risky sets.Set[string], _ error) {
	out, err := f.Tripodctl(ctx, "dependencies", "-n", "calls", "-o", "json")
	var rows []struct{ Application, Kind, Name, Warning string }
	if err == nil {
		err = json.Unmarshal([]byte(out), &rows)
	}
	calls, risky = sets.New[string](), sets.New[string]()
	for _, r := range rows {
		if r.Name != "" {
			calls.Insert(strings.TrimPrefix(r.Application, "calls/") + " " + r.Name)
		}
		if r.Warning != "" {
			risky.Insert(cmp.Or(r.Name, r.Kind))
		}
	}
	return calls, risky, err
}

func (f releaseFleet) startTelemetry(t *testing.T) {
	for _, api := range f.env.Direct {
		_, err := webapp.Apply(t.Context(), api, manual.Manifests(t, "dependencies", "Configure the OpenTelemetry Collector")[0], "collector.yaml")
		noError(t, err)
	}
	for _, command := range []string{"create service clusterip cache --tcp=80", "create service externalname partner --external-name=partner.example.test"} {
		must(t)(f.Kubectl(t.Context(), nil, strings.Fields("--context direct-north-1 -n monitoring "+command)...))
	}
	for cluster := range f.env.Direct {
		must(t)(f.Kubectl(t.Context(), nil, "--context", "direct-"+cluster, "-n", "monitoring", "wait", "pod/telemetry", "--for=condition=Ready", "--timeout=1m"))
	}
	must(t)(f.Kubectl(t.Context(), strings.NewReader(manual.Manifests(t, "dependencies", "Turn on the observation")[0]), "--context", "hub", "apply", "-f", "-"))
}

func TestS222PlantedDependenciesAreFound(t *testing.T) {
	f, ctx := fleetForReleases(t), t.Context()
	t.Cleanup(func() { discardLab(t) })
	f.addChangeFeed(t, ledger.Port)
	f.startTelemetry(t)
	hub, err := f.API()
	noError(t, err)
	planted, arguments := sets.New[string](), map[string][]string{}
	for line := range strings.Lines(plantedCalls) {
		column := strings.Fields(line)
		planted.Insert(column[0] + " " + column[3])
		arguments[column[0]] = append(arguments[column[0]], column[1]+"="+column[2])
	}
	start := time.Now()
	for name, calls := range arguments {
		_, err := webapp.Apply(ctx, hub, map[string]any{"Name": name, "Arguments": calls}, "caller.yaml")
		noError(t, err)
	}
	missed := f.awaitEvery(ctx, time.Second, 3*time.Minute, "the hub finds all dependencies", func(ctx context.Context) (string, error) {
		found, _, err := f.observedCalls(ctx)
		return strings.Join(sets.List(planted.Difference(found)), ", "), err
	})
	noError(t, emit(os.Stdout, report.Row{Bench: "dependencies/found", Ours: time.Since(start).Seconds(), Unit: "s", Better: report.Lower,
		Goal: new(120.0), Rounds: 1, Incomplete: missed != nil, Counts: map[string]int{"planted": len(planted)}}))
	noError(t, missed)

	risky := sets.New("monitoring/cache", "cards.example.test", "tax.example.test", "partner.example.test", "Unknown")
	noError(t, f.await(ctx, time.Minute, "preflight warns of the risky dependencies", func(ctx context.Context) (string, error) {
		_, warned, err := f.observedCalls(ctx)
		return strings.Join(sets.List(risky.SymmetricDifference(warned)), ", "), err
	}))
	f.tell(f.follows(t, "dependencies", "Read the map"))
	found, _, err := f.observedCalls(ctx)
	noError(t, err)
	invented := sets.List(found.Difference(planted))
	noError(t, emit(os.Stdout, report.Row{Bench: "dependencies/invented", Ours: float64(len(invented)), Unit: "calls", Better: report.Lower, Goal: new(0.0), Rounds: 1}))
	if len(invented) > 0 {
		t.Errorf("the hub has invented the dependencies %q", invented)
	}
}
