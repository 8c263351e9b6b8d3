package reconcile

import (
	"cmp"
	"fmt"
	"strings"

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

// WithBackend selects the routes of Gateway API with a backend whose namespace and name have the same result of Flatten.
func WithBackend(namespace, name string) Selector {
	return Selector("backend=" + Flatten(namespace, name))
}

// WithTarget selects the policies of Gateway API that target one port of a Service, or the whole Service if portName is empty.
func WithTarget(service, portName string) Selector {
	return Selector("target=" + service + "/" + portName)
}

// Flatten joins names as Traefik does: with single hyphens, which also replace dots and repeated hyphens.
func Flatten(names ...string) string {
	return strings.Join(strings.FieldsFunc(strings.Join(names, "-"), func(r rune) bool { return r == '-' || r == '.' }), "-")
}

// references selects an object by the backends or the targets that it refers to.
func references(o *unstructured.Unstructured) (selectors []Selector) {
	text := func(object map[string]any, field string) string {
		value, _ := object[field].(string)
		return value
	}
	for _, rule := range objectsAt(o.Object, "spec", "rules") {
		for _, ref := range objectsAt(rule, "backendRefs") {
			selectors = append(selectors, WithBackend(cmp.Or(text(ref, "namespace"), o.GetNamespace()), text(ref, "name")))
		}
	}
	for _, ref := range objectsAt(o.Object, "spec", "targetRefs") {
		if text(ref, "kind") == "Service" {
			selectors = append(selectors, WithTarget(text(ref, "name"), text(ref, "sectionName")))
		}
	}
	return selectors
}

// objectsAt returns the objects in a list, without copying them.
func objectsAt(parent map[string]any, path ...string) (objects []map[string]any) {
	value, _, _ := unstructured.NestedFieldNoCopy(parent, path...)
	items, _ := value.([]any)
	for _, item := range items {
		if object, ok := item.(map[string]any); ok {
			objects = append(objects, object)
		}
	}
	return objects
}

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
		for _, selector := range references(o) {
			add(selector)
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
