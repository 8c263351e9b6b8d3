package capacity

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	podresource "k8s.io/component-helpers/resource"
	"k8s.io/utils/ptr"
)

// The cache of dry runs limits the load on the clusters' admission webhooks.
const dryRunCacheSize, dryRunTTL = 8192, 5 * time.Minute

var (
	errDryRunFailed   = errors.New("the cluster did not accept the pod in a dry run. The hub's log has the cause")
	errWebhookUnknown = errors.New("a mutating webhook may change the pod, and no dry run is possible before the failover. Keep spare capacity for sidecars")
)

type dryRunResult struct {
	pod *corev1.Pod
	err error
}

// dryRun implements admitter. It returns a pod as the cluster would store it, including injected sidecars.
func (t *target) dryRun(ctx context.Context, pod *corev1.Pod) (*corev1.Pod, error) {
	if !t.optedIn[pod.Namespace] {
		return pod, t.checkWebhooks(pod)
	}
	encoded, err := pod.Marshal()
	if err != nil {
		return pod, err
	}
	key := sha256.Sum256(append(encoded, t.cluster.UID...))
	if cached, found := t.dryRuns.Get(key); found {
		result := cached.(dryRunResult)
		return result.pod.DeepCopy(), result.err
	}
	result := dryRunResult{pod: pod}
	admitted, err := t.api.CoreV1().Pods(pod.Namespace).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	switch {
	case err == nil:
		admitted.ManagedFields, result.pod = nil, admitted
	case ctx.Err() != nil:
		return pod, ctx.Err()
	case isExpectedRejection(err):
		result.err = t.checkWebhooks(pod)
	default:
		t.Log.Warn("the dry run of a pod failed during a capacity check", "cluster", t.cluster.Name, "namespace", pod.Namespace, "error", err)
		result.err = errDryRunFailed
	}
	if err == nil || apierrors.IsForbidden(err) || apierrors.IsInvalid(err) || apierrors.IsBadRequest(err) {
		t.dryRuns.Add(key, result, dryRunTTL)
	}
	return result.pod.DeepCopy(), result.err
}

// isExpectedRejection recognizes the rejections that say nothing about the real pod. They differ only in their text.
func isExpectedRejection(err error) bool {
	return apierrors.IsForbidden(err) && slices.ContainsFunc([]string{
		"exceeded quota:", "status unknown for quota:", "failed quota:", // Package packing evaluates quotas.
		"error looking up service account", // The ServiceAccount arrives with the workload.
		"tripod.dev/blocked-claims",        // The failover unblocks the claims.
		`cannot create resource "pods"`,    // The agent lacks the permission, which the workload's controller has.
	}, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// checkWebhooks returns an error if a mutating webhook may apply to a pod. A namespace that does not exist yet may get any labels.
func (s *snapshot) checkWebhooks(pod *corev1.Pod) error {
	selects := func(selector *metav1.LabelSelector, set labels.Set) bool {
		parsed, err := metav1.LabelSelectorAsSelector(selector)
		return selector == nil || err != nil || parsed.Matches(set)
	}
	coversPods := func(r admissionv1.RuleWithOperations) bool {
		return sets.New(r.APIGroups...).HasAny("", "*") && sets.New(r.Resources...).HasAny("pods", "pods/*", "*", "*/*")
	}
	i := slices.IndexFunc(s.Namespaces, func(n corev1.Namespace) bool { return n.Name == pod.Namespace })
	for _, configuration := range s.webhooks {
		for _, w := range configuration.Webhooks {
			if slices.ContainsFunc(w.Rules, coversPods) && selects(w.ObjectSelector, pod.Labels) && (i < 0 || selects(w.NamespaceSelector, s.Namespaces[i].Labels)) {
				return errWebhookUnknown
			}
		}
	}
	return nil
}

// applyDefaults makes the changes of the API server and its built-in admission plugins that affect scheduling.
func (s *snapshot) applyDefaults(pod *corev1.Pod) {
	for _, containers := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range containers {
			s.defaultResources(pod.Namespace, &containers[i].Resources)
			for j, port := range containers[i].Ports {
				if pod.Spec.HostNetwork {
					containers[i].Ports[j].HostPort = port.ContainerPort
				}
			}
		}
	}
	for _, class := range s.runtimeClasses {
		if class.Name != ptr.Deref(pod.Spec.RuntimeClassName, "") {
			continue
		}
		if class.Overhead != nil {
			pod.Spec.Overhead = class.Overhead.PodFixed
		}
		if class.Scheduling != nil {
			pod.Spec.NodeSelector = labels.Merge(pod.Spec.NodeSelector, class.Scheduling.NodeSelector)
			pod.Spec.Tolerations = append(pod.Spec.Tolerations, class.Scheduling.Tolerations...)
		}
	}
	if r := pod.Spec.Resources; r != nil {
		fromContainers := podresource.AggregateContainerRequests(pod, podresource.PodResourcesOptions{})
		defaults := maps.Clone(r.Limits)
		maps.DeleteFunc(defaults, func(name corev1.ResourceName, _ resource.Quantity) bool { return !new(fromContainers[name]).IsZero() })
		r.Requests = withDefaults(r.Requests, defaults)
	}
}

func (s *snapshot) defaultResources(namespace string, r *corev1.ResourceRequirements) {
	r.Requests = withDefaults(r.Requests, r.Limits)
	for _, limitRange := range s.limitRanges {
		for _, limit := range limitRange.Spec.Limits {
			if limitRange.Namespace == namespace && limit.Type == corev1.LimitTypeContainer {
				r.Limits = withDefaults(r.Limits, limit.Default, limit.Max)
				r.Requests = withDefaults(r.Requests, limit.DefaultRequest, limit.Default, limit.Max, limit.Min)
			}
		}
	}
}

// withDefaults takes each resource from the first list that has it.
func withDefaults(lists ...corev1.ResourceList) corev1.ResourceList {
	merged := corev1.ResourceList{}
	for _, list := range slices.Backward(lists) {
		maps.Copy(merged, list)
	}
	return merged
}
