package istio

import (
	"cmp"
	"context"
	"maps"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/cells"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/keymatch"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

func keysName(service string) string { return reconcile.ObjectName(service, "keys") }

// applyKeyRoute writes the VirtualService of a cell's requests for the shared host, and returns what proves it. It deletes
// that VirtualService if the route has no keys, or the Gateway has no server for the host.
func applyKeyRoute(ctx context.Context, p *reconcile.Pass, r route) ([]appliedRoute, error) {
	keys, shared := p.Service.Status.Keys, *r.gateway
	if keys == nil {
		return nil, p.Prune(ctx, reconcile.Empty(kindVirtualService))
	}
	problem := shared.selectClientServers(shared.servers, httproute.OnSharedHost(p.Service))
	if len(shared.clients) == 0 {
		return nil, cmp.Or(p.Prune(ctx, reconcile.Empty(kindVirtualService)), problem)
	}
	r.gateway = &shared
	match, path := keymatch.Compile(keys), proofPath+"/"+keys.Cell
	object, token := r.keysVirtualService(match, path)
	if err := p.Apply(ctx, object); err != nil {
		return nil, err
	}
	p.Status.Targets = append(p.Status.Targets, keymatch.Target(keys, r.view.Default()))
	p.Status.Message = cmp.Or(p.Status.Message, match.Warning)
	return []appliedRoute{{object: object, servers: shared.probed, host: keys.Host, path: path, token: token}}, problem
}

// keysVirtualService applies only to the gateway, because sidecars do not merge the VirtualServices of a host. A gateway
// merges them in no defined order, except that it puts catch-all routes last. So no request may match two cells.
func (r route) keysVirtualService(match keymatch.Match, path string) (object *unstructured.Unstructured, token string) {
	g, header := r.view.Service, strings.ToLower(cells.HeaderCell)
	byCell := fields{"headers": fields{header: fields{"exact": g.Status.Keys.Cell}}}
	conditions := []fields{byCell}
	for _, pattern := range match.Patterns {
		condition := fields{"uri": fields{"regex": pattern}}
		if match.Header != "" {
			condition = fields{"headers": fields{strings.ToLower(match.Header): fields{"regex": pattern}}}
		}
		condition["withoutHeaders"] = fields{header: fields{"regex": ".+"}}
		conditions = append(conditions, condition)
	}
	clients := r.httpRoute("keys", onPorts(conditions, r.gateway.clientPorts()...), r.view.Default())
	clients["headers"].(fields)["request"] = fields{"set": fields{header: g.Status.Keys.Cell}}
	routes := []fields{clients}
	if r.gateway.peerPort != 0 {
		peer := r.peerRoute()
		peer["match"] = onPorts([]fields{byCell}, r.gateway.peerPort)
		routes = append(routes, peer)
	}
	routes, token = r.withProof(routes, path)
	spec := fields{"hosts": []string{g.Status.Keys.Host}, "gateways": []string{r.gateway.key}, "http": routes}
	return newObject(kindVirtualService, keysName(g.Name), spec), token
}

func onPorts(conditions []fields, ports ...int32) (matches []fields) {
	for _, port := range ports {
		for _, condition := range conditions {
			match := maps.Clone(condition)
			match["port"] = port
			matches = append(matches, match)
		}
	}
	return matches
}
