package podupdate

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// services are the Services of a workload. A gated Service selects only the pods with the serving label.
type services struct {
	// toGate are gated by the update, and copies by the router. toRestore have a gate that they do not need.
	toGate, copies, toRestore []*corev1.Service
	// slices holds the EndpointSlices of the whole namespace, by Service.
	slices map[string][]*discoveryv1.EndpointSlice
	// problem describes a Service that cannot be gated.
	problem string
}

func selects(service *corev1.Service, podLabels map[string]string) bool {
	matched := false
	for key, want := range service.Spec.Selector {
		if key == split.LabelServing {
			continue
		}
		if value, found := podLabels[key]; !found || value != want {
			return false
		}
		matched = true
	}
	return matched
}

func skipsDrain(s *corev1.Service) bool {
	return s.Spec.PublishNotReadyAddresses || s.Spec.Type == corev1.ServiceTypeExternalName || s.Annotations[v1alpha1.AnnotationSkipDrain] == "true" ||
		s.Labels[v1alpha1.LabelTrafficDriver] != "" || s.Labels[ownership.LabelTemporary] != "" || s.DeletionTimestamp != nil
}

// findServices takes the workload's pods, and the ready pods of other owners.
func findServices(c *namespaceCache, r *record, pods []*pod, others []*corev1.Pod) services {
	const remedy = "annotate the Service with " + v1alpha1.AnnotationSkipDrain + "=true"
	s := services{slices: map[string][]*discoveryv1.EndpointSlice{}}
	for _, service := range list(c, func(o *corev1.Service) bool { return o.Labels[v1alpha1.LabelTrafficDriver] == "" }) {
		gated := service.Labels[split.LabelPodUpdate] == r.State.ID
		// A Service for one pod of a StatefulSet stays gated while that pod is re-created.
		relevant := !skipsDrain(service) && (gated && len(service.Spec.Selector) > 0 || selects(service, r.Base.Spec.Labels) ||
			selects(service, r.Candidate.Spec.Labels) || slices.ContainsFunc(pods, func(p *pod) bool { return selects(service, p.object.Labels) }))
		switch {
		case !relevant:
		case !r.managed(service):
			s.problem = fmt.Sprintf("the agent cannot drain the pods from Service %s, which Tripod does not manage. Add it to the Placement, or %s",
				service.Name, remedy)
		case slices.ContainsFunc(others, func(p *corev1.Pod) bool { return selects(service, p.Labels) }):
			s.problem = fmt.Sprintf("the agent cannot drain the pods from Service %s, which also selects pods of another workload. Narrow its selector, or %s",
				service.Name, remedy)
			if gated { // Without its gate, the Service would send requests to canaries and draining pods.
				s.toGate = append(s.toGate, service)
				continue
			}
		case !gated && service.Labels[split.LabelPodUpdate] != "" && service.Spec.Selector[split.LabelServing] != "":
			s.problem = fmt.Sprintf("another workload's pod update is using Service %s. Narrow its selector, or %s", service.Name, remedy)
		default:
			s.toGate = append(s.toGate, service)
			continue
		}
		if gated {
			s.toRestore = append(s.toRestore, service)
		}
	}
	s.copies = list(c, func(o *corev1.Service) bool {
		return slices.ContainsFunc(s.toGate, func(original *corev1.Service) bool { return original.Name == o.Annotations[split.AnnotationCopyOf] })
	})
	for _, slice := range list(c, func(o *discoveryv1.EndpointSlice) bool { return controllerUID(o) != "" }) {
		name := slice.Labels[discoveryv1.LabelServiceName]
		s.slices[name] = append(s.slices[name], slice)
	}
	return s
}

// endpoints maps the UID of each pod that a Service lists to its readiness.
func (s services) endpoints(service string) map[string]bool {
	ready := map[string]bool{}
	for _, slice := range s.slices[service] {
		for _, endpoint := range slice.Endpoints {
			if endpoint.TargetRef != nil {
				ready[string(endpoint.TargetRef.UID)] = ptr.Deref(endpoint.Conditions.Ready, true)
			}
		}
	}
	return ready
}

func (s services) observeEndpoints(pods []*pod) {
	for _, pod := range pods {
		pod.InService = true
	}
	for _, service := range slices.Concat(s.toGate, s.copies) {
		endpoints := s.endpoints(service.Name)
		for _, pod := range pods {
			ready, listed := endpoints[pod.UID]
			pod.Listed, pod.InService = pod.Listed || listed, pod.InService && (ready || !selects(service, pod.object.Labels))
		}
	}
	byUID := podsByUID(pods)
	for name, all := range s.slices {
		if pool := all[0].Labels[split.LabelPool]; pool != "" {
			for uid, ready := range s.endpoints(name) {
				if pod := byUID[uid]; pod != nil && ready {
					pod.ReadyInPools = append(pod.ReadyInPools, pool)
				}
			}
		}
	}
}

// gated reports whether the EndpointSlice controller, which copies a Service's labels, has seen every gate.
func (s services) gated(id string) bool {
	return !slices.ContainsFunc(slices.Concat(s.toGate, s.copies), func(service *corev1.Service) bool {
		return !slices.ContainsFunc(s.slices[service.Name], func(slice *discoveryv1.EndpointSlice) bool { return slice.Labels[split.LabelPodUpdate] == id })
	})
}

func (s services) routes(u *update) (status split.Status) {
	id := u.State.Published().ID
	for _, service := range s.toGate {
		status = status.And(u.config.Routes(u.Key.Namespace, service.Name, id))
	}
	if status.Routed && status.Proven {
		u.provenID = id
	}
	status.Proven = u.provenID == id
	return status
}

// gate also publishes the current Split.
func (s services) gate(ctx context.Context, u *update) error {
	published := u.State.Published()
	published.Resync = u.resync.count
	if err := setGates(ctx, u, s.toGate, plan.Serving, u.State.ID, published.Encode()); err != nil {
		return err
	}
	return setGates(ctx, u, s.toRestore, "", "", "")
}

func removeGates(ctx context.Context, u *update, c *namespaceCache) error {
	return setGates(ctx, u, list(c, func(o *corev1.Service) bool {
		return o.Labels[split.LabelPodUpdate] == u.State.ID && o.Labels[v1alpha1.LabelTrafficDriver] == ""
	}), "", "", "")
}

func setGates(ctx context.Context, u *update, all []*corev1.Service, serving, id, published string) error {
	for _, service := range all {
		selector := changes(service.Spec.Selector, map[string]string{split.LabelServing: serving})
		label := changes(service.Labels, map[string]string{split.LabelPodUpdate: id})
		annotation := changes(service.Annotations, map[string]string{split.AnnotationSplit: published})
		if len(selector)+len(label)+len(annotation) == 0 {
			continue
		}
		api := u.config.Client.CoreV1().Services(service.Namespace)
		if _, err := patch(ctx, u, api, service, fields{"labels": label, "annotations": annotation}, fields{"selector": selector}); err != nil {
			return err
		}
	}
	return nil
}
