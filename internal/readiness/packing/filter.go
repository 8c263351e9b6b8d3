package packing

import (
	"cmp"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/utils/ptr"
)

// filter finds a group's nodes before any additional pod is scheduled.
func (m *model) filter(g *group) {
	g.possible, g.excluded = make([]bool, len(m.nodes)), map[string]int{}
	required, repelled, affinity := nodeaffinity.GetRequiredNodeAffinity(g.Pod), m.repelledDomains(g), m.podAffinityOf(g)
	for _, n := range m.nodes {
		var cause string
		switch selected, _ := required.Match(n.Node); { // The scheduler also treats an invalid selector as a mismatch.
		case !selected || cmp.Or(g.Pod.Spec.NodeName, n.Name) != n.Name:
			cause = "node selector or node affinity"
		case g.Pod.Spec.NodeName != "": // The pod bypasses the scheduler.
		case n.Spec.Unschedulable && !tolerates(g.Pod, corev1.Taint{Key: corev1.TaintNodeUnschedulable, Effect: corev1.TaintEffectNoSchedule}):
			cause = "cordoned"
		case !tolerates(g.Pod, n.Spec.Taints...):
			cause = "untolerated taint"
		case slices.ContainsFunc(g.volumeFilters, func(reaches func(*node) bool) bool { return !reaches(n) }):
			cause = "volume zone or node affinity"
		case portsConflict(g.ports, n.ports):
			cause = "host port in use"
		case repelled.contains(n):
			cause = "pod anti-affinity"
		case !affinity.matchesUnscheduled && !affinity.satisfiedOn(n):
			cause = "pod affinity"
		case !hasSpreadKeys(g.Pod, n):
			cause = "missing topology label"
		}
		lacking := m.lackingResource(g, n)
		if cause == "" && lacking != "" && !isAttachment(lacking) { // A shared volume may already be attached.
			cause = "insufficient " + string(lacking)
		}
		if cause != "" {
			g.excluded[cause]++
			continue
		}
		g.possible[n.index] = true
		n.demand.add(g.requests, g.Count)
		if lacking == "" && isReady(n.Node) && affinity.satisfiedOn(n) {
			g.feasible = append(g.feasible, n)
		}
	}
	if len(g.feasible) == 0 && affinity.matchesUnscheduled {
		g.unsupported = "the pods require affinity to pods that are not running yet. Keep one of those pods running in this cluster"
	}
}

func (m *model) lackingResource(g *group, n *node) corev1.ResourceName {
	for r, request := range g.requests {
		if request > 0 && request > n.free[r] {
			return m.resources[r]
		}
	}
	return ""
}

// RunsDaemon reports whether the DaemonSet controller would create a pod for a node.
func RunsDaemon(pod *corev1.Pod, n *corev1.Node) bool {
	selected, _ := nodeaffinity.GetRequiredNodeAffinity(pod).Match(n)
	return selected && tolerates(pod, n.Spec.Taints...)
}

// tolerates enables the operators Lt and Gt, because an API server accepts them only if its cluster supports them.
func tolerates(pod *corev1.Pod, taints ...corev1.Taint) bool {
	_, untolerated := scheduling.FindMatchingUntoleratedTaint(logr.Discard(), taints, pod.Spec.Tolerations,
		func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }, true)
	return !untolerated
}

func isReady(n *corev1.Node) bool {
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

func unsupportedFeature(pod *corev1.Pod) string {
	switch spec := &pod.Spec; {
	case spec.NodeName != "" || cmp.Or(spec.SchedulerName, corev1.DefaultSchedulerName) != corev1.DefaultSchedulerName:
		return "the pods do not use the default scheduler"
	case len(spec.SchedulingGates) > 0 || spec.SchedulingGroup != nil:
		return "the pods have scheduling gates or a scheduling group"
	case len(spec.ResourceClaims) > 0:
		return "the pods use dynamic resource allocation, which the hub does not evaluate"
	case selectsUnknownLabel(pod):
		return "matchLabelKeys or mismatchLabelKeys names a label whose value is not known in advance"
	}
	return ""
}

func hostPorts(pod *corev1.Pod) (ports []corev1.ContainerPort) {
	for _, c := range pod.Spec.InitContainers {
		if ptr.Deref(c.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways {
			ports = append(ports, c.Ports...)
		}
	}
	for _, c := range pod.Spec.Containers {
		ports = append(ports, c.Ports...)
	}
	return slices.DeleteFunc(ports, func(p corev1.ContainerPort) bool { return p.HostPort <= 0 })
}

func portsConflict(wanted, used []corev1.ContainerPort) bool {
	isWildcard := func(ip string) bool { return ip == "" || ip == "0.0.0.0" }
	for _, a := range wanted {
		for _, b := range used {
			if a.HostPort == b.HostPort && cmp.Or(a.Protocol, corev1.ProtocolTCP) == cmp.Or(b.Protocol, corev1.ProtocolTCP) &&
				(a.HostIP == b.HostIP || isWildcard(a.HostIP) || isWildcard(b.HostIP)) {
				return true
			}
		}
	}
	return false
}
