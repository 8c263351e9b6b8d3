package packing

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
)

// affinityTerm is a parsed, required PodAffinityTerm.
type affinityTerm struct {
	topologyKey                 string
	namespaces                  []string
	selector, namespaceSelector labels.Selector
}

func requiredTerms(pod *corev1.Pod) (affinity, antiAffinity []corev1.PodAffinityTerm) {
	if a := pod.Spec.Affinity; a != nil && a.PodAffinity != nil {
		affinity = a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	if a := pod.Spec.Affinity; a != nil && a.PodAntiAffinity != nil {
		antiAffinity = a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	}
	return affinity, antiAffinity
}

func antiAffinityOf(pod *corev1.Pod) []affinityTerm {
	_, terms := requiredTerms(pod)
	return parseTerms(pod, terms)
}

func parseTerms(pod *corev1.Pod, terms []corev1.PodAffinityTerm) (parsed []affinityTerm) {
	for _, t := range terms {
		selector := parseSelector(t.LabelSelector)
		if pod.UID == "" { // The API server has merged the keys into the selectors of stored pods.
			selector = withLabelKeys(withLabelKeys(selector, pod, selection.In, t.MatchLabelKeys), pod, selection.NotIn, t.MismatchLabelKeys)
		}
		if len(t.Namespaces) == 0 && t.NamespaceSelector == nil {
			t.Namespaces = []string{pod.Namespace}
		}
		parsed = append(parsed, affinityTerm{t.TopologyKey, t.Namespaces, selector, parseSelector(t.NamespaceSelector)})
	}
	return parsed
}

func parseSelector(s *metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil { // An API server does not store such a pod.
		return labels.Nothing()
	}
	return selector
}

func withLabelKeys(selector labels.Selector, pod *corev1.Pod, operator selection.Operator, keys []string) labels.Selector {
	for _, key := range keys {
		value, found := pod.Labels[key]
		if requirement, err := labels.NewRequirement(key, operator, []string{value}); found && err == nil {
			selector = selector.Add(*requirement)
		}
	}
	return selector
}

// selectsUnknownLabel reports whether a selector depends on a label that the pod's controller may still add.
func selectsUnknownLabel(pod *corev1.Pod) bool {
	var keys []string
	for _, t := range slices.Concat(requiredTerms(pod)) {
		keys = slices.Concat(keys, t.MatchLabelKeys, t.MismatchLabelKeys)
	}
	for _, c := range pod.Spec.TopologySpreadConstraints {
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			keys = append(keys, c.MatchLabelKeys...)
		}
	}
	return slices.ContainsFunc(keys, func(key string) bool { return !labels.Set(pod.Labels).Has(key) })
}

func (m *model) matches(t affinityTerm, pod *corev1.Pod) bool {
	return (slices.Contains(t.namespaces, pod.Namespace) || t.namespaceSelector.Matches(m.namespaceLabels[pod.Namespace])) &&
		t.selector.Matches(labels.Set(pod.Labels))
}

// matchingKeys returns the topology keys of the terms that match a pod.
func (m *model) matchingKeys(terms []affinityTerm, pod *corev1.Pod) (keys []string) {
	for _, t := range terms {
		if m.matches(t, pod) {
			keys = append(keys, t.topologyKey)
		}
	}
	return keys
}

// conflictKeys returns the topology keys in whose domains a pod of one group excludes the pods of the other.
func (m *model) conflictKeys(a, b *group) []string {
	keys := append(m.matchingKeys(a.antiAffinity, b.Pod), m.matchingKeys(b.antiAffinity, a.Pod)...)
	if portsConflict(a.ports, b.ports) {
		keys = append(keys, eachNode)
	}
	return keys
}

// domainSet holds the names of topology domains by topology key.
type domainSet map[string]map[string]bool

func (s domainSet) add(n *node, keys ...string) {
	for _, key := range keys {
		if name, found := n.domain(key); found {
			if s[key] == nil {
				s[key] = map[string]bool{}
			}
			s[key][name] = true
		}
	}
}

func (s domainSet) has(n *node, key string) bool {
	name, found := n.domain(key)
	return found && s[key][name]
}

func (s domainSet) contains(n *node) bool {
	for key := range s {
		if s.has(n, key) {
			return true
		}
	}
	return false
}

// repelledDomains applies anti-affinity between a group and the scheduled pods, in both directions.
func (m *model) repelledDomains(g *group) domainSet {
	repelled := domainSet{}
	for _, pod := range m.scheduled {
		repelled.add(pod.node, m.matchingKeys(g.antiAffinity, pod.Pod)...)
		repelled.add(pod.node, m.matchingKeys(pod.antiAffinity, g.Pod)...)
	}
	return repelled
}

type podAffinity struct {
	terms     []affinityTerm
	satisfied domainSet
	// matchesUnscheduled is true if more domains may satisfy the terms later.
	matchesUnscheduled bool
}

// podAffinityOf follows the scheduler, which counts only pods that match all terms.
func (m *model) podAffinityOf(g *group) podAffinity {
	terms, _ := requiredTerms(g.Pod)
	if len(terms) == 0 {
		return podAffinity{}
	}
	a := podAffinity{terms: parseTerms(g.Pod, terms), satisfied: domainSet{}}
	for _, pod := range m.scheduled {
		if keys := m.matchingKeys(a.terms, pod.Pod); len(keys) == len(terms) {
			a.satisfied.add(pod.node, keys...)
		}
	}
	a.matchesUnscheduled = slices.ContainsFunc(m.groups, func(other *group) bool { return len(m.matchingKeys(a.terms, other.Pod)) == len(terms) })
	return a
}

func (a podAffinity) satisfiedOn(n *node) bool {
	return !slices.ContainsFunc(a.terms, func(t affinityTerm) bool { return !a.satisfied.has(n, t.topologyKey) })
}
