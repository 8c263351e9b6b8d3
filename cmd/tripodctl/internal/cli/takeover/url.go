package takeover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// webSuffix ends the name of the GlobalService that a takeover creates for the host of --url.
const webSuffix = "-web"

// firstProbeTimeout is longer than the three attempts after which the hub reports a probe as failed.
const firstProbeTimeout = 10 * time.Second

// applicationURL makes the host of --url follow the primary, and makes runs measure the application at that URL.
type applicationURL struct {
	clientScope
	probe v1alpha1.ApplicationProbe
	// generated is the GlobalService for the host. It is nil if the user has created one.
	generated *v1alpha1.GlobalService
}

// parseURL returns the host of a URL, and a probe that lacks only its service.
func parseURL(text string) (host string, _ v1alpha1.ApplicationProbe, _ error) {
	u, err := url.Parse(text)
	if err != nil {
		return "", v1alpha1.ApplicationProbe{}, errors.Unwrap(err) // The wrapper repeats the URL, which may contain a password.
	}
	host = strings.ToLower(strings.TrimSuffix(u.Hostname(), "."))
	defaultPort := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	port, portErr := strconv.ParseUint(cmp.Or(u.Port(), defaultPort), 10, 16)
	switch {
	case defaultPort == "":
		err = errors.New("it must begin with http:// or https://")
	case u.User != nil:
		err = errors.New("the probe sends no credentials")
	case net.ParseIP(host) != nil || len(validation.IsDNS1123Subdomain(host)) > 0:
		err = errors.New("its host must be a DNS name, which can follow the application to another cluster")
	case strings.ContainsFunc(u.RawQuery, func(r rune) bool { return r < '!' || r > '~' }):
		err = errors.New("its query must be percent-encoded")
	case portErr != nil || port == 0:
		err = errors.New("its port must be between 1 and 65535")
	}
	return host, v1alpha1.ApplicationProbe{Protocol: v1alpha1.ProbeProtocol(strings.ToUpper(u.Scheme)), Port: int32(port),
		Path: u.RequestURI(), Verifies: v1alpha1.VerifiesApplication}, err
}

func (a *applicationURL) plan(ctx context.Context) error {
	if a.URL == "" {
		return nil
	}
	host, probe, err := parseURL(a.URL)
	if err != nil {
		a.miss("--url is invalid: %v", err)
		return nil
	}
	var routes v1alpha1.GlobalServiceList
	if err := a.hub.List(ctx, &routes, client.InNamespace(a.Set.Namespace)); err != nil {
		return fmt.Errorf("cannot list the GlobalServices for --url: %w", err)
	}
	probe.Service = a.Set.Name + webSuffix
	hasHost := slices.IndexFunc(routes.Items, func(g v1alpha1.GlobalService) bool { return strings.EqualFold(g.Spec.Host, host) })
	switch {
	case strings.EqualFold(host, a.Host), hasHost >= 0 && routes.Items[hasHost].Name == a.Set.Name:
		a.miss("--url has the database's own DNS name %s. Give the application another name", host)
	case hasHost >= 0 && !CreatedByProtect(&routes.Items[hasHost]):
		probe.Service = routes.Items[hasHost].Name
		a.probe = probe
	case slices.ContainsFunc(routes.Items, func(g v1alpha1.GlobalService) bool { return g.Name == probe.Service && !CreatedByProtect(&g) }):
		a.miss("GlobalService %s already exists for another host. Use that host in --url, or create a GlobalService for %s", probe.Service, host)
	case a.hasLoadBalancers(ctx):
		a.miss("--url needs the application's addresses, which the replicas' load balancers do not provide. First create a GlobalService for %s", host)
	default:
		a.probe, a.generated = probe, Request{Set: client.ObjectKey{Namespace: a.Set.Namespace, Name: probe.Service}, Host: host}.globalService(a.members)
		for i := range a.generated.Spec.Endpoints {
			a.generated.Spec.Endpoints[i].Port, a.generated.Spec.Endpoints[i].Weight = probe.Port, 1
		}
	}
	return nil
}

// nodePort is the port on which the application must serve in every cluster, or 0 if the user routes its requests.
func (a *applicationURL) nodePort() int32 {
	if a.generated == nil {
		return 0
	}
	return a.probe.Port
}

// addTo keeps the settings of an existing probe that a URL cannot express.
func (a *applicationURL) addTo(app *v1alpha1.ApplicationSpec) {
	app.Services = appendMissing(app.Services, a.probe.Service)
	probe := a.probe
	if old := app.Probe; old != nil {
		probe.RecoveryTimeoutSeconds = old.RecoveryTimeoutSeconds
		if probe.Protocol == old.Protocol {
			probe.CABundle = old.CABundle
		}
	}
	app.Probe = &probe
}

// apply restores the Application if the URL does not work, because every run would then end as not serving.
func (a *applicationURL) apply(ctx context.Context, s *procedure.Steps) error {
	var before *v1alpha1.ApplicationSpec
	if err := a.editApplication(ctx, func(app *v1alpha1.ApplicationSpec) { before = app.DeepCopy(); a.addTo(app) }); err != nil {
		return err
	}
	undoRoute, err := a.writeRoute(ctx)
	if err == nil {
		err = a.awaitProbe(ctx, s)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	return errors.Join(err, undoRoute(), a.editApplication(ctx, func(app *v1alpha1.ApplicationSpec) { app.Services, app.Probe = before.Services, before.Probe }))
}

// writeRoute also updates the GlobalService of an earlier protection, whose removal has left it one endpoint.
func (a *applicationURL) writeRoute(ctx context.Context) (undo func() error, _ error) {
	if a.generated == nil {
		return func() error { return nil }, nil
	}
	g, old := a.generated.DeepCopy(), &v1alpha1.GlobalService{}
	set := func(to *v1alpha1.GlobalService) error {
		return procedure.Edit(ctx, a.hub, g, func() error { g.Spec.Host, g.Spec.Endpoints = to.Spec.Host, to.Spec.Endpoints; return nil })
	}
	if a.hub.Get(ctx, client.ObjectKeyFromObject(g), old) == nil {
		return func() error { return set(old) }, set(a.generated)
	}
	if err := a.hub.Create(ctx, g); err != nil {
		return func() error { return nil }, err
	}
	return func() error { return a.hub.Delete(ctx, g) }, nil
}

// awaitProbe only warns if the hub may not probe the addresses, because the DNS name works without the probe.
func (a *applicationURL) awaitProbe(ctx context.Context, s *procedure.Steps) error {
	var routedAt time.Time
	return awaitConfirmation(ctx, func(ctx context.Context) error {
		var app v1alpha1.Application
		var route v1alpha1.GlobalService
		if err := errors.Join(a.hub.Get(ctx, a.Set, &app), a.hub.Get(ctx, client.ObjectKey{Namespace: a.Set.Namespace, Name: a.probe.Service}, &route)); err != nil {
			return err
		}
		if ready := currentCondition(&route, route.Status.Conditions, v1alpha1.ConditionReady); ready.Status != metav1.ConditionTrue {
			return fmt.Errorf("GlobalService %s is not ready: %s", route.Name, ready.Message)
		}
		routedAt = cmp.Or(routedAt, time.Now())
		switch reachable := currentCondition(&app, app.Status.Conditions, v1alpha1.ConditionReachable); {
		case reachable.Status == metav1.ConditionUnknown && time.Since(routedAt) > firstProbeTimeout:
			s.Note("WARNING: Reports do not measure the application yet: %s. See docs/health.md#probe.", reachable.Message)
		case reachable.Status != metav1.ConditionTrue:
			return errors.New(reachable.Message)
		}
		return nil
	})
}

// currentCondition returns a condition without a status if the hub has not assessed the object's current spec.
func currentCondition(o client.Object, conditions []metav1.Condition, name string) metav1.Condition {
	if c := meta.FindStatusCondition(conditions, name); c != nil && c.ObservedGeneration == o.GetGeneration() {
		return *c
	}
	return metav1.Condition{Message: "the hub has not reported the condition " + name + " yet"}
}
