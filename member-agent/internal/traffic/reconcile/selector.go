package reconcile

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const indexName = "selector"

// Selector finds objects through an index, so that a lookup costs the size of its result.
type Selector string

// AllPolicies selects every NetworkPolicy.
const AllPolicies Selector = "kind=NetworkPolicy"

// OfRoute selects the objects with the label of a GlobalService.
func OfRoute(name string) Selector { return Selector("route=" + name) }

// OfService selects the EndpointSlices of a Service.
func OfService(name string) Selector { return Selector("service=" + name) }

// WithAddress selects the Nodes and the LoadBalancer Services that have an IP address.
func WithAddress(ip string) Selector { return Selector("address=" + ip) }

// WithNodePort selects the Service that has a node port.
func WithNodePort(port int32) Selector { return Selector(fmt.Sprint("nodePort=", port)) }

// WithHostname selects the routes of Gateway API or Istio that list a host name.
func WithHostname(host string) Selector { return Selector("hostname=" + host) }

func indexValues(object client.Object) (values []string) {
	add := func(s Selector) { values = append(values, string(s)) }
	if name := object.GetLabels()[v1alpha1.LabelGlobalService]; name != "" {
		add(OfRoute(name))
	}
	switch o := object.(type) {
	case *discoveryv1.EndpointSlice:
		add(OfService(o.Labels[discoveryv1.LabelServiceName]))
	case *unstructured.Unstructured:
		for _, field := range []string{"hostnames", "hosts"} {
			hosts, _, _ := unstructured.NestedStringSlice(o.Object, "spec", field)
			for _, host := range hosts {
				add(WithHostname(host))
			}
		}
	case *networkingv1.NetworkPolicy:
		add(AllPolicies)
	case *corev1.Node:
		for _, a := range o.Status.Addresses {
			add(WithAddress(a.Address))
		}
	case *corev1.Service:
		for _, ingress := range o.Status.LoadBalancer.Ingress {
			add(WithAddress(ingress.IP))
		}
		for _, port := range o.Spec.Ports {
			if port.NodePort != 0 {
				add(WithNodePort(port.NodePort))
			}
		}
	}
	return values
}
