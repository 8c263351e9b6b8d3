package gatewayapi

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"

	"tripod.dev/tripod/member-agent/internal/traffic/proof"
)

// reservedPath begins the paths of all probes.
const reservedPath = "/.well-known/tripod/"

// The gateway answers requests for these paths and this gRPC method without a backend.
const (
	proofPath    = reservedPath + "route"
	backendsPath = reservedPath + "backends"
	proofService = "tripod.Route"
	proofMethod  = "Prove"

	tokenHeader = "Tripod-Route"
)

func digest(value any) string {
	data, _ := json.Marshal(value) // Manifests hold only strings, numbers, lists and maps.
	return fmt.Sprintf("%.8x", sha256.Sum256(data))
}

// tokenDomain ends the token of every version of one route.
func tokenDomain(key, role string) string { return "." + digest(key) + "." + role + ".invalid" }

// addToken adds a rule that reveals the version and the content of the route, and the probes that look for it.
// It must be the last change to the route.
func (u *update) addToken(r *route, version string) {
	domain := tokenDomain(u.Key, r.role)
	token := version + digest(r.spec()) + domain
	path, method := proofPath, proofMethod
	if r.sharesHost() {
		path, method = path+"/"+digest(u.Key), method+digest(u.Key)
	}
	probe := proof.Probe{Host: r.hostnames[0], Path: path, Header: "Location", Token: token}
	if r.kind == httpRouteKind {
		redirect := fields{"type": "RequestRedirect", "requestRedirect": fields{"hostname": token}}
		r.rules, r.probes = append(r.rules, fields{"matches": exactPath(path), "filters": []any{redirect}}), append(r.probes, probe)
		return
	}
	// A GRPCRoute cannot redirect, so its rule has no backend and sets a header on the error response.
	rule := fields{"matches": []any{fields{"method": fields{"service": proofService, "method": method}}}}
	r.rules = append(r.rules, rule)
	probe.GRPC, probe.Path, probe.Header = true, "/"+proofService+"/"+method, tokenHeader
	if !u.gateway.traefik {
		rule["filters"], r.probes = setResponseHeader(tokenHeader, token), append(r.probes, probe)
		return
	}
	// Traefik has no response filters for GRPCRoutes, so the token becomes a host name of the peer route.
	// The second probe shows that the 503 does not come from another route that matches every host.
	r.hostnames = append(r.hostnames, token)
	r.probes = append(r.probes,
		proof.Probe{GRPC: true, Host: token, Path: probe.Path, Status: http.StatusServiceUnavailable},
		proof.Probe{GRPC: true, Host: "unknown" + domain, Path: probe.Path, Status: http.StatusNotFound})
}

// addBackendsToken proves that a Traefik pod has the TraefikServices, which it loads independently of routes.
// Traefik drops a rule if one of its TraefikServices is unknown, even at weight 0.
func (r *route) addBackendsToken(limiters []limiter, peers []peer) {
	var refs []fields
	for _, l := range limiters {
		refs = append(refs, withWeight(l.ref, 0))
	}
	for _, p := range peers {
		refs = append(refs, withWeight(p.ref, 0))
	}
	if refs = refs[:min(len(refs), maxBackendRefs)]; len(refs) == 0 {
		return
	}
	token := digest(refs)
	r.rules = append(r.rules, fields{"matches": exactPath(backendsPath), "backendRefs": refs, "filters": setResponseHeader(tokenHeader, token)})
	r.probes = append(r.probes, proof.Probe{Host: r.hostnames[0], Path: backendsPath, Header: tokenHeader, Token: token})
}

func exactPath(path string) []any {
	return []any{fields{"path": fields{"type": "Exact", "value": path}}}
}

func setResponseHeader(name, value string) []any {
	return []any{fields{"type": "ResponseHeaderModifier", "responseHeaderModifier": fields{"set": []any{fields{"name": name, "value": value}}}}}
}
