// Package proxy runs an HAProxy behind the Services of a GlobalService, and tells it where the primary is.
// The proxy closes the sessions to a former primary. Decision 0063 explains the design.
package proxy

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const (
	parallelPatches = 16
	retryInterval   = time.Second
	// timeout leaves the rest of a pass to the Services, which must follow the primary even if the proxy cannot.
	timeout = 5 * time.Second
)

// State says which of the proxy's pods may receive connections. The zero value means none.
type State struct {
	pods []*corev1.Pod
	// Selectable is true if those are all the ready pods, so that a Service may select them by their label.
	Selectable bool
}

// Ready is true if a pod may receive connections.
func (s State) Ready() bool { return len(s.pods) > 0 }

// Endpoints returns the addresses of the pods at a port, each with the name of its node.
func (s State) Endpoints(port int32) map[netip.AddrPort]string {
	nodes := map[netip.AddrPort]string{}
	for _, pod := range s.pods {
		for _, podIP := range pod.Status.PodIPs {
			if ip, err := netip.ParseAddr(podIP.IP); err == nil {
				nodes[netip.AddrPortFrom(ip, uint16(port))] = pod.Spec.NodeName
			}
		}
	}
	return nodes
}

// Replica is the database in this cluster. It is zero if the cluster has none.
type Replica struct {
	// Selector selects its pods, and Addresses are those of the ready ones.
	Selector  map[string]string
	Addresses []netip.AddrPort
}

// Apply requires spec.proxy.
// A problem with the proxy does not fail the route, because the Services work without it. Apply reports it in p.Status.Proxy.
func Apply(ctx context.Context, p *reconcile.Pass, prober Prober, targets Targets, local Replica) State {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	pods, err := reconcile.List(ctx, p, &corev1.Pod{}, p.Service.Namespace, reconcile.OfRoute(p.Service.Name))
	pods = slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
	})
	// A failover waits only for this step.
	current, publishErr := publish(ctx, p, pods, annotation(targets, pauseID(p)))
	ready := slices.DeleteFunc(current, notReady)
	reachable, unreachable := prober.withoutUnreachable(p, slices.Clone(ready))
	state := State{pods: reachable, Selectable: publishErr == nil && len(reachable) == len(ready)}
	configErr := p.Apply(ctx, &corev1.ConfigMap{ObjectMeta: objectMeta(p.Service), Data: podFiles(p.Service.Spec.Proxy, targets)})
	if policyErr := applyPolicies(ctx, p, local); policyErr != nil {
		state, err = State{}, policyErr
	} else if configErr == nil {
		err = cmp.Or(err, applyWorkload(ctx, p))
	}
	p.Status.Proxy = &v1alpha1.ProxyStatus{Pods: int32(len(pods)), ReadyPods: int32(len(state.pods)), Message: cmp.Or(unreachable, podProblem(p.Service, pods))}
	p.Status.Proxy.Pooler = poolerStatus(ctx, p, state.pods, publishErr)
	if err := cmp.Or(publishErr, configErr, err); err != nil {
		p.Status.Proxy.Message = fmt.Sprintf("%.1000s", err)
		p.Requeue(retryInterval)
	}
	return state
}

// Remove deletes the proxy. Call it after the Services have stopped using the proxy.
func Remove(ctx context.Context, p *reconcile.Pass) error {
	return p.Prune(ctx, &appsv1.Deployment{}, &appsv1.DaemonSet{}, &corev1.ConfigMap{}, &networkingv1.NetworkPolicy{})
}

func notReady(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// podProblem says why a pod is missing or not ready, or is empty.
func podProblem(g *v1alpha1.GlobalService, pods []*corev1.Pod) string {
	if len(pods) == 0 {
		return fmt.Sprintf("the proxy has no pods. Run `kubectl -n %s get events` in the cluster, and look for %s", g.Namespace, objectMeta(g).Name)
	}
	i := slices.IndexFunc(pods, notReady)
	if i < 0 {
		return ""
	}
	pod, why := pods[i], "see its Events"
	for _, c := range pod.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			why = strings.TrimSpace(w.Reason + " " + w.Message)
		} else if c.State.Running != nil && !c.Ready && c.Name != poolerContainer {
			why = "it has not reached the primary yet. Check that no network policy blocks it"
		}
	}
	if pooler := g.Pooler(); pooler != nil && pod.Status.Phase == corev1.PodPending {
		why += ". Check that the cluster has the Secret " + pooler.SecretName + " with all of the pooler's keys"
	}
	return fmt.Sprintf("pod %s is not ready: %.800s", pod.Name, why)
}
