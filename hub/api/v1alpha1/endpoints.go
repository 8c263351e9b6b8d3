package v1alpha1

import (
	"net"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Conditions of a GlobalService, in addition to Ready.
const (
	// ConditionSwitched is True while every traffic driver has applied the route.
	ConditionSwitched = "Switched"
	// ConditionAnswering is False while an endpoint does not respond to the hub's probes. It is absent if the hub has
	// no choice between endpoints, or probes none.
	ConditionAnswering = "Answering"
)

// EndpointState says whether an endpoint receives new clients.
// +kubebuilder:validation:Enum=Serving;Drained
type EndpointState string

// States of an endpoint.
const (
	EndpointServing EndpointState = "Serving"
	EndpointDrained EndpointState = "Drained"
)

// ServiceProbe is how the hub checks that an endpoint responds.
// +kubebuilder:validation:Enum=TCP;None
type ServiceProbe string

// Probes of a service.
const (
	ProbeTCP  ServiceProbe = "TCP"
	ProbeNone ServiceProbe = "None"
)

// Target is ADDRESS:PORT, as status.silent lists an endpoint.
func (e ServiceEndpoint) Target() string {
	return net.JoinHostPort(e.Address, strconv.Itoa(int(e.Port)))
}

// EndpointsIn are the service's endpoints in some clusters.
func (g *GlobalService) EndpointsIn(clusters []string) []ServiceEndpoint {
	var found []ServiceEndpoint
	for _, e := range g.Spec.Endpoints {
		if slices.Contains(clusters, e.Cluster) {
			found = append(found, e)
		}
	}
	return found
}

// Preferred returns the best of the given endpoints, and at least one unless none is given. Responding endpoints rank
// above unresponsive ones, and then serving endpoints rank above drained ones.
func (g *GlobalService) Preferred(among []ServiceEndpoint) []ServiceEndpoint {
	var best []ServiceEndpoint
	var least int
	for _, e := range among {
		flaws := 0
		if e.State == EndpointDrained {
			flaws++
		}
		if len(g.Status.Silent) > 0 && slices.Contains(g.Status.Silent, e.Target()) {
			flaws += 2
		}
		switch {
		case len(best) == 0 || flaws < least:
			best, least = append(best[:0], e), flaws
		case flaws == least:
			best = append(best, e)
		}
	}
	return best
}

// CutOffSince returns since when clients can reach none of the given endpoints. It is nil if they reach one, or none is given.
func (g *GlobalService) CutOffSince(endpoints ...ServiceEndpoint) (since *metav1.Time) {
	for _, e := range endpoints {
		i := slices.IndexFunc(g.Status.CutOff, func(c CutOffEndpoint) bool { return c.Endpoint == e.Target() })
		if i < 0 {
			return nil
		}
		if at := &g.Status.CutOff[i].Since; since == nil || since.Before(at) {
			since = at
		}
	}
	return since
}
