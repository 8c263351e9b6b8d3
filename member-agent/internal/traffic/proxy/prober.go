package proxy

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/member-agent/internal/traffic/peerhealth"
	"tripod.dev/tripod/member-agent/internal/traffic/poll"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// Prober notices within seconds that a shared proxy's pod is unreachable. Kubernetes keeps the pods of a node
// that has lost power in their Services for most of a minute. The caller must call Run.
type Prober struct {
	*poll.Group[netip.AddrPort, peerhealth.Health]
}

// NewProber calls check, which is usually Dial, once a second for each pod.
func NewProber(check func(context.Context, netip.AddrPort) error) Prober {
	return Prober{peerhealth.New(check)}
}

// Dial succeeds if the address accepts a TCP connection.
func Dial(ctx context.Context, address netip.AddrPort) error {
	return netprobe.TCP(ctx, address.String(), 0)
}

func healthAddress(spec *v1alpha1.ServiceProxy, pod *corev1.Pod) netip.AddrPort {
	ip, _ := netip.ParseAddr(pod.Status.PodIP) // A ready pod has an address.
	return netip.AddrPortFrom(ip, uint16(healthPort(spec)))
}

// withoutUnreachable removes a pod only while another one answers, because a firewall may block all of the agent's
// probes. A proxy on each node needs no probes, because it is lost with its clients.
func (r Prober) withoutUnreachable(p *reconcile.Pass, pods []*corev1.Pod) (_ []*corev1.Pod, problem string) {
	spec := p.Service.Spec.Proxy
	var addresses []netip.AddrPort
	if spec.Mode != v1alpha1.ProxyPerNode && len(pods) > 1 {
		for _, pod := range pods {
			addresses = append(addresses, healthAddress(spec, pod))
		}
	}
	r.Subscribe(p.Key, addresses, func() { p.Requeue(0) })
	if !slices.ContainsFunc(addresses, func(address netip.AddrPort) bool { return r.Get(address).Up }) {
		if len(addresses) > 0 && r.Get(addresses[0]).Down {
			problem = fmt.Sprintf("the agent reaches none of the proxy's pods, so it would not notice the loss of their nodes. "+
				"Let namespace %s connect to port %d of those pods", p.Cluster.AgentNamespace, healthPort(spec))
		}
		return pods, problem
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		down := r.Get(healthAddress(spec, pod)).Down
		if down {
			problem = fmt.Sprintf("pod %s does not answer, so it gets no new connections. Its open connections can hang. Check node %s", pod.Name, pod.Spec.NodeName)
		}
		return down
	}), problem
}
