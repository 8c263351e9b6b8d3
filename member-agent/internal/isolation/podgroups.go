package isolation

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
)

// podPolicy is a policy with its parsed selector.
type podPolicy struct {
	*record.Policy
	selector labels.Selector
}

func (p podPolicy) selects(pod *corev1.Pod) bool { return p.selector.Matches(labels.Set(pod.Labels)) }

// podGroups returns the running pods of the watched namespaces, and starts their observers.
func (i *isolator) podGroups(now time.Time) (groups []*group) {
	policies, isolated := i.podPolicies(), i.outOfService()
	for namespace, c := range i.namespaces {
		if c.grouped = c.synced(); !c.grouped {
			continue
		}
		pods, _ := c.pods.List(labels.Everything()) // A lister does not fail.
		slices.SortFunc(pods, func(a, b *corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
		byController := map[types.UID][]*corev1.Pod{}
		for _, pod := range pods {
			if pod.Status.Phase == corev1.PodRunning && pod.DeletionTimestamp == nil && !isolated[pod.UID] && pod.Labels[record.LabelIsolated] == "" {
				byController[controllerOf(pod)] = append(byController[controllerOf(pod)], pod)
			}
		}
		requested := i.countRecords(func(r *record.Record) bool { return r.Namespace == namespace && r.Status.Phase == "" }) > 0
		for _, pods := range byController {
			g := i.podGroup(pods, policies[namespace], now)
			if requested || slices.ContainsFunc(g.members, plan.Member.Faulty) { // Matching all Services in every pass would be expensive.
				c.addServices(g, pods)
				groups = append(groups, g)
			}
		}
	}
	return groups
}

// podPolicies returns the policies of the namespaces that are opted in. The hub has validated their selectors.
func (i *isolator) podPolicies() map[string][]podPolicy {
	policies := map[string][]podPolicy{}
	for _, p := range i.policies {
		if p.Pods == nil || i.cluster.checkOptIn(p.Namespace, p.NamespaceUID) != "" {
			continue
		}
		if selector, err := metav1.LabelSelectorAsSelector(&p.Pods.Selector); err == nil {
			policies[p.Namespace] = append(policies[p.Namespace], podPolicy{p, selector})
		}
	}
	return policies
}

// podGroup applies the first policy that selects one of a controller's pods.
func (i *isolator) podGroup(pods []*corev1.Pod, policies []podPolicy, now time.Time) *group {
	g := &group{kind: v1alpha1.IsolatePod, namespace: pods[0].Namespace, id: controllerOf(pods[0]), uids: map[string]types.UID{}}
	for _, pod := range pods {
		g.members, g.uids[pod.Name] = append(g.members, plan.Member{Name: pod.Name, Serving: isReady(pod), Irreplaceable: whyIrreplaceable(pod)}), pod.UID
	}
	index := slices.IndexFunc(policies, func(p podPolicy) bool { return slices.ContainsFunc(pods, p.selects) })
	if index < 0 {
		return g
	}
	policy := policies[index]
	for n, pod := range pods {
		g.members[n].Signals = make([]plan.Signal, len(policy.Pods.When))
		if policy.selects(pod) {
			for signature := range policy.Pods.When {
				g.members[n].Signals[signature] = i.observe(pod, policy.Policy, signature, now)
			}
		}
	}
	window := time.Duration(policy.Pods.WindowSeconds) * time.Second
	used := i.countRecords(func(r *record.Record) bool {
		tookEffect := r.OutOfService() || r.Status.IsolatedAt != nil
		return r.Group == g.id && tookEffect && now.Sub(r.DecidedAt) < window
	})
	g.policy, g.remaining = policy.Policy, plan.Budget(len(pods), policy.Pods.AtMostPercent)-used
	return g
}

func (c *namespaceCache) addServices(g *group, pods []*corev1.Pod) {
	services, _ := c.services.List(labels.Everything())
	for n, pod := range pods {
		for _, service := range services {
			if len(service.Spec.Selector) > 0 && labels.ValidatedSetSelector(service.Spec.Selector).Matches(labels.Set(pod.Labels)) {
				g.members[n].Services = append(g.members[n].Services, service.Name)
			}
		}
	}
}

// controllerOf returns the pod's own UID if it has no controller.
func controllerOf(pod *corev1.Pod) types.UID {
	if owner := metav1.GetControllerOfNoCopy(pod); owner != nil {
		return owner.UID
	}
	return pod.UID
}

func isReady(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil &&
		slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue })
}

// whyIrreplaceable is empty for a stateless pod, whose replacement can safely run beside it.
func whyIrreplaceable(pod *corev1.Pod) string {
	if owner := metav1.GetControllerOfNoCopy(pod); owner == nil || owner.Kind != "ReplicaSet" || owner.APIVersion != "apps/v1" {
		return "only a ReplicaSet can replace a pod that is kept. Restart the pod, or switch its database over"
	}
	if slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil && !v.PersistentVolumeClaim.ReadOnly }) {
		return "it would write to the same PersistentVolumeClaim as its replacement. Restart the pod instead"
	}
	return ""
}
