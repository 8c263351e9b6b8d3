package istio

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// breakerErrors is the number of consecutive errors after which the circuit breaker of one pod opens.
const breakerErrors = 5

// limitsOf returns each gateway pod's share of the limits of a local Service, or nil if there are no limits.
func limitsOf(ctx context.Context, p *reconcile.Pass, g *gateway, service *corev1.Service) (*v1alpha1.AppliedLimits, error) {
	if p.Service.Spec.HTTP.Limits == nil {
		return nil, nil
	}
	gatewayPods := 0
	for _, s := range g.servers {
		pods, _, _ := g.finder().Pods(ctx, p, s.Port.Name, s.Port.Number) // The proof reports an error.
		gatewayPods = max(gatewayPods, len(pods))
	}
	pods, err := p.ReadyPods(ctx, service, service.Spec.Ports[0].Name)
	return httproute.ShareOfLimits(p.Service.Spec.HTTP.Limits, pods, gatewayPods), err
}

// backendPolicy is the traffic policy of a local Service. Despite its name, http2MaxRequests also limits HTTP/1.1.
func backendPolicy(limits *v1alpha1.AppliedLimits, breaker *v1alpha1.CircuitBreaker) fields {
	policy := trafficPolicy()
	if limits != nil {
		policy["connectionPool"].(fields)["http"] = fields{"http2MaxRequests": min(limits.ConcurrentRequests, 1<<30)}
	}
	if breaker != nil {
		maps.Copy(policy["outlierDetection"].(fields), fields{
			"consecutiveGatewayErrors": 0, "consecutive5xxErrors": breakerErrors, "baseEjectionTime": fmt.Sprint(breaker.OpenSeconds, "s"), "minHealthPercent": 0,
		})
	}
	return policy
}

// peersPolicy ejects the peer of a protected backend only for connection errors, because Envoy refuses requests with 503.
func peersPolicy(g *v1alpha1.GlobalService) fields {
	policy := trafficPolicy()
	if g.Spec.HTTP.ProtectsBackend() {
		maps.Copy(policy["outlierDetection"].(fields), fields{
			"consecutiveGatewayErrors": 0, "splitExternalLocalOriginErrors": true, "consecutiveLocalOriginFailures": 3,
		})
	}
	return policy
}

// shedRoutes match whole path segments, which Istio's prefix alone does not.
func (r route) shedRoutes() []fields {
	var matches []fields
	for _, path := range r.shed {
		for _, uri := range []fields{{"exact": path}, {"prefix": path + "/"}} {
			for _, match := range r.clientMatches(nil) {
				match["uri"] = uri
				matches = append(matches, match)
			}
		}
	}
	if len(matches) == 0 {
		return nil
	}
	return []fields{{"name": "shed", "match": matches, "directResponse": fields{"status": http.StatusServiceUnavailable},
		"headers": responseHeader(strings.ToLower(httproute.RefusedHeader), httproute.RefusedShed)}}
}
