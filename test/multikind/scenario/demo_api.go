package scenario

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/multikind/internal/httpload"
)

// demoRequestRate is the number of API requests per second, across all gateways.
const demoRequestRate = 15

// APIResult is what the API's clients saw from before a failure until after its repair. Each client
// stays with one gateway. The gateway of a center that lost power is left out.
type APIResult struct {
	Failure  string `json:"failure"`
	Requests int    `json:"requests"`
	Failed   int    `json:"failed"`
	// PauseSeconds is the longest time without a successful write at any one gateway.
	PauseSeconds float64 `json:"pauseSeconds"`
	// AnsweredBy lists the clusters in the order of their first response.
	AnsweredBy []string `json:"answeredBy"`
}

// demoAPI is the part of the demo that needs gateways.
type demoAPI struct {
	fleet *Fleet
	// omitted says why the demo runs without gateways, or is nil.
	omitted error
	load    *httpload.Load
	results []APIResult
}

// deployDemo deploys the ledger, behind gateways if Traefik is available.
func (f *Fleet) deployDemo(ctx context.Context, out io.Writer) (*demoAPI, error) {
	a, params := &demoAPI{fleet: f, omitted: FindTraefik(f.config.BinDir)}, ledger.Params{}
	if a.omitted != nil {
		if traefikRequired() {
			return nil, a.omitted
		}
		f.tell("the demo omits the gateways and the API requests, because " + a.omitted.Error())
		return a, f.deploy(ctx, params)
	}
	if err := f.DeployBehindGateways(ctx, params); err != nil {
		return nil, err
	}
	f.show(ctx, out, "traffic", ledger.Namespace+"/"+ledger.APIService)
	// The application can become Ready before its remote replica has been cloned.
	return a, f.await(ctx, 2*time.Minute, "every standby is streaming", func(ctx context.Context) (string, error) {
		d, err := f.Dataset(ctx)
		if err != nil {
			return "", err
		}
		for _, m := range d.Status.Members {
			if m.Cluster != d.Status.Primary && m.State != v1alpha1.StateStreaming {
				return states(d), nil
			}
		}
		return "", nil
	})
}

func (a *demoAPI) start(ctx context.Context) {
	if a.omitted == nil {
		a.load = httpload.Start(ctx, demoRequestRate, a.fleet.throughEveryGateway(a.fleet.apiWrite)...)
	}
}

func (a *demoAPI) stop() httpload.Results {
	if a.load == nil {
		return nil
	}
	return a.load.Stop()
}

// finish waits until every gateway reaches the primary again, and records the requests since start.
// poweredOff names a center, or is empty.
func (a *demoAPI) finish(ctx context.Context, failure, poweredOff string) error {
	if a.omitted != nil {
		return nil
	}
	f := a.fleet
	d, err := f.Dataset(ctx)
	if err != nil {
		return err
	}
	writes := f.throughEveryGateway(f.apiWrite)
	if err := f.await(ctx, time.Minute, "every gateway reaches the primary", checkAnsweredBy(d.Status.Primary, writes...)); err != nil {
		return err
	}
	seen := a.stop().Where(func(r httpload.Result) bool { return r.Address != f.apiWrite(poweredOff).Address })
	result := APIResult{Failure: failure, Requests: len(seen), Failed: len(seen.Failed())}
	for _, write := range writes {
		pause := seen.Where(func(r httpload.Result) bool { return r.Address == write.Address }).LongestPause()
		result.PauseSeconds = max(result.PauseSeconds, seconds(pause))
	}
	for _, r := range seen.Succeeded() {
		if !slices.Contains(result.AnsweredBy, r.Node) {
			result.AnsweredBy = append(result.AnsweredBy, r.Node)
		}
	}
	a.results = append(a.results, result)
	f.tell(fmt.Sprintf("every gateway sends API requests to %s; their longest pause was %.2f s", d.Status.Primary, result.PauseSeconds))
	return nil
}

func (a *demoAPI) print(out io.Writer) {
	if a.omitted != nil {
		fmt.Fprintf(out, "\nNo API requests were sent through gateways, because %v.\n", a.omitted)
		return
	}
	fmt.Fprintln(out, "\nAPI writes through the gateways that kept their power, by clients that neither retry nor use DNS:")
	w := tabwriter.NewWriter(out, 0, 4, 3, ' ', 0)
	fmt.Fprintln(w, "FAILURE\tREQUESTS\tFAILED\tLONGEST PAUSE\tANSWERED BY")
	for _, r := range a.results {
		fmt.Fprintf(w, "%s\t%d\t%d\t%.2f s\t%s\n", r.Failure, r.Requests, r.Failed, r.PauseSeconds, strings.Join(r.AnsweredBy, ", then "))
	}
	_ = w.Flush()
	fmt.Fprintln(out, "\nEvery center's gateway forwards to the active cluster. Try:")
	for _, r := range a.fleet.throughEveryGateway(a.fleet.apiWrite) {
		fmt.Fprintf(out, "  curl --noproxy '*' -X POST -H 'Host: %s' http://%s%s\n", r.Host, r.Address, r.Path)
	}
}
