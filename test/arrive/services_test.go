package arrive

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	databaseBackend = `---
{apiVersion: v1, kind: Pod, metadata: {name: db-0, labels: {app: db}}, spec: {nodeName: node, containers: [{name: db, image: db}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: exposed}, spec: {type: NodePort, selector: {app: db}, ports: [{port: 5432, nodePort: 30055}]}}
`
	existingServices = `---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{name: sql, port: 5432}, {name: metrics, port: 9187}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: db-hl}, spec: {clusterIP: None, selector: {app: db}, ports: [{port: 5432}]}}
`
	// Without Datasets, the first endpoint's cluster is the active one.
	followingServices = `
apiVersion: tripod.dev/v1alpha1
kind: GlobalService
metadata: {name: db}
spec:
  host: db.follow.test
  drivers: [service]
  clusterServices: [{name: db, port: 5432}, {name: db-hl, port: 5432, hostname: db-0}]
  endpoints: [{cluster: south, address: 192.0.2.2, port: 30055}, {cluster: north, address: 192.0.2.1, port: 30055}]
`
)

func (f *fleet) servicesFollowTheActiveCluster(t *testing.T) {
	namespace := f.newNamespace(t)
	kubectl := "kubectl -n " + namespace + " "
	for i, cluster := range []*server{f.north, f.south} {
		cluster.hasNamespace(t, namespace)
		cluster.applies(t, namespace, databaseBackend)
		cluster.does(t, kubectl+fmt.Sprintf(`patch pod db-0 --subresource status -p {"status":{"phase":"Running","podIP":"10.0.0.%d","conditions":[{"type":"Ready","status":"True"}]}}`, i+1))
	}
	f.north.applies(t, namespace, existingServices)
	f.hub.fails(t, kubectl+"apply -f "+file(t, strings.Replace(followingServices, "[service]", "[DNS]", 1)), "add Service to spec.drivers")
	f.hub.fails(t, kubectl+"apply -f "+file(t, strings.Replace(followingServices, "[service]", "[Service, Istio]", 1)), "keep one")
	f.hub.applies(t, namespace, followingServices)

	// The cluster must consent to the namespace, to the addresses and to the conversion.
	status := kubectl + "get gsvc db -o yaml"
	f.hub.shows(t, status, "NamespaceNotOptedIn")
	for _, cluster := range []*server{f.north, f.south} {
		cluster.does(t, "kubectl label namespace "+namespace+" tripod.dev/hub-namespace=true")
	}
	f.hub.shows(t, status, "UnknownAddress", "NameTaken")
	f.north.serviceLeadsTo(t, namespace, "db", "10.0.0.1:5432", "10.0.0.1:9187")
	f.north.does(t, kubectl+"label service db db-hl tripod.dev/global-service=db")
	f.north.does(t, `kubectl patch node node --subresource status -p {"status":{"addresses":[{"type":"InternalIP","address":"192.0.2.1"}]}}`)
	f.south.does(t, "kubectl annotate namespace tripod-system tripod.dev/external-addresses=192.0.2.2/32")
	f.hub.does(t, kubectl+"wait gsvc/db --for condition=Switched --timeout="+patience.String())

	f.south.serviceLeadsTo(t, namespace, "db", "10.0.0.2:5432")
	f.north.serviceLeadsTo(t, namespace, "db", "10.0.0.1:9187", "192.0.2.2:30055")
	var services corev1.ServiceList
	must(t, f.north.List(t.Context(), &services, client.InNamespace(namespace)))
	proxied := services.Items[slices.IndexFunc(services.Items, func(s corev1.Service) bool { return strings.HasPrefix(s.Name, "tripod-db-hl-ip") })]
	f.north.serviceLeadsTo(t, namespace, "db-hl", "db-0="+proxied.Spec.ClusterIP+":5432")
	f.north.serviceLeadsTo(t, namespace, proxied.Name, "192.0.2.2:30055")

	// A redeployment restores the selector, and the agent removes it again.
	f.north.applies(t, namespace, existingServices)
	f.north.shows(t, kubectl+"get service db -o jsonpath=[{.spec.selector}]", "[]")
	f.north.serviceLeadsTo(t, namespace, "db", "10.0.0.1:9187", "192.0.2.2:30055")

	// A Service that the agent has created can become headless.
	f.hub.applies(t, namespace, strings.Replace(followingServices, "db, port: 5432", "db, port: 5432, hostname: db-0", 1))
	f.south.shows(t, kubectl+"get service db -o jsonpath={.spec.clusterIP}", "None")

	// A node port that the namespace does not own is never published.
	f.hub.applies(t, namespace, strings.Replace(followingServices, "30055", "30056", 1))
	f.hub.shows(t, status, "BackendMissing")
	f.north.serviceLeadsTo(t, namespace, "db", "10.0.0.1:9187")

	f.hub.does(t, kubectl+"delete gsvc db")
	f.north.serviceLeadsTo(t, namespace, "db", "10.0.0.1:5432", "10.0.0.1:9187")
	f.north.shows(t, kubectl+"get services -o jsonpath=[{.items[*].metadata.name}]", "[db db-hl exposed]")
	f.south.shows(t, kubectl+"get services -o jsonpath=[{.items[*].metadata.name}]", "[exposed]")
	f.south.shows(t, "kubectl -n tripod-system get configmaps -l app.kubernetes.io/component=route", "No resources")
}

// serviceLeadsTo waits until a Service has exactly these endpoints.
func (s *server) serviceLeadsTo(t *testing.T, namespace, service string, want ...string) {
	t.Helper()
	eventually(t, "the endpoints of "+service+" in "+s.name, func() error {
		var list discoveryv1.EndpointSliceList
		must(t, s.List(t.Context(), &list, client.InNamespace(namespace), client.MatchingLabels{discoveryv1.LabelServiceName: service}))
		var got []string
		for _, slice := range list.Items {
			for _, e := range slice.Endpoints {
				address := e.Addresses[0]
				if e.Hostname != nil {
					address = *e.Hostname + "=" + address
				}
				for _, port := range slice.Ports {
					got = append(got, fmt.Sprint(address, ":", *port.Port))
				}
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}
