package trafficbench

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"text/template"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/test/multikind/fault"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	// weightedService is the GlobalService of templates/hub.yaml.
	weightedService = "weighted"
	weightedHost    = "weighted.pay.example.test"
	// remoteCenter is 30 ms from the two centers that can have the primary.
	remoteCenter = "south-1"

	writerPort = "30086"

	followPrimary = `{"spec":{"drivers":["DNS","Service"],"clusterServices":[{"name":"ledger-primary","port":5432}]}}`
)

var (
	//go:embed templates
	templateFiles embed.FS
	templates     = template.Must(template.ParseFS(templateFiles, "templates/*"))
)

func render(l *lab.Lab, name string) (*bytes.Buffer, error) {
	text := &bytes.Buffer{}
	return text, templates.ExecuteTemplate(text, name, map[string]any{"Centers": l.Centers(), "Ledger": ledger.Params{}, "WriterPort": writerPort})
}

func (b *bench) setUp(ctx context.Context) (err error) {
	if err := scenario.FindTraefik(b.Lab.BinDir); err != nil {
		return err
	}
	if b.fleet, err = scenario.Boot(ctx, b.Lab, func(line string) { b.logf("%s", line) }); err != nil {
		return err
	}
	f := b.fleet
	if err := f.DeployBehindGateways(ctx, ledger.Params{}); err != nil {
		return err
	}
	if _, err := f.OpenBusiness(ctx, f.Lab.Folder("journals"), "traffic"); err != nil { // This creates the tables.
		return err
	}
	_, err = f.Kubectl(ctx, nil, "--context", "hub", "-n", ledger.Namespace, "patch", "globalservice", "ledger", "--type", "merge", "-p", followPrimary)
	if err := errors.Join(err, apply(ctx, f, "hub", "hub.yaml"), apply(ctx, f, lab.DirectContext(remoteCenter), "writer.yaml")); err != nil {
		return err
	}
	if _, err := f.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances}); err != nil {
		return err
	}
	if err := f.LeadFrom(ctx, f.Lab.Centers()[0].Name); err != nil {
		return err
	}
	return b.resetWeights(ctx)
}

func apply(ctx context.Context, f *scenario.Fleet, kubeContext, name string) error {
	manifest, err := render(f.Lab, name)
	if err == nil {
		_, err = f.Kubectl(ctx, manifest, "--context", kubeContext, "apply", "--server-side", "--force-conflicts", "-f", "-")
	}
	return err
}

// resetWeights sets equal weights, and waits until every gateway reaches every cluster.
func (b *bench) resetWeights(ctx context.Context) error {
	if err := b.fleet.AwaitRoute(ctx, weightedService); err != nil {
		return err
	}
	err := retry(ctx, 200*time.Millisecond, time.Minute, func() error {
		if err := b.setRouteWeight(ctx, 1); err != nil {
			return err
		}
		requests := b.requests(weightedHost, ledger.GatewayPort)
		for _, r := range requests {
			if results := r.Send(ctx, 2*len(requests)); len(results.ByNode()) < len(requests) {
				return errors.Join(fmt.Errorf("only %v answered at %s", results.ByNode(), r.Address), results.Err())
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("wait until every gateway reaches every cluster: %w", err)
	}
	return nil
}
