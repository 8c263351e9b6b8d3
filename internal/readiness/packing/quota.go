package packing

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	podresource "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"
)

// usage has the resource names of a ResourceQuota.
type usage corev1.ResourceList

func (u usage) add(quantity resource.Quantity, times int, names ...corev1.ResourceName) {
	for _, name := range names {
		total := quantity.DeepCopy()
		total.Mul(int64(times))
		total.Add(u[name])
		u[name] = total
	}
}

func (u usage) addPods(r Replicas) {
	u.add(resource.MustParse("1"), r.Count, "pods", "count/pods")
	for name, quantity := range podresource.PodRequests(r.Pod, podresource.PodResourcesOptions{}) {
		u.add(quantity, r.Count, name, "requests."+name)
	}
	for name, quantity := range podresource.PodLimits(r.Pod, podresource.PodResourcesOptions{}) {
		u.add(quantity, r.Count, "limits."+name)
	}
}

func (u usage) addClaims(claim *corev1.PersistentVolumeClaim, class string, count int) {
	prefix := corev1.ResourceName(class + ".storageclass.storage.k8s.io/")
	u.add(resource.MustParse("1"), count, "persistentvolumeclaims", "count/persistentvolumeclaims", prefix+"persistentvolumeclaims")
	u.add(*claim.Spec.Resources.Requests.Storage(), count, "requests.storage", prefix+"requests.storage")
}

// checkQuotas rejects all groups that share an exceeded quota, because any of them may be the last to arrive.
func (m *model) checkQuotas() {
	for i := range m.cluster.Quotas {
		quota := &m.cluster.Quotas[i]
		groups, needed := m.additionalUsage(quota)
		for _, name := range slices.Sorted(maps.Keys(quota.Spec.Hard)) {
			additional, limit, total := needed[name], quota.Spec.Hard[name], quota.Status.Used[name].DeepCopy()
			total.Add(additional)
			for _, g := range groups {
				if omitsResource(g.Pod, name) {
					g.rejection = fmt.Sprintf("ResourceQuota %s requires every container to specify %s. Specify it, or add a LimitRange", quota.Name, name)
				} else if !additional.IsZero() && total.Cmp(limit) > 0 {
					g.rejection = fmt.Sprintf("ResourceQuota %s limits %s to %s, which leaves no room for %s more. Raise the quota", quota.Name, name, &limit, &additional)
				}
			}
		}
	}
}

func (m *model) additionalUsage(quota *corev1.ResourceQuota) (groups []*group, needed usage) {
	var scopes []corev1.ScopedResourceSelectorRequirement
	for _, name := range quota.Spec.Scopes {
		scopes = append(scopes, corev1.ScopedResourceSelectorRequirement{ScopeName: name, Operator: corev1.ScopeSelectorOpExists})
	}
	if quota.Spec.ScopeSelector != nil {
		scopes = append(scopes, quota.Spec.ScopeSelector.MatchExpressions...)
	}
	needed = usage{}
	for _, g := range m.groups[:m.additional] {
		if g.Pod.Namespace != quota.Namespace || slices.ContainsFunc(scopes, func(s corev1.ScopedResourceSelectorRequirement) bool { return !inScope(g.Pod, s) }) {
			continue
		}
		groups = append(groups, g)
		needed.addPods(g.Replicas)
		for _, claim := range claimsPerPod(g.Pod) {
			needed.addClaims(claim, m.storage.classOf(claim), g.Count)
		}
	}
	for i := range m.cluster.NewClaims {
		if claim := &m.cluster.NewClaims[i]; claim.Namespace == quota.Namespace {
			needed.addClaims(claim, m.storage.classOf(claim), 1)
		}
	}
	return groups, needed
}

// omitsResource follows quota admission, which requires explicit values only for CPU and memory.
func omitsResource(pod *corev1.Pod, limited corev1.ResourceName) bool {
	name, isLimit := strings.CutPrefix(strings.TrimPrefix(string(limited), "requests."), "limits.")
	if name != "cpu" && name != "memory" || podresource.IsPodLevelResourcesSet(pod) {
		return false
	}
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		values := c.Resources.Requests
		if isLimit {
			values = c.Resources.Limits
		}
		_, found := values[corev1.ResourceName(name)]
		return !found
	})
}

func inScope(pod *corev1.Pod, s corev1.ScopedResourceSelectorRequirement) bool {
	switch s.ScopeName {
	case corev1.ResourceQuotaScopeTerminating, corev1.ResourceQuotaScopeNotTerminating:
		return (pod.Spec.ActiveDeadlineSeconds != nil) == (s.ScopeName == corev1.ResourceQuotaScopeTerminating)
	case corev1.ResourceQuotaScopeBestEffort, corev1.ResourceQuotaScopeNotBestEffort:
		options := podresource.PodResourcesOptions{ExcludeOverhead: true}
		requests, limits := podresource.PodRequests(pod, options), podresource.PodLimits(pod, options)
		bestEffort := requests.Cpu().IsZero() && requests.Memory().IsZero() && limits.Cpu().IsZero() && limits.Memory().IsZero()
		return bestEffort == (s.ScopeName == corev1.ResourceQuotaScopeBestEffort)
	case corev1.ResourceQuotaScopePriorityClass:
		if len(s.Values) == 0 {
			return (pod.Spec.PriorityClassName != "") == (s.Operator == corev1.ScopeSelectorOpExists)
		}
		return slices.Contains(s.Values, pod.Spec.PriorityClassName) == (s.Operator == corev1.ScopeSelectorOpIn)
	case corev1.ResourceQuotaScopeCrossNamespacePodAffinity:
		return hasCrossNamespaceAffinity(pod)
	}
	return false
}

func hasCrossNamespaceAffinity(pod *corev1.Pod) bool {
	terms, affinity := slices.Concat(requiredTerms(pod)), ptr.Deref(pod.Spec.Affinity, corev1.Affinity{})
	for _, preferred := range slices.Concat(ptr.Deref(affinity.PodAffinity, corev1.PodAffinity{}).PreferredDuringSchedulingIgnoredDuringExecution,
		ptr.Deref(affinity.PodAntiAffinity, corev1.PodAntiAffinity{}).PreferredDuringSchedulingIgnoredDuringExecution) {
		terms = append(terms, preferred.PodAffinityTerm)
	}
	return slices.ContainsFunc(terms, func(t corev1.PodAffinityTerm) bool { return len(t.Namespaces) > 0 || t.NamespaceSelector != nil })
}
