package analysis

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/release/releaseorder"
)

const (
	// requestTimeout limits each request to an API server, and each Prometheus query.
	requestTimeout   = 10 * time.Second
	maxResponseBytes = 1 << 20
)

// target is a Placement's namespace in one cluster.
type target struct {
	cluster string
	// namespace is the hub's object.
	namespace *corev1.Namespace
	api       kubernetes.Interface
	host      string
	transport http.RoundTripper
}

// connect returns a target only if the requester may use the cluster, and the cluster lets the hub act in the task's namespace.
func (a Analyzer) connect(ctx context.Context, task releaseorder.Task, cluster string) (_ *target, err error) {
	name := releaseorder.PlacementOf(task.Order, task.Application).Namespace
	if v1alpha1.ReservedNamespace(name) {
		return nil, fmt.Errorf("checks and migrations are not allowed in namespace %s, which belongs to Kubernetes or to Tripod", name)
	}
	if !releaseorder.MayUse(task.Order, task.Application, cluster) {
		return nil, fmt.Errorf("the order may not run checks or migrations in cluster %s, because user %q could not use that cluster when creating the order",
			cluster, task.Order.Spec.Requester)
	}
	config := a.RESTConfig(cluster)
	t := &target{cluster: cluster, namespace: &corev1.Namespace{}, host: config.Host}
	if err := a.Hub.Get(ctx, client.ObjectKey{Name: name}, t.namespace); err != nil {
		return nil, fmt.Errorf("the hub cannot read its namespace %s (%w)", name, err)
	}
	if t.transport, err = rest.TransportFor(config); err != nil {
		return nil, err
	}
	if t.api, err = kubernetes.NewForConfigAndClient(config, &http.Client{Transport: t.transport, Timeout: requestTimeout}); err != nil {
		return nil, err
	}
	switch err := clusterjob.CheckOptIn(ctx, t.api, t.namespace); {
	case errors.Is(err, clusterjob.ErrNotOptedIn):
		return nil, fmt.Errorf("in cluster %s, %w", cluster, err)
	case err != nil:
		return nil, t.cannot("read namespace "+name, err)
	}
	return t, nil
}

func (t *target) cannot(action string, err error) error {
	return fmt.Errorf("the hub cannot %s in cluster %s (%w)", action, t.cluster, err)
}

// pods returns the selected pods that are not terminating, sorted by name.
func (t *target) pods(ctx context.Context, selectors ...string) (pods []corev1.Pod, _ error) {
	for _, selector := range selectors {
		if selector == "" { // It would select the pods of other applications.
			continue
		}
		list, err := t.api.CoreV1().Pods(t.namespace.Name).List(ctx, metav1.ListOptions{LabelSelector: selector})
		if err != nil {
			return nil, t.cannot("list pods", err)
		}
		pods = append(pods, list.Items...)
	}
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil })
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	return slices.CompactFunc(pods, func(a, b corev1.Pod) bool { return a.Name == b.Name }), nil
}

// readyPods returns at least one pod, or an error.
func (t *target) readyPods(ctx context.Context, selectors []string) ([]corev1.Pod, error) {
	pods, err := t.pods(ctx, selectors...)
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !hasCondition(&pod, corev1.PodReady) })
	if err == nil && len(pods) == 0 {
		err = fmt.Errorf("none of the measured pods in cluster %s is ready", t.cluster)
	}
	return pods, err
}

func hasCondition(pod *corev1.Pod, kind corev1.PodConditionType) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind && c.Status == corev1.ConditionTrue })
}

// response is an answer of the API server's proxy. The body may be truncated.
type response struct {
	code   int
	header http.Header
	body   []byte
}

// get sends one request to the API server. Unlike client-go, it does not retry error responses, and it follows no
// redirect, with which a pod could send the agent's permissions to another path or cluster.
func (t *target) get(ctx context.Context, path string) (response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, t.host+path, nil)
	if err != nil {
		return response{}, err
	}
	answer, err := t.transport.RoundTrip(request)
	if err != nil {
		return response{}, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes))
	return response{answer.StatusCode, answer.Header, body}, err
}

// apiError returns the message of a Kubernetes Status, which the API server or the agent has sent. Otherwise it is empty.
func (r response) apiError() string {
	var status metav1.Status
	if json.Unmarshal(r.body, &status) != nil || status.Kind != "Status" || status.APIVersion != "v1" {
		return ""
	}
	return status.Message
}
