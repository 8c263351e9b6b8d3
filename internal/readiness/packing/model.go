package packing

import (
	"context"
	"maps"
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	podresource "k8s.io/component-helpers/resource"
)

// amounts holds whole numbers in the scheduler's units. They are floats, so that absurd requests cannot overflow.
type amounts map[corev1.ResourceName]float64

// vector holds amounts in the order of model.resources.
type vector []float64

type node struct {
	*corev1.Node
	index int
	ports []corev1.ContainerPort
	// demand is the total request of all unscheduled pods that could land on the node.
	free, demand vector
}

type scheduledPod struct {
	*corev1.Pod
	node         *node
	antiAffinity []affinityTerm
}

// group is a set of identical unscheduled pods.
type group struct {
	Replicas
	requests     vector
	ports        []corev1.ContainerPort
	antiAffinity []affinityTerm
	// volumeFilters report whether a node can reach each volume.
	volumeFilters []func(*node) bool

	// possible marks the nodes on which a pod might land. feasible lists those that certainly accept one now, apart from topology spread.
	possible []bool
	feasible []*node
	// excluded counts the other nodes by cause.
	excluded map[string]int
	// rejection says why the pods cannot start on any node. unsupported names a constraint that the proof does not cover.
	rejection, unsupported string
}

type model struct {
	cluster   *Cluster
	storage   *storage
	resources []corev1.ResourceName
	nodes     []*node
	// groups begins with the additional pods, and ends with those that are already pending.
	groups          []*group
	additional      int
	scheduled       []scheduledPod
	namespaceLabels map[string]labels.Set
}

// newModel returns an incomplete model if ctx ends.
func newModel(ctx context.Context, cluster *Cluster, additional []Replicas) *model {
	m := &model{cluster: cluster, additional: len(additional), storage: newStorage(cluster, additional), namespaceLabels: map[string]labels.Set{}}
	for _, namespace := range cluster.Namespaces {
		m.namespaceLabels[namespace.Name] = namespace.Labels
	}
	var requests []amounts
	requested := amounts{}
	for i, replicas := range slices.Concat(additional, pendingPods(cluster)) {
		g := &group{Replicas: replicas, ports: hostPorts(replicas.Pod), antiAffinity: antiAffinityOf(replicas.Pod), unsupported: unsupportedFeature(replicas.Pod)}
		m.groups, requests = append(m.groups, g), append(requests, requestsOf(g.Pod))
		m.storage.constrain(g, requests[i])
		maps.Copy(requested, requests[i])
	}
	m.resources = slices.Sorted(maps.Keys(requested))
	m.addNodes()
	for i, g := range m.groups {
		if ctx.Err() != nil {
			break
		}
		g.requests = m.vectorOf(requests[i])
		m.filter(g)
	}
	return m
}

func (m *model) addNodes() {
	pods := map[string][]*corev1.Pod{}
	for i := range m.cluster.Pods {
		pod := &m.cluster.Pods[i]
		pods[pod.Spec.NodeName] = append(pods[pod.Spec.NodeName], pod)
	}
	for i := range m.cluster.Nodes {
		n := &node{Node: &m.cluster.Nodes[i], index: i, demand: m.vectorOf(nil)}
		free := amountsOf(n.Status.Allocatable)
		maps.Copy(free, m.storage.freeAttachments(n.Name, pods[n.Name], m.resources))
		n.free = m.vectorOf(free)
		for _, pod := range pods[n.Name] {
			n.free.add(m.vectorOf(requestsOf(pod)), -1)
			n.ports = append(n.ports, hostPorts(pod)...)
			m.scheduled = append(m.scheduled, scheduledPod{pod, n, antiAffinityOf(pod)})
		}
		m.nodes = append(m.nodes, n)
	}
}

// pendingPods groups the pods of each ReplicaSet, because they share a template.
func pendingPods(cluster *Cluster) (pending []Replicas) {
	indexes := map[types.UID]int{}
	for i := range cluster.Pods {
		pod := &cluster.Pods[i]
		if pod.Spec.NodeName != "" || pod.DeletionTimestamp != nil {
			continue
		}
		if owner := metav1.GetControllerOfNoCopy(pod); owner != nil && owner.Kind == "ReplicaSet" {
			if index, found := indexes[owner.UID]; found {
				pending[index].Count++
				continue
			}
			indexes[owner.UID] = len(pending)
		}
		pending = append(pending, Replicas{pod, 1})
	}
	return pending
}

func requestsOf(pod *corev1.Pod) amounts {
	requests := amountsOf(podresource.PodRequests(pod, podresource.PodResourcesOptions{
		UseStatusResources: true, InPlacePodLevelResourcesVerticalScalingEnabled: true}))
	requests[corev1.ResourcePods] = 1
	return requests
}

func amountsOf(list corev1.ResourceList) amounts {
	result := make(amounts, len(list)+1)
	for name, quantity := range list {
		var scale resource.Scale
		if name == corev1.ResourceCPU {
			scale = resource.Milli
		}
		if result[name] = quantity.AsApproximateFloat64() * math.Pow10(-int(scale)); result[name] < 1<<53 {
			result[name] = float64(quantity.ScaledValue(scale))
		}
	}
	return result
}

func (m *model) vectorOf(a amounts) vector {
	v := make(vector, len(m.resources))
	for r, name := range m.resources {
		v[r] = max(0, a[name])
	}
	return v
}

func (v vector) add(other vector, times int) {
	for r := range v {
		v[r] += other[r] * float64(times)
	}
}

// eachNode is a topology key under which every node is its own domain. It is not a valid label key.
const eachNode = "<node>"

func (n *node) domain(topologyKey string) (name string, found bool) {
	if topologyKey == eachNode {
		return n.Name, true
	}
	name, found = n.Labels[topologyKey]
	return name, found
}
