package scenario

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/multikind/lab"
)

// ledgerIsolation has the default thresholds. The path /readyz queries the database.
const ledgerIsolation = `{"clusters": ["north-1", "north-2"], "selector": {"matchLabels": {"app": "ledger-api"}},
	"when": [{"probe": {"path": "/readyz", "port": 8080}}, {"restarts": {}}]}`

// setSpec sets a field of the spec of an object in the hub to a JSON value.
func (f *Fleet) setSpec(ctx context.Context, object, field, value string) error {
	return f.await(ctx, time.Minute, object+" is patched", func(ctx context.Context) (string, error) {
		_, err := f.Kubectl(ctx, nil, "--context", "hub", "-n", ledger.Namespace, "patch", object,
			"--type=merge", "-p", fmt.Sprintf(`{"spec":{%q:%s}}`, field, value))
		return "", err
	})
}

// awaitIsolationPolicy waits until a cluster has a policy for a namespace. The policy for nodes is that of tripod-system.
func (f *Fleet) awaitIsolationPolicy(ctx context.Context, cluster, namespace string) error {
	return f.await(ctx, time.Minute, cluster+" has the isolation policy of "+namespace, func(ctx context.Context) (string, error) {
		out, err := f.isolationState(ctx, cluster, "policy")
		if strings.Contains(out, fmt.Sprintf(`"namespace":%q`, namespace)) {
			return "", err
		}
		return "its policies are: " + out, err
	})
}

// isolationState returns a cluster's policies or records as lines of JSON.
func (f *Fleet) isolationState(ctx context.Context, cluster, kind string) (string, error) {
	return f.Kubectl(ctx, nil, "--context", lab.DirectContext(cluster), "-n", v1alpha1.NamespaceSystem, "get", "configmaps",
		"-l", "tripod.dev/isolation="+kind, "-o", `jsonpath={range .items[*]}{.data.state\.json}{"\n"}{end}`)
}

// enableIsolation applies the default policies to the ledger's API and to the nodes of its clusters.
func (f *Fleet) enableIsolation(ctx context.Context) error {
	err := f.setSpec(ctx, "applications.tripod.dev/ledger", "isolation", ledgerIsolation)
	for _, cluster := range []string{"north-1", "north-2"} {
		err = errors.Join(err, f.setSpec(ctx, "clusters.tripod.dev/"+cluster, "nodeIsolation", "{}"),
			f.awaitIsolationPolicy(ctx, cluster, ledger.Namespace), f.awaitIsolationPolicy(ctx, cluster, v1alpha1.NamespaceSystem))
	}
	return err
}

// isolationsSince returns the Isolations that the hub has stored since a time.
func (f *Fleet) isolationsSince(ctx context.Context, since time.Time) (found []v1alpha1.Isolation, _ error) {
	api, err := f.API()
	if err != nil {
		return nil, err
	}
	var list v1alpha1.IsolationList
	err = api.List(ctx, &list)
	for _, isolation := range list.Items {
		if !isolation.CreationTimestamp.Time.Before(since.Truncate(time.Second)) {
			found = append(found, isolation)
		}
	}
	return found, err
}

// checkNoIsolation completes and prints a row with the number of isolations since a time, and fails unless that is zero.
func (f *Fleet) checkNoIsolation(ctx context.Context, since time.Time, row report.Row, out io.Writer) error {
	all, err := f.isolationsSince(ctx, since)
	if err != nil {
		return err
	}
	row.Unit, row.Better, row.Goal = "taken out of service", report.Lower, new(0.0)
	for _, o := range all {
		if o.Status.IsolatedAt != nil || o.Status.Phase == v1alpha1.IsolationIsolating {
			row.Ours++
			err = errors.Join(err, fmt.Errorf("%s %s in %s was isolated: %s", o.Spec.Kind, o.Spec.Name, o.Spec.Cluster, o.Spec.Cause))
		}
	}
	return errors.Join(err, row.Print(out))
}
