package peers

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/image"
	"tripod.dev/tripod/test/multikind/internal/priority"
	"tripod.dev/tripod/test/multikind/lab"
	"tripod.dev/tripod/test/multikind/scenario"
)

const (
	// shop names the namespace, and the role and database that Writer.java uses.
	shop, shopPassword = "shop", "shop-demo-only"
	// shopPort is the node port of Tripod's replicas.
	shopPort = 30620
	// hubNice gives Patroni and its etcd the CPU priority of a hub member.
	hubNice = -10
)

var shopApplication = client.ObjectKey{Namespace: shop, Name: "postgres"}

// route is a Service that leads through a proxy to one system's primary. The templates read the exported fields.
type route struct {
	name, system string
	Service      string
	// Checks is the timing of HAProxy's health checks. It is empty for Tripod's proxy.
	Checks string
	// NodePort and MinifluxDatabase belong to the Miniflux that uses this route.
	NodePort         int
	MinifluxDatabase string
}

// The indexes of routes. Goals refer to the configuration in Patroni's repository. The tuned route shows how much of
// the difference is due to that configuration's slow health checks.
const (
	viaTripod = iota
	viaPatroni
	viaTunedPatroni
)

var routes = [...]route{
	viaTripod:       {tripod, tripod, "postgres", "", 31280, "feeds"},
	viaPatroni:      {"Patroni behind HAProxy", patroni, "patroni", "inter 3s fall 3 rise 2", 31281, "feeds"},
	viaTunedPatroni: {"the same with faster checks", patroni, "tuned", "inter 1s fall 2 rise 1", 31282, "feeds_tuned"},
}

// applicationComparison is a lab in which Tripod and Patroni have a replica on each of the same three nodes.
type applicationComparison struct {
	plan    report.Plan
	start   time.Time
	fleet   *scenario.Fleet
	patroni peer
	// Both primaries begin in the center home, and fail over to standby. All clients and proxies run in remote.
	home, standby, remote string
}

// CompareApplications measures the same clients on Tripod and on Patroni behind HAProxy. The caller removes the lab.
func CompareApplications(ctx context.Context, plan report.Plan, config lab.Config) (err error) {
	throughput, recovery := plan.Wants("throughput"), plan.Wants("recovery")
	if !throughput && !recovery {
		return fmt.Errorf("%q matches neither throughput nor recovery", plan.Only)
	}
	defer priority.Raise()()
	c := &applicationComparison{plan: plan, start: time.Now()}
	if c.fleet, err = scenario.Boot(ctx, config, c.tell); err != nil {
		return err
	}
	centers := c.fleet.Lab.Centers()
	c.home, c.standby, c.remote = centers[0].Name, centers[1].Name, centers[2].Name
	if err = c.install(ctx); err == nil && throughput {
		err = c.measureThroughput(ctx)
	}
	if err == nil && recovery {
		err = c.measureRecovery(ctx)
	}
	return err
}

func (c *applicationComparison) tell(line string) {
	fmt.Fprintf(c.plan.Progress, "%6.1fs  %s\n", time.Since(c.start).Seconds(), line)
}

// install starts both databases and their proxies.
func (c *applicationComparison) install(ctx context.Context) (err error) {
	if c.patroni, err = newPeer(c.fleet.Lab, "patroni-three"); err != nil {
		return err
	}
	c.patroni.nice = hubNice
	const storageClass = "--filename=deploy/postgresql/folders.yaml"
	return inOrder(ctx,
		c.patroni.start,
		c.kubectl(c.home, "apply", storageClass), c.kubectl(c.standby, "apply", storageClass), c.kubectl(c.remote, "apply", storageClass),
		c.apply(c.home, "database"),
		c.kubectl(c.home, "rollout", "status", "statefulset/postgres", "--timeout=3m"),
		c.tripodctl("protect", shopApplication.String(), "--cluster", c.home, "--to", c.standby+","+c.remote, "--port", strconv.Itoa(shopPort),
			"--allow-from", "0.0.0.0/0", "--yes"),
		c.awaitReady("ready"),
		c.patroni.action(fmt.Sprintf(`psql -c "CREATE ROLE %s LOGIN SUPERUSER PASSWORD '%s'" -c "CREATE DATABASE %[1]s"`, shop, shopPassword)),
		c.apply(c.remote, "proxies"),
		c.kubectl(c.remote, "wait", "pod", "--selector=role=peer", "--for=condition=Ready", "--timeout=2m"),
		// A Service connects directly while its proxy is not ready.
		c.kubectl(c.remote, "wait", "service/postgres", "--for=jsonpath={.spec.selector."+strings.ReplaceAll(v1alpha1.LabelProxy, ".", `\.`)+"}", "--timeout=2m"),
	)
}

// awaitReady waits until both systems can move their primary between the northern centers. The argument names the
// function of Patroni's script that checks its standby.
func (c *applicationComparison) awaitReady(patroniCheck string) step {
	const timeout = 3 * time.Minute
	return func(ctx context.Context) error {
		if err := retry(ctx, timeout, c.patroni.action(patroniCheck)); err != nil {
			return err
		}
		return retry(ctx, timeout, func(ctx context.Context) error {
			if err := c.fleet.AwaitReady(ctx, timeout, shopApplication, shopApplication.Name); err != nil {
				return err
			}
			var d v1alpha1.Dataset
			if err := c.readHub(ctx, &d); err != nil {
				return err
			}
			if set := d.Status.Synchronous(); d.Status.Replacement != nil || !slices.Contains(set, c.home) || !slices.Contains(set, c.standby) {
				return fmt.Errorf("the sync set is %v, and the replacement of a standby is %+v", set, d.Status.Replacement)
			}
			return nil
		})
	}
}

// readHub reads the Application or the Dataset, which have the same name.
func (c *applicationComparison) readHub(ctx context.Context, object client.Object) error {
	api, err := c.fleet.API(c.home)
	if err != nil {
		return err
	}
	return api.Get(ctx, shopApplication, object)
}

// step is one action of the benchmark.
type step = func(context.Context) error

func inOrder(ctx context.Context, steps ...step) error {
	for _, next := range steps {
		if err := next(ctx); err != nil {
			return err
		}
	}
	return nil
}

// kubectlArguments addresses the namespace shop in a center's cluster, or in the hub.
func kubectlArguments(cluster string, arguments ...string) []string {
	if cluster != "hub" {
		cluster = "direct-" + cluster
	}
	return append([]string{"--context", cluster, "--namespace", shop}, arguments...)
}

func (c *applicationComparison) kubectl(cluster string, arguments ...string) step {
	return func(ctx context.Context) error {
		_, err := c.fleet.Kubectl(ctx, nil, kubectlArguments(cluster, arguments...)...)
		return err
	}
}

func (c *applicationComparison) tripodctl(arguments ...string) step {
	return func(ctx context.Context) error {
		_, err := c.fleet.Tripodctl(ctx, arguments...)
		return err
	}
}

// apply applies the template scripts/applications-NAME.yaml.
func (c *applicationComparison) apply(cluster, name string) step {
	return func(ctx context.Context) error {
		parsed, err := template.ParseFS(scripts, "scripts/applications-"+name+".yaml")
		if err != nil {
			return err
		}
		var manifests bytes.Buffer
		if err := parsed.Execute(&manifests, map[string]any{
			"Namespace": shop, "User": shop, "Password": shopPassword, "Port": shopPort, "Routes": routes, "Centers": c.fleet.Lab.Centers(),
			"ProxyImage": v1alpha1.DefaultProxyImage, "JavaImage": image.JavaReference,
		}); err != nil {
			return err
		}
		_, err = c.fleet.Kubectl(ctx, &manifests, kubectlArguments(cluster, "apply", "--filename=-")...)
		return err
	}
}

// runTool runs a PostgreSQL client in a pod beside the applications.
func (c *applicationComparison) runTool(ctx context.Context, input string, command ...string) (string, error) {
	return c.fleet.Kubectl(ctx, strings.NewReader(input), append(kubectlArguments(c.remote, "exec", "--stdin", "tools", "--"), command...)...)
}

// query runs SQL through a route, and retries while the route has no primary.
func (c *applicationComparison) query(ctx context.Context, via route, database, sql string) (out string, _ error) {
	err := retry(ctx, time.Minute, func(ctx context.Context) (err error) {
		out, err = c.runTool(ctx, sql, "psql", "--no-align", "--tuples-only", "--set=ON_ERROR_STOP=1", "--host", via.Service, database)
		return err
	})
	return out, err
}
