package takeover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/failover/driver/postgresql/parameters"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// confirmationTimeout is how long the clusters may take to confirm the Services or the copies of the workloads.
const confirmationTimeout = time.Minute

// clientScope is the input for planning how the database's clients follow the primary. The resulting steps run
// after the last point of rollback, so a rollback never has to restore a Service or a workload.
type clientScope struct {
	Request
	*findings
	hub      client.Client
	clusters map[string]client.Client
	set      *appsv1.StatefulSet
	members  []v1alpha1.DatasetMember
}

// planClients finds the database's Services and the workloads that use them.
func (t *plan) planClients(ctx context.Context, members []v1alpha1.DatasetMember) error {
	scope := clientScope{*t.Request, &t.findings, t.hub, t.clusters, t.guarded, members}
	t.services, t.workloads = serviceConversion{clientScope: scope}, standbyWorkloads{clientScope: scope}
	t.services.detached = scope.hasDetachedRoute(ctx)
	if t.replicas == nil {
		t.services.restrictions = scope.planStandbyNamespaces(ctx)
	}
	rules := t.mysqlRules
	if len(members) > 0 && !t.layout.isMySQL() {
		rules.restricted = restrictedHBARules(members[0].Parameters[parameters.Rules])
	}
	t.services.plan(ctx, t.hubOutdated, rules)
	if t.replicas == nil { // Otherwise the hub has the manifests, so the replicas are exposed already.
		t.keepSource = t.services.checkReplicaAccess(ctx, rules)
	} else if len(t.AllowFrom) > 0 {
		t.note("The hub already has Service %s, so --allow-from changes nothing now. To change who can connect, see docs/replica-access.md.", t.service())
	}
	t.url = applicationURL{clientScope: scope}
	if err := t.url.plan(ctx); err != nil {
		return err
	}
	t.workloads.nodePort = t.url.nodePort()
	return t.workloads.plan(ctx, t.services.names(), t.primary)
}

// addClientSteps turns a failure into a warning, unless a flag asks for the step: the database is protected either way.
func (t *execution) addClientSteps(s *procedure.Steps) {
	var failure error
	optional := func(required bool, consequence string, do func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error {
			var err error
			if failure == nil {
				err = do(ctx)
			} else {
				err = fmt.Errorf("the database's Services could not be set up to route to the primary: %w", failure)
			}
			if err == nil || required || errors.Is(ctx.Err(), context.Canceled) {
				return err
			}
			s.Note("WARNING: The database is protected, but %s. Fix the following problem, and run this command again:\n  %v", consequence, err)
			return nil
		}
	}
	if t.services.detached {
		s.Add(t.services.attachRoute, "make the existing GlobalService %s follow the primary again", t.Set)
	}
	if len(t.services.entries) > 0 {
		route := func(ctx context.Context) error { failure = t.services.apply(ctx); return failure }
		s.Add(optional(t.RequireServices, "its clients may be unable to write after a failover", route),
			"route these Services to the database from every cluster, and wait until the agents confirm the route:%s", t.services.describe())
	}
	if len(t.workloads.objects) > 0 {
		s.Add(optional(t.workloads.required(), "the workloads that use it would not be started in another cluster after a failover", t.workloads.apply),
			"create stopped copies of %s in %s. A later failover or switchover starts these workloads in the new primary's cluster and stops them elsewhere",
			t.workloads.describe(), strings.Join(t.To, " and "))
	}
	if t.services.proxy != nil {
		s.Add(optional(t.proxyRequired(), "its clients' open connections can hang after a failover", t.services.awaitProxy),
			"wait until the Services use the proxy %s, which closes the connections to a former primary", t.services.describeProxy())
	}
	if t.URL != "" {
		s.Add(func(ctx context.Context) error { return t.url.apply(ctx, s) },
			"make GlobalService %s follow the primary, and wait until the hub's probe of %s passes. Runs and reports then measure the application",
			t.url.probe.Service, t.URL)
	}
}

// withClients adds to the manifests what the client steps would change in the hub, so that Git holds the final state.
func (t *plan) withClients(objects []client.Object) []client.Object {
	routed := len(t.services.entries) > 0
	if routed && t.Host == "" {
		objects = slices.Insert(objects, len(objects)-1, client.Object(t.globalService(t.services.members)))
	}
	if t.url.generated != nil {
		objects = slices.Insert(objects, len(objects)-1, client.Object(t.url.generated))
	}
	for _, o := range objects {
		if g, ok := o.(*v1alpha1.GlobalService); ok && routed && g.Name == t.Set.Name {
			t.services.addEntries(g)
		}
		if app, ok := o.(*v1alpha1.Application); ok {
			if routed {
				app.Spec.Services = []string{t.Set.Name}
			}
			if len(t.workloads.objects) > 0 {
				t.workloads.addTo(&app.Spec)
			}
			if t.URL != "" {
				t.url.addTo(&app.Spec)
			}
		}
	}
	return objects
}

// lacksServiceDriver is true if the hub's schema shows that it predates the traffic driver Service.
func lacksServiceDriver(ctx context.Context, hub *rest.Config) bool {
	api, err := discovery.NewDiscoveryClientForConfig(hub)
	if err != nil {
		return false
	}
	schema, err := api.RESTClient().Get().AbsPath("/openapi/v3/apis", v1alpha1.GroupVersion.String()).SetHeader("Accept", "application/json").DoRaw(ctx)
	return err == nil && bytes.Contains(schema, []byte(`"ttlSeconds"`)) && !bytes.Contains(schema, []byte(`"clusterServices"`))
}

// awaitConfirmation polls until check succeeds. It leaves half of the step's time for undoing the change.
func awaitConfirmation(ctx context.Context, check func(context.Context) error) error {
	timeout := confirmationTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var last error
	if procedure.Await(ctx, "the clusters confirm the change", func() (bool, error) {
		err := check(ctx)
		if last == nil || ctx.Err() == nil {
			last = err
		}
		return true, err
	}) != nil {
		return fmt.Errorf("%w (timed out after %v)", last, timeout.Round(time.Second))
	}
	return nil
}

func (c clientScope) editApplication(ctx context.Context, change func(*v1alpha1.ApplicationSpec)) error {
	app := &v1alpha1.Application{ObjectMeta: c.named(c.Set.Name)}
	return procedure.Edit(ctx, c.hub, app, func() error { change(&app.Spec); return nil })
}

// label sets a label to the database's name.
func (c clientScope) label(ctx context.Context, cluster string, o client.Object, key string) error {
	err := procedure.Edit(ctx, c.clusters[cluster], o, func() error {
		o.SetLabels(labels.Merge(o.GetLabels(), labels.Set{key: c.Set.Name}))
		return nil
	})
	if err != nil {
		return fmt.Errorf("cannot label %s in cluster %s: %w", o.GetName(), cluster, err)
	}
	return nil
}

// gitOpsTool names the tool that continuously reverts changes to an object, or is empty.
func gitOpsTool(o client.Object) string {
	var evidence []string
	for key := range labels.Merge(o.GetLabels(), o.GetAnnotations()) {
		evidence = append(evidence, key)
	}
	for _, entry := range o.GetManagedFields() {
		evidence = append(evidence, entry.Manager)
	}
	for _, text := range evidence {
		switch text {
		case "argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance", "argocd-controller", "argocd-application-controller":
			return "Argo CD"
		case "kustomize.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/name":
			return "Flux"
		}
	}
	return ""
}

func selects(selector, podLabels map[string]string) bool {
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(podLabels))
}
