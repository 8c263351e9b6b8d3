package gatewayapi

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routereport"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/proof"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
	"tripod.dev/tripod/member-agent/internal/traffic/targets"
)

const epochHeader = "Tripod-Epoch"

// applyEntryRoute returns nil once every gateway pod serves the route for clients on all its listeners.
func (u *update) applyEntryRoute(ctx context.Context, listeners []listener, peers []peer) error {
	r := u.newRoute(entryRole, listeners...)
	current, err := u.readRoute(ctx, entryRole)
	if err != nil {
		return err
	}
	peers, destinationErr := u.chooseDestinations(peers, current)
	u.dropLostPeers()
	r.rules = u.entryRules(peers)
	keysErr := u.applyKeyRoute(ctx, r.rules[0])
	shedErr := u.addShedRule(r)
	if u.gateway.traefik {
		r.addBackendsToken(u.backend.limiters, peers)
	}
	if slices.Contains(targets.View{Service: u.Service, Cluster: u.Cluster.Name}.Candidates(), u.Cluster.Name) {
		r.addHeaderRule(u.backend)
	}
	u.preload(ctx, r, listeners)
	u.addBackendRule(r)
	u.addToken(r, fmt.Sprintf("e%d-g%d-%s", u.Service.Status.Epoch, u.Service.Generation, routereport.PeerDigest(u.Service.Status.Clusters, u.Cluster.Name)))
	if err := u.applyRoute(ctx, r); err != nil {
		return err
	}
	proofErr := u.proveEntry(ctx, r, listeners)
	if u.entryServed = proofErr == nil; u.entryServed && u.state.markLoaded() {
		u.Requeue(0)
	}
	if u.entryServed && u.markLimitersLoaded() {
		u.Requeue(0)
		proofErr = reconcile.Pending("NotServed", "the gateway pods have loaded the limits, and the routes will use them next")
	}
	return reconcile.MostSevere(proofErr, keysErr, shedErr, destinationErr, u.checkConflicts(ctx, r, listeners...))
}

// entryRules renders Status.Targets. The gateway answers a rule without backends with an error.
func (u *update) entryRules(peers []peer) (rules []fields) {
	backends := map[string]fields{u.Cluster.Name: u.backend.ref}
	for _, p := range peers {
		backends[p.cluster] = p.ref
	}
	for i, target := range u.Status.Targets {
		refs := u.weightedRefs(target.Destinations, backends)
		rule := fields{"backendRefs": refs, "filters": setResponseHeader(epochHeader, fmt.Sprint(u.Service.Status.Epoch))}
		if i > 0 {
			rule["matches"] = []any{fields{"headers": []any{headerMatch(u.Service.Spec.HTTP.Rules[i-1])}}}
		}
		rules = append(rules, rule)
	}
	return rules
}

func headerMatch(rule v1alpha1.RoutingRule) fields {
	if rule.Cookie == "" {
		return fields{"name": rule.Header, "value": rule.Value}
	}
	// Some gateways search the header for the expression, and others match all of it.
	return fields{"name": "Cookie", "type": "RegularExpression", "value": `^(.*; *)?` + regexp.QuoteMeta(rule.Cookie+"="+rule.Value) + ` *(;.*)?$`}
}

func withWeight(ref fields, weight int32) fields {
	ref = maps.Clone(ref)
	ref["weight"] = weight
	return ref
}

// probesFor addresses each template to every pod of the listeners.
func (g *gateway) probesFor(ctx context.Context, p *reconcile.Pass, listeners []listener, templates ...proof.Probe) (probes []proof.Probe, problem error) {
	for _, l := range listeners {
		pods, _, err := g.pods(ctx, p, l)
		problem = reconcile.MostSevere(problem, err)
		for _, pod := range pods {
			for _, probe := range templates {
				if probe.Pod, probe.Address = pod.ID, pod.Address; l.Protocol == gatewayv1.HTTPSProtocolType {
					probe.ServerName = probe.Host
				}
				probes = append(probes, probe)
			}
		}
	}
	return probes, problem
}

func (u *update) proveEntry(ctx context.Context, r *route, listeners []listener) error {
	probes, problem := u.gateway.probesFor(ctx, u.Pass, listeners, r.probes...)
	result, err := u.prove(r, probes)
	if u.Status.GatewayPods == 0 || result.Proven < u.Status.ProvenPods { // A cell reports the slower of its two routes.
		u.Status.GatewayPods, u.Status.ProvenPods = result.Pods, result.Proven
	}
	return reconcile.MostSevere(problem, err)
}

func (u *update) prove(r *route, probes []proof.Probe) (proof.Result, error) {
	// An earlier result does not hold after someone has edited or deleted the route, or re-created the Gateway.
	for i := range probes {
		probes[i].Pod += "/" + r.version + "/" + string(u.gateway.object.GetUID())
	}
	result := u.driver.prover.Check(u.Key+"/"+r.role, probes, u.requeue())
	u.Split.Probed = u.Split.Probed || result.Pods > 0
	u.Split.Await(result.Err)
	if result.Err != nil {
		return result, reconcile.Pending("NotServed",
			"%d of %d gateway pods have applied the last change of %s %s/%s so far; %v",
			result.Proven, result.Pods, r.kind.Kind, u.Service.Namespace, r.name, result.Err)
	}
	return result, nil
}

// proveRemoved returns nil once no gateway pod serves any version of the routes for clients.
func (u *update) proveRemoved(ctx context.Context) (err error) {
	if u.gateway, err = readGateway(ctx, u.Pass); err == nil {
		err = u.proveAbsent(ctx, entryRole, u.Service)
	}
	if err == nil && u.Service.Status.Keys != nil {
		err = u.proveAbsent(ctx, keysRole, httproute.OnSharedHost(u.Service))
	}
	if problem, ok := errors.AsType[*reconcile.Problem](err); ok && problem.State == v1alpha1.RouteFailed {
		return nil // Without a Gateway or its pods, nothing serves the route.
	}
	return err
}

func (u *update) proveAbsent(ctx context.Context, role string, service *v1alpha1.GlobalService) error {
	listeners, _ := u.gateway.clientListeners(service)
	r := u.newRoute(role)
	u.addToken(r, "")
	r.probes[0].Token, r.probes[0].Absent = tokenDomain(u.Key, role), true
	return u.proveEntry(ctx, r, listeners)
}
