package staged

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/podport"
	"tripod.dev/tripod/placement/internal/release/workload"
)

const skipServiceChecks = "To accept failed requests, annotate the Service with " + v1alpha1.AnnotationSkipServiceChecks + "=true"

// skipsChecks accepts nil.
func skipsChecks(service *unstructured.Unstructured) bool {
	return service != nil && strings.EqualFold(service.GetAnnotations()[v1alpha1.AnnotationSkipServiceChecks], "true")
}

// serviceChange is one Service in two revisions, with the workloads that each version selects in its own revision.
type serviceChange struct {
	from, to         *unstructured.Unstructured
	oldPods, newPods []*unstructured.Unstructured
}

func (c Change) checkServices(routes []v1alpha1.GlobalService) error {
	for _, id := range c.From.objects(isService) {
		s := serviceChange{from: c.From.Manifest(id), to: c.To.Manifest(id)}
		// The template on the hub counts too, because an older revision cannot be edited.
		if s.from == nil || skipsChecks(s.to) || skipsChecks(c.To.live(s.from)) {
			continue
		}
		if err := s.checkRoutes(routes, c.cluster()); err != nil {
			return err
		}
		if s.oldPods = c.From.selectedBy(s.from); s.to == nil || len(s.oldPods) == 0 {
			continue
		}
		s.newPods = c.To.selectedBy(s.to)
		onlyRemoves := len(c.removed(s.oldPods)) == len(s.oldPods) && len(c.Added()) == 0 && workload.SameSelector(s.from, s.to)
		if len(s.newPods) == 0 && !onlyRemoves {
			return refuse(RuleServiceLosesPods, "Service %s would select no pods of the revision in cluster %s. Correct its selector or the pods' labels. %s",
				id.Name, c.cluster(), skipServiceChecks)
		}
		if err := s.checkPorts(); err != nil {
			return err
		}
	}
	return nil
}

func findPort(service *unstructured.Unstructured, number int32, protocol corev1.Protocol) *corev1.ServicePort {
	if service == nil {
		return nil
	}
	for _, port := range workload.ServicePorts(service) {
		if port.Port == number && port.Protocol == protocol {
			return &port
		}
	}
	return nil
}

func (s serviceChange) checkRoutes(routes []v1alpha1.GlobalService, cluster string) error {
	for _, g := range routes {
		http := g.Spec.HTTP
		if http == nil || http.Backend.Name != s.from.GetName() ||
			!slices.ContainsFunc(g.Spec.Endpoints, func(e v1alpha1.ServiceEndpoint) bool { return e.Cluster == cluster }) {
			continue
		}
		if port := http.Backend.Port; findPort(s.from, port, corev1.ProtocolTCP) != nil && findPort(s.to, port, corev1.ProtocolTCP) == nil {
			return refuse(RuleRouteBackendLost, "it removes port %d of Service %s, to which GlobalService %s sends requests. "+
				"First release the new backend beside the old one, and then change the GlobalService", port, s.from.GetName(), g.Name)
		}
	}
	return nil
}

// checkPorts requires that each version of the Service reaches the pods of both revisions that it selects. A canary or
// a rollback combines the old Service with new pods, and an update combines the new Service with old pods.
func (s serviceChange) checkPorts() error {
	for _, old := range workload.ServicePorts(s.from) {
		next := findPort(s.to, old.Port, old.Protocol)
		if next == nil || slices.ContainsFunc(s.oldPods, func(m *unstructured.Unstructured) bool { return !reaches(old, old, m) }) {
			continue
		}
		for _, m := range s.oldPods {
			if workload.SelectedBy(m, s.to) && !reaches(*next, old, m) {
				return s.refusePort(*next, "old", m)
			}
		}
		for _, m := range s.newPods {
			if !reaches(*next, *next, m) {
				return s.refusePort(*next, "new", m)
			}
			if workload.SelectedBy(m, s.from) && !reaches(old, *next, m) {
				return s.refusePort(old, "new", m)
			}
		}
	}
	return nil
}

func resolvePort(m *unstructured.Unstructured, port corev1.ServicePort) (number int32, declared bool) {
	return podport.Resolve(workload.PodSpec(m), port.TargetPort, port.Protocol)
}

// reaches reports whether a Service's port leads to a port of a workload's pods. Containers need not declare their ports,
// so the target of own, which is the port in the workload's own revision, counts as declared.
func reaches(port, own corev1.ServicePort, m *unstructured.Unstructured) bool {
	number, declared := resolvePort(m, port)
	intended, _ := resolvePort(m, own)
	return declared || number != 0 && number == intended
}

func (s serviceChange) refusePort(port corev1.ServicePort, age string, m *unstructured.Unstructured) error {
	return refuse(RuleServicePortChanged, "port %d of Service %s has the targetPort %s, which the %s pods of %s %s lack. "+
		"First release a targetPort that both versions have, by name or by number. %s",
		port.Port, s.from.GetName(), port.TargetPort.String(), age, m.GetKind(), m.GetName(), skipServiceChecks)
}
