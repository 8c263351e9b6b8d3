package isolation

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
)

const (
	nodeProbeTimeout = time.Second
	// renewalsPerLease is the inverse of the kubelet's nodeLeaseRenewIntervalFraction.
	renewalsPerLease = 4
	// nodeRetryDelay is how long a failed attempt, such as one without permissions, counts toward the budget.
	nodeRetryDelay = 10 * time.Minute
)

// nodeMonitor collects the evidence about one node.
type nodeMonitor struct {
	leaseVersion string
	conditions   conditionHistory
	// reachability is the signal of the latest pass.
	reachability plan.Signal

	mu       sync.Mutex // guards the fields below
	liveness plan.Liveness
	probing  bool
}

// nodeGroup returns the nodes that are not isolated. If the cluster has a policy, it also monitors all nodes.
func (i *isolator) nodeGroup(now time.Time) *group {
	g := &group{kind: v1alpha1.IsolateNode, namespace: v1alpha1.NamespaceSystem, uids: map[string]types.UID{}}
	nodes, _ := i.cluster.nodes.List(labels.Everything())
	slices.SortFunc(nodes, func(a, b *corev1.Node) int { return strings.Compare(a.Name, b.Name) })
	if index := slices.IndexFunc(i.policies, func(p *record.Policy) bool { return p.Nodes != nil }); index >= 0 {
		g.policy = i.policies[index]
		g.remaining = plan.Budget(len(nodes), g.policy.Nodes.AtMostPercent) - i.countRecords(func(r *record.Record) bool {
			return r.Spec.Kind == v1alpha1.IsolateNode && (r.OutOfService() || r.Status.Reason == reasonFailed && now.Sub(r.DecidedAt) < nodeRetryDelay)
		})
	}
	var lastFailure time.Time
	for _, m := range i.nodes {
		if m.reachability.Since.After(lastFailure) {
			lastFailure = m.reachability.Since
		}
	}
	monitors, isolated := map[types.UID]*nodeMonitor{}, i.outOfService()
	for _, node := range nodes {
		member := plan.Member{Name: node.Name, Serving: acceptsPods(node)}
		if g.policy != nil {
			m := cmp.Or(i.nodes[node.UID], &nodeMonitor{})
			monitors[node.UID] = m
			m.reachability = i.observeLiveness(m, node, now, lastFailure).Signal(now, time.Duration(g.policy.Nodes.UnreachableSeconds)*time.Second)
			member.Signals = []plan.Signal{m.reachability, m.conditions.observe(node, now, g.policy.Nodes.Conditions...)}
		}
		if !isolated[node.UID] {
			g.members, g.uids[node.Name] = append(g.members, member), node.UID
		}
	}
	i.nodes = monitors
	return g
}

// observeLiveness notes a renewal of the node's Lease, and starts a probe if one is due.
func (i *isolator) observeLiveness(m *nodeMonitor, node *corev1.Node, now, peerFailure time.Time) plan.Liveness {
	lease, err := i.cluster.leases.Get(node.Name)
	index := slices.IndexFunc(node.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == corev1.NodeInternalIP })
	if err != nil || lease.Spec.LeaseDurationSeconds == nil || index < 0 {
		return plan.Liveness{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if lease.ResourceVersion != m.leaseVersion {
		m.leaseVersion, m.liveness.RenewedAt = lease.ResourceVersion, now
		m.liveness.RenewInterval = time.Duration(*lease.Spec.LeaseDurationSeconds) * time.Second / renewalsPerLease
	}
	m.liveness.StatusUnknown = conditionOf(node, corev1.NodeReady).Status == corev1.ConditionUnknown
	if !m.probing && m.liveness.NeedsProbe(now, peerFailure) {
		m.probing = true
		address := net.JoinHostPort(node.Status.Addresses[index].Address, fmt.Sprint(node.Status.DaemonEndpoints.KubeletEndpoint.Port))
		i.spawn(func(ctx context.Context) {
			err := probeNode(ctx, address)
			m.mu.Lock()
			defer m.mu.Unlock()
			m.probing = false
			m.liveness.Probes.Add(now, time.Now(), err)
		})
	}
	return m.liveness
}

// probeNode passes if the node's kernel answers. A refused connection passes, because pods outlive their kubelet.
func probeNode(ctx context.Context, kubelet string) error {
	ctx, cancel := context.WithTimeout(ctx, nodeProbeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", kubelet)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return nil
	} else if err != nil {
		return err
	}
	// The handshake only keeps the kubelet from logging an error. No data is exchanged, so the certificate is irrelevant.
	session := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	defer session.Close()
	_ = session.HandshakeContext(ctx)
	return nil
}

// conditionHistory holds when the agent first and last saw a problem condition. since is zero while there is none.
type conditionHistory struct{ since, lastSeen time.Time }

func (h *conditionHistory) observe(node *corev1.Node, now time.Time, problems ...v1alpha1.NodeProblem) plan.Signal {
	for _, problem := range problems {
		if c := conditionOf(node, corev1.NodeConditionType(problem)); c.Status == corev1.ConditionTrue {
			h.since, h.lastSeen = cmp.Or(h.since, now), now
			return plan.Signal{Reason: plan.NodeCondition, Since: h.since, Cause: fmt.Sprintf("node %s has the condition %s (%s)", node.Name, c.Type, c.Reason)}
		}
	}
	h.since = time.Time{}
	return plan.Signal{HealthyAt: now.Add(-plan.ReportDelay), Suspect: now.Sub(h.lastSeen) < plan.RecoveryTime}
}

func conditionOf(node *corev1.Node, kind corev1.NodeConditionType) corev1.NodeCondition {
	for _, c := range node.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.NodeCondition{}
}

func acceptsPods(node *corev1.Node) bool {
	return !node.Spec.Unschedulable && conditionOf(node, corev1.NodeReady).Status == corev1.ConditionTrue &&
		!slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == "node-role.kubernetes.io/control-plane" })
}
