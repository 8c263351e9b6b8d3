package gatewayapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// A limiter is a TraefikService that passes requests through Middlewares to one local Service. Traefik builds it once for
// all routes, whereas it would give each rule and listener its own counters for a filter. Decision 0079 has the reasons.
type limiter struct {
	uid types.UID
	ref fields
}

// allClients makes Traefik count all requests together. No request has this many entries in X-Forwarded-For, so the key is
// always empty. The other criteria are values that a client chooses.
var allClients = fields{"ipStrategy": fields{"depth": 1 << 30}}

func limiterName(g *v1alpha1.GlobalService, service string) string {
	return backendName(g, "limiter", service)
}

// applyLimiters points the references of b at limiters. A reference keeps its Service until the gateway pods have the
// limiter, because Traefik drops a rule with an unknown TraefikService.
func (u *update) applyLimiters(ctx context.Context, backend httproute.Backend, b *localBackend) error {
	if !u.Service.Spec.HTTP.ProtectsBackend() {
		return nil
	}
	if err := u.checkLimitsSupported(ctx, backend); err != nil {
		return err
	}
	stored, err := u.readRoute(ctx, peerRole)
	if err != nil {
		return err
	}
	entry, err := u.readRoute(ctx, entryRole)
	if stored.backends = append(stored.backends, entry.backends...); err != nil {
		return err
	}
	for _, pool := range append([]string{""}, b.split.Pools()...) {
		ref := b.poolRefs[pool]
		if pool == "" && b.copy != nil {
			ref = b.copy.ref
		}
		if ref == nil {
			continue
		}
		name := ref["name"].(string)
		l, limits, err := u.applyLimiter(ctx, backend.Port, name)
		if err != nil {
			return err
		}
		if b.limiters = append(b.limiters, l); pool == b.split.Main {
			u.Status.Limits = limits
		}
		if pool != "" && pool == b.split.Preload || slices.Contains(u.state.loadedLimiters, l.uid) || stored.sendsTo(limiterName(u.Service, name)) {
			b.replaceRef(pool, name, l.ref)
		}
	}
	return nil
}

func (b *localBackend) replaceRef(pool, service string, with fields) {
	if pool != "" {
		b.poolRefs[pool] = with
	}
	for _, ref := range []*fields{&b.ref, &b.canaryRef} {
		if (*ref)["name"] == service {
			*ref = with
		}
	}
}

func (u *update) checkLimitsSupported(ctx context.Context, backend httproute.Backend) error {
	const consequence = "the backend has no limits or circuit breaker, because %s. Remove spec.http.limits and spec.http.circuitBreaker"
	if !u.gateway.traefik {
		return reconcile.Failed("LimitsUnsupported", consequence, "Gateway API has no such fields, and Gateway "+u.gateway.String()+" is not a Traefik")
	}
	policy, err := u.tlsPolicyOf(ctx, backend)
	if policy != nil {
		return reconcile.Failed("LimitsUnsupported", consequence, "Traefik would then ignore BackendTLSPolicy "+policy.GetName())
	}
	return err
}

func (u *update) applyLimiter(ctx context.Context, port corev1.ServicePort, name string) (limiter, *v1alpha1.AppliedLimits, error) {
	service := &corev1.Service{}
	service.Namespace, service.Name = u.Service.Namespace, name
	pods, err := u.ReadyPods(ctx, service, port.Name)
	if err != nil {
		return limiter{}, nil, err
	}
	limits := httproute.ShareOfLimits(u.Service.Spec.HTTP.Limits, pods, u.gatewayPods(ctx))
	var names []fields
	// All three objects always exist. Traefik could otherwise see a reference before the object, and fail every request.
	for i, spec := range middlewares(ptr.Deref(limits, v1alpha1.AppliedLimits{}), u.Service.Spec.HTTP.CircuitBreaker) {
		object := reconcile.NewObject(middlewareKind, backendName(u.Service, middlewareRoles[i], name), spec)
		if err := u.Apply(ctx, object); err != nil {
			return limiter{}, nil, explainMissingCRD(middlewareKind, err)
		}
		names = append(names, fields{"name": object.GetName()})
	}
	server := fields{"name": name, "port": port.Port, "scheme": schemeOf(port), "middlewares": names, "nativeLB": false}
	object := reconcile.NewObject(traefikServiceKind, limiterName(u.Service, name), fields{"weighted": fields{"services": []any{server}}})
	object.SetAnnotations(map[string]string{annotationLimiterOf: name})
	if err := u.Apply(ctx, object); err != nil {
		return limiter{}, nil, explainMissingCRD(traefikServiceKind, err)
	}
	return limiter{object.GetUID(), traefikServiceRef(object.GetName())}, limits, nil
}

// annotationLimiterOf on a TraefikService names the Service whose requests it limits.
const annotationLimiterOf = "tripod.dev/limiter-of"

// middlewareRoles are in the order in which a request passes them, so the breaker sees no refusals.
var middlewareRoles = [3]string{"rate", "concurrency", "breaker"}

func middlewares(limits v1alpha1.AppliedLimits, breaker *v1alpha1.CircuitBreaker) [3]fields {
	unused := fields{"chain": fields{}}
	specs := [3]fields{unused, unused, unused}
	if rate := limits.RequestsPerSecond; rate > 0 {
		specs[0] = fields{"rateLimit": fields{"average": rate, "burst": rate, "sourceCriterion": allClients}}
	}
	if limits.ConcurrentRequests > 0 {
		specs[1] = fields{"inFlightReq": fields{"amount": limits.ConcurrentRequests, "sourceCriterion": allClients}}
	}
	if breaker != nil {
		duration := fmt.Sprint(breaker.OpenSeconds, "s")
		specs[2] = fields{"circuitBreaker": fields{
			"expression":       fmt.Sprintf("ResponseCodeRatio(500, 600, 0, 600) > %.2f", float64(breaker.ErrorPercent)/100),
			"fallbackDuration": duration, "recoveryDuration": duration, "responseCode": http.StatusTooManyRequests,
		}}
	}
	return specs
}

// schemeOf follows Traefik's Gateway provider. Its CRD provider would ignore appProtocol.
func schemeOf(port corev1.ServicePort) string {
	switch protocol := ptr.Deref(port.AppProtocol, ""); {
	case protocol == appProtocolH2C:
		return "h2c"
	case protocol == "https", protocol == "kubernetes.io/wss", protocol == "" && (port.Port == 443 || strings.HasPrefix(port.Name, "https")):
		return "https"
	}
	return "http"
}

// gatewayPods ignores errors, which the proof of the route reports.
func (u *update) gatewayPods(ctx context.Context) (count int) {
	for _, l := range u.gateway.Spec.Listeners {
		pods, _, _ := u.gateway.pods(ctx, u.Pass, l)
		count = max(count, len(pods))
	}
	return count
}

// markLimitersLoaded records that every gateway pod has the limiters of this pass, and reports whether that is new.
func (u *update) markLimitersLoaded() bool {
	previous := u.state.loadedLimiters
	u.state.loadedLimiters = nil
	for _, l := range u.backend.limiters {
		u.state.loadedLimiters = append(u.state.loadedLimiters, l.uid)
	}
	return slices.ContainsFunc(u.state.loadedLimiters, func(uid types.UID) bool { return !slices.Contains(previous, uid) })
}

// pruneMiddlewares watches that kind only if the route has a limiter, so that other routes need no permission for it.
func pruneMiddlewares(ctx context.Context, p *reconcile.Pass) error {
	services, _ := reconcile.List(ctx, p, reconcile.Empty(traefikServiceKind), p.Service.Namespace, reconcile.OfRoute(p.Service.Name))
	if !slices.ContainsFunc(services, func(s *unstructured.Unstructured) bool { return s.GetAnnotations()[annotationLimiterOf] != "" }) {
		return nil // Pruning the TraefikServices reports an error of the list.
	}
	return p.Prune(ctx, reconcile.Empty(middlewareKind))
}

// addShedRule adds a rule without backends, which a gateway answers with an error. A longer path outranks the other rules.
func (u *update) addShedRule(r *route) error {
	paths := httproute.ShedIn(u.Service, u.Cluster.Name, u.HubCurrent, u.healthOf)
	if r.kind != httpRouteKind && len(u.Service.Spec.HTTP.ShedWhenCenterLost) > 0 {
		return reconcile.Failed("LimitsUnsupported", "only Traefik can shed gRPC calls. Remove spec.http.shedWhenCenterLost")
	}
	var matches []fields
	for _, path := range paths {
		matches = append(matches, fields{"path": fields{"type": "PathPrefix", "value": path}})
	}
	if len(matches) > 0 {
		r.rules = append(r.rules, fields{"matches": matches, "filters": setResponseHeader(httproute.RefusedHeader, httproute.RefusedShed)})
		u.Status.Targets = append(u.Status.Targets, paths.Targets()...)
	}
	return nil
}

func (u *update) healthOf(cluster string) (results []peerhealth.Health) {
	for _, address := range u.PeerAddresses(cluster) {
		results = append(results, u.driver.health.Get(peerTarget{address: address, secret: u.peerSecret()}))
	}
	return results
}
