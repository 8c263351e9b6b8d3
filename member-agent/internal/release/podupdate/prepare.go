package podupdate

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// prepare holds the workload, labels its pods as serving, and then gates its Services. It does not start while blocked.
func (p *pass) prepare(ctx context.Context, blocked bool) error {
	if !p.Held && blocked {
		return p.save(ctx)
	}
	if !p.Held {
		p.Held, p.Strategy, p.State.Origin = true, p.workload.undeclaredStrategy(p.Key.Kind), versionOf(p.workload.template)
	}
	return p.gateServices(ctx, p.workload.labelSelector.MatchLabels)
}

// gateServices labels the pods as serving, gates the Services, and sets Prepared when that has taken effect. All pods have podLabels.
func (p *pass) gateServices(ctx context.Context, podLabels map[string]string) error {
	pods := slices.DeleteFunc(slices.Clone(p.pods), func(pod *pod) bool { return pod.Terminating })
	p.LabelsPending = p.LabelsPending || slices.ContainsFunc(pods, func(pod *pod) bool { return pod.Serving != plan.Serving })
	if err := p.save(ctx); err != nil {
		return err
	}
	if p.Held {
		if err := p.workload.hold(ctx, p.update); err != nil {
			return err
		}
	}
	var marks []plan.PodMarks
	for _, pod := range pods {
		marks = append(marks, plan.PodMarks{UID: pod.UID, Marks: plan.Marks{Serving: plan.Serving}})
	}
	if err := markPods(ctx, p.update, pods, marks); err != nil {
		return err
	}
	if p.LabelsPending && len(p.services.toGate) > 0 {
		if seen, err := p.awaitLabels(ctx, pods, podLabels); !seen {
			return err
		}
	}
	p.LabelsPending = false
	if err := p.services.gate(ctx, p.update); err != nil || !p.services.gated(p.State.ID) || !p.workload.status.observed {
		return err
	}
	p.Prepared, p.again = true, true
	return deleteServices(ctx, p.update, p.cache, p.isProbeService)
}

func (r *record) probeServiceName() string { return "tripod-pod-update-" + r.State.ID }

func (r *record) isProbeService(s *corev1.Service) bool {
	return s.Name == r.probeServiceName() && controllerUID(s) == r.UID
}

// awaitLabels reports whether a temporary Service that selects the serving label lists the ready pods. The EndpointSlice
// controller caches pods and Services separately. If it saw a gate before the labels, it would empty the gated Service.
func (p *pass) awaitLabels(ctx context.Context, pods []*pod, podLabels map[string]string) (bool, error) {
	if len(list(p.cache, p.isProbeService)) == 0 {
		selector := labels.Merge(podLabels, labels.Set{split.LabelServing: plan.Serving})
		created, err := p.config.Client.CoreV1().Services(p.Key.Namespace).Create(ctx, &corev1.Service{
			ObjectMeta: p.temporaryMeta(p.probeServiceName()), Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Selector: selector},
		}, metav1.CreateOptions{})
		if err != nil {
			return false, fmt.Errorf("cannot create the temporary Service %s: %w", p.probeServiceName(), err)
		}
		p.wrote(created)
	}
	listed := p.services.endpoints(p.probeServiceName())
	return !slices.ContainsFunc(pods, func(pod *pod) bool { return pod.Ready && !listed[pod.UID] }), nil
}

func deleteServices(ctx context.Context, u *update, c *namespaceCache, matches func(*corev1.Service) bool) error {
	for _, service := range list(c, matches) {
		if err := u.config.Client.CoreV1().Services(u.Key.Namespace).Delete(ctx, service.Name, metav1.DeleteOptions{}); client.IgnoreNotFound(err) != nil {
			return err
		}
	}
	return nil
}
