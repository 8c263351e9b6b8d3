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

	backendPort, writerPort  = "30085", "30086"
	haproxyPort, traefikPort = "18001", "18002"

	followPrimary = `{"spec":{"drivers":["DNS","Service"],"clusterServices":[{"name":"ledger-primary","port":5432}]}}`
)

var (
	//go:embed templates
	templateFiles embed.FS
	templates     = template.Must(template.ParseFS(templateFiles, "templates/*"))
)

func render(l *lab.Lab, name string, weight int) (*bytes.Buffer, error) {
	text := &bytes.Buffer{}
	return text, templates.ExecuteTemplate(text, name, map[string]any{
		"Centers": l.Centers(), "Ledger": ledger.Params{}, "Weight": weight, "BackendPort": backendPort, "WriterPort": writerPort, "HAProxyPort": haproxyPort,
	})
}

func (b *bench) setUp(ctx context.Context) (err error) {
	if err := scenario.FindTraefik(b.Lab.BinDir); err != nil {
		return err
	}
	if b.fleet, err = scenario.Boot(ctx, b.Lab, func(line string) { b.logf("%s", line) }); err != nil {
		return err
	}
	f := b.fleet
	if err := f.DeployBehindGateways(ctx, ledger.Params{HoldSeconds: 2}); err != nil {
		return err
	}
	if _, err := f.OpenBusiness(ctx, f.Lab.Folder("journals"), "traffic"); err != nil { // This creates the tables.
		return err
	}
	_, err = f.Kubectl(ctx, nil, "--context", "hub", "-n", ledger.Namespace, "patch", "globalservice", "ledger", "--type", "merge", "-p", followPrimary)
	for _, c := range f.Lab.Centers() {
		err = errors.Join(err, apply(ctx, f, lab.DirectContext(c.Name), "backend.yaml"))
	}
	if err := errors.Join(err, apply(ctx, f, "hub", "hub.yaml"), apply(ctx, f, lab.DirectContext(remoteCenter), "writer.yaml")); err != nil {
		return err
	}
	if _, err := f.Inject(ctx, fault.Fault{Kind: fault.Distances, Preset: fault.RealDistances}); err != nil {
		return err
	}
	if err := f.LeadFrom(ctx, f.Lab.Centers()[0].Name); err != nil {
		return err
	}
	b.balancers = []balancer{
		{"Tripod", ledger.GatewayPort, b.setRouteWeight},
		{"HAProxy 2.6", haproxyPort, peers{f.Lab}.setHAProxyWeight},
		{"Traefik 3.7", traefikPort, peers{f.Lab}.setTraefikWeight},
	}
	return b.resetBalancers(ctx)
}

func apply(ctx context.Context, f *scenario.Fleet, kubeContext, name string) error {
	manifest, err := render(f.Lab, name, 1)
	if err == nil {
		_, err = f.Kubectl(ctx, manifest, "--context", kubeContext, "apply", "--server-side", "--force-conflicts", "-f", "-")
	}
	return err
}

// resetBalancers starts the peers that do not run, sets equal weights, and waits until every balancer reaches every cluster.
func (b *bench) resetBalancers(ctx context.Context) error {
	if err := errors.Join(peers{b.fleet.Lab}.start(ctx), b.fleet.AwaitRoute(ctx, weightedService)); err != nil {
		return err
	}
	for _, balancer := range b.balancers {
		err := retry(ctx, 200*time.Millisecond, time.Minute, func() error {
			if err := balancer.setWeight(ctx, 1); err != nil {
				return err
			}
			requests := b.requests(weightedHost, balancer.port)
			for _, r := range requests {
				if results := r.Send(ctx, 2*len(requests)); len(results.ByNode()) < len(requests) {
					return errors.Join(fmt.Errorf("only %v answered at %s", results.ByNode(), r.Address), results.Err())
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("wait until %s reaches every cluster: %w", balancer.name, err)
		}
	}
	return nil
}
