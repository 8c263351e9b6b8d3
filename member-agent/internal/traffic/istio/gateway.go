package istio

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/gatewaypods"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	// annotationPeerIdentities on a Gateway lists, with commas, the SPIFFE IDs of the gateway pods of all clusters.
	annotationPeerIdentities = "tripod.dev/peer-identities"
	// peerPortName marks the server that receives the requests of other clusters.
	peerPortName = "peer"
)

// gateway is the part of an Istio Gateway that one route can use.
type gateway struct {
	// key is the Gateway's NAMESPACE/NAME.
	key     string
	object  *unstructured.Unstructured
	servers []server
	// clients carry the route. probed are the servers at which the agent proves it.
	clients, probed []server
	// peerPort is 0 if the route has no valid peer server here, or needs none.
	peerPort   int32
	identities []string
	// problem is the first thing that a person must fix.
	problem error
}

// server has the fields of a Gateway's server that the driver reads.
type server struct {
	Port struct {
		Name     string `json:"name"`
		Number   int32  `json:"number"`
		Protocol string `json:"protocol"`
	} `json:"port"`
	Hosts []string `json:"hosts"`
	TLS   struct {
		Mode            string   `json:"mode"`
		HTTPSRedirect   bool     `json:"httpsRedirect"`
		CredentialName  string   `json:"credentialName"`
		CredentialNames []string `json:"credentialNames"`
	} `json:"tls"`
}

func (s server) plaintext() bool {
	return slices.Contains([]string{"HTTP", "HTTP2", "GRPC", "GRPC-WEB"}, strings.ToUpper(s.Port.Protocol))
}

func (s server) terminatesTLS(modes ...string) bool {
	return strings.EqualFold(s.Port.Protocol, "HTTPS") && slices.Contains(modes, s.TLS.Mode)
}

// refusesProbes is true if the server redirects all requests or requires a client certificate.
func (s server) refusesProbes() bool {
	return s.plaintext() && s.TLS.HTTPSRedirect || s.terminatesTLS("MUTUAL", "ISTIO_MUTUAL")
}

func readGateway(ctx context.Context, p *reconcile.Pass) (*gateway, error) {
	ref := p.Service.Spec.HTTP.Gateway
	g := &gateway{key: ref.Namespace + "/" + ref.Name, object: reconcile.Empty(kindGateway)}
	if err := p.Get(ctx, ref.Namespace, ref.Name, g.object); err != nil {
		g.problem = reconcile.Failed("GatewayMissing", "Istio Gateway %s does not exist. Create it, or correct the GlobalService's spec.http.gateway", g.key)
		return g, client.IgnoreNotFound(err)
	}
	var stored struct {
		Spec struct {
			Servers []server `json:"servers"`
		} `json:"spec"`
	}
	if err := reconcile.Decode(g.object, &stored); err != nil {
		return nil, err
	}
	g.servers = stored.Spec.Servers
	g.problem = g.selectClientServers(g.servers, p.Service)
	if len(p.Service.RoutedClusters()) > 1 {
		if httproute.HasEndpoint(p.Service, p.Cluster.Name) {
			g.problem = cmp.Or(g.problem, g.selectPeerServer(g.servers, p.Service.Namespace))
		}
		g.problem = cmp.Or(g.problem, g.readIdentities())
	}
	return g, nil
}

// admits reports whether a VirtualService in namespace may bind host to a server. Entries have the form [NAMESPACE/]HOST.
func (g *gateway) admits(s server, namespace, host string) bool {
	return slices.ContainsFunc(s.Hosts, func(entry string) bool {
		if from, pattern, scoped := strings.Cut(entry, "/"); scoped {
			if from == "." {
				from = g.object.GetNamespace()
			}
			if from != "*" && from != namespace {
				return false
			}
			entry = pattern
		}
		suffix, wildcard := strings.CutPrefix(entry, "*")
		return entry == host || wildcard && strings.HasSuffix(host, suffix)
	})
}

func (g *gateway) selectClientServers(all []server, service *v1alpha1.GlobalService) error {
	host, listener := httproute.Host(service), service.Spec.HTTP.Gateway.Listener
	usable := slices.DeleteFunc(slices.Clone(all), func(s server) bool {
		routesHTTP := s.plaintext() || s.terminatesTLS("SIMPLE", "OPTIONAL_MUTUAL", "MUTUAL", "ISTIO_MUTUAL")
		onPeerPort := slices.ContainsFunc(all, func(peer server) bool { return peer.Port.Name == peerPortName && peer.Port.Number == s.Port.Number })
		return !routesHTTP || onPeerPort || !g.admits(s, service.Namespace, host)
	})
	g.clients = slices.DeleteFunc(slices.Clone(usable), func(s server) bool { return listener != "" && s.Port.Name != listener })
	if g.probed = slices.DeleteFunc(slices.Clone(g.clients), server.refusesProbes); len(g.probed) == 0 {
		g.probed = slices.DeleteFunc(slices.Clone(usable), server.refusesProbes)
	}
	switch {
	case len(usable) == 0:
		return reconcile.Failed("ListenerMissing",
			"no HTTP or HTTPS server of Istio Gateway %s accepts the GlobalService's host and namespace. Add %s/%s to a server's hosts",
			g.key, service.Namespace, host)
	case len(g.clients) == 0:
		return reconcile.Failed("ListenerMissing",
			"Istio Gateway %s has no server for host %s with the port name %q. Correct the GlobalService's spec.http.gateway.listener", g.key, host, listener)
	case len(g.probed) == 0:
		return reconcile.Failed("ListenerMissing", "the agent cannot test the route, because every server of Istio Gateway %s for %s redirects or requires "+
			"a client certificate. Add a plain HTTP server on another port for the test. Name the existing server in spec.http.gateway.listener", g.key, host)
	}
	return nil
}

func (g *gateway) selectPeerServer(all []server, namespace string) error {
	i := slices.IndexFunc(all, func(s server) bool { return s.Port.Name == peerPortName })
	if i < 0 {
		return reconcile.Failed("PeerListenerMissing",
			"Istio Gateway %s has no server for requests from other clusters. Add a server with the port name \"peer\", as docs/istio.md describes", g.key)
	}
	switch peer := all[i]; {
	case !peer.terminatesTLS("ISTIO_MUTUAL"):
		return reconcile.Failed("PeerListenerInsecure",
			"the cross-cluster server \"peer\" of Istio Gateway %s does not use Istio's mutual TLS. Set its protocol to HTTPS and its tls.mode to ISTIO_MUTUAL",
			g.key)
	case slices.ContainsFunc(slices.Concat(all[:i], all[i+1:]), func(s server) bool { return s.Port.Number == peer.Port.Number }):
		return reconcile.Failed("PeerListenerInvalid",
			"the cross-cluster server \"peer\" of Istio Gateway %s shares port %d with another server. Give \"peer\" its own port", g.key, peer.Port.Number)
	case !g.admits(peer, namespace, "*"): // Any other host makes Envoy require SNI, which the shared health checks do not send.
		return reconcile.Failed("PeerListenerInvalid",
			"the cross-cluster server \"peer\" of Istio Gateway %s must accept every host of this namespace. Add %s/* to its hosts", g.key, namespace)
	}
	g.peerPort = all[i].Port.Number
	return nil
}

func (g *gateway) readIdentities() error {
	identities := strings.Fields(strings.ReplaceAll(g.object.GetAnnotations()[annotationPeerIdentities], ",", " "))
	if len(identities) == 0 || slices.ContainsFunc(identities, func(id string) bool { return !strings.HasPrefix(id, "spiffe://") }) {
		return reconcile.Failed("PeerIdentityMissing",
			"Istio's proxies do not know which identity to expect from the gateways of other clusters. "+
				"Annotate Gateway %s with %s=spiffe://TRUST_DOMAIN/ns/NAMESPACE/sa/SERVICE_ACCOUNT",
			g.key, annotationPeerIdentities)
	}
	g.identities = identities
	return nil
}

func (g *gateway) clientPorts() (ports []int32) {
	for _, s := range g.clients {
		ports = append(ports, s.Port.Number)
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

func (g *gateway) finder() gatewaypods.Finder {
	return gatewaypods.Finder{Gateway: g.object, ListenerTerm: "server"}
}

// peerAddresses returns the addresses at which other clusters reach the peer server.
func (g *gateway) peerAddresses(ctx context.Context, p *reconcile.Pass) ([]string, error) {
	service, port, err := g.finder().Service(ctx, p, peerPortName, g.peerPort)
	if err != nil {
		return nil, err
	}
	var hosts []string
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		hosts = append(hosts, ingress.IP)
	}
	return gatewaypods.PeerAddresses(g.object, hosts, port.Port)
}
