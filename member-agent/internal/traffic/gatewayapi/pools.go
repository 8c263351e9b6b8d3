package gatewayapi

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
)

const (
	// poolPath is followed by the name of a pool. The gateway passes this request to the pool's pods.
	poolPath = reservedPath + "pool/"
	// preloadRole separates the probes of a pool from those of the routes.
	preloadRole = "preload"
	// maxRules is Gateway API's limit for one route.
	maxRules = 16
)

// weightedRefs gives the canary its share of the local cluster's weight. backends maps clusters to their references.
func (u *update) weightedRefs(destinations []v1alpha1.RouteDestination, backends map[string]fields) []fields {
	shares := u.backend.split.Shares(destinations, u.Cluster.Name)
	if len(shares) > maxBackendRefs { // The canary displaces the other cluster with the lowest weight.
		remote := slices.DeleteFunc(slices.Clone(shares), func(s split.Share) bool { return s.Cluster == u.Cluster.Name })
		lowest := slices.MinFunc(remote, func(a, b split.Share) int { return cmp.Compare(a.Weight, b.Weight) })
		shares = slices.DeleteFunc(shares, func(s split.Share) bool { return s == lowest })
	}
	refs := []fields{}
	for _, share := range shares {
		if share.Canary {
			refs = append(refs, withWeight(u.backend.canaryRef, share.Weight))
		} else if ref := backends[share.Cluster]; ref != nil {
			refs = append(refs, withWeight(ref, share.Weight))
		}
	}
	return refs
}

// addHeaderRule sends the requests with the canary's header to the canary, before all other rules.
func (r *route) addHeaderRule(b localBackend) {
	if header := b.split.Header; header.Name != "" {
		rule := maps.Clone(r.rules[0])
		rule["matches"], rule["backendRefs"] = []any{fields{"headers": []any{fields{"name": header.Name, "value": header.Value}}}}, []fields{b.canaryRef}
		r.rules = slices.Insert(r.rules, 0, rule)
	}
}

// preload adds a rule for a pool that has no traffic yet, and probes it. Traefik answers 500 for a Service whose
// EndpointSlices it lacks. The pool also counts as loaded after loadTimeout, because the application may fail the probe.
func (u *update) preload(ctx context.Context, r *route, listeners []listener) {
	key, pool := u.Key+"/"+preloadRole, u.backend.split.Preload
	empty := !u.backend.ready && !split.IsCanary(pool)
	if pool == "" || empty {
		u.Split.Preloaded = pool != ""
		u.driver.prover.Forget(key)
		return
	}
	var probes []proof.Probe
	if r.hasRoomForProbe() {
		r.rules = append(r.rules, fields{
			"matches": exactPath(poolPath + pool), "backendRefs": []fields{u.backend.poolRefs[pool]}, "filters": setResponseHeader(tokenHeader, pool),
		})
		probe := proof.Probe{Host: r.hostnames[0], Path: poolPath + pool, Header: tokenHeader, Token: pool, StatusBelow: http.StatusInternalServerError}
		probes, _ = u.gateway.probesFor(ctx, u.Pass, listeners, probe) // The proof of the route reports missing pods.
	}
	result := u.driver.prover.Check(key, probes, u.requeue())
	u.Split.Preloaded = result.Pods > 0 && result.Err == nil || u.state.preloading.Elapsed(u.Pass, pool, loadTimeout)
}
