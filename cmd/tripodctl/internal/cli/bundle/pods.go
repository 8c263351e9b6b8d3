package bundle

import (
	"context"
	"encoding/json"
	"net/url"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	agentSelector = "app.kubernetes.io/name=tripod-agent"
	maxLogLines   = 20_000
	maxLogBytes   = 32 << 20
)

// cluster collects the agents of one cluster, and the guards in some of its namespaces.
func (c collector) cluster(ctx context.Context, name string, namespaces []string) {
	config, directory := rest.CopyConfig(c.Config), "clusters/"+url.PathEscape(name)
	config.Host += "/" + directory
	client, err := kubernetes.NewForConfig(config)
	if c.failed(directory, err) {
		return
	}
	agents, err := client.CoreV1().Pods(v1alpha1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: agentSelector})
	if c.failed(directory, err) {
		return // Every other request to this cluster would fail as slowly.
	}
	for _, pod := range agents.Items {
		c.pod(ctx, client, directory, &pod, pod.Spec.Containers, func(log string) string { return log })
	}
	for _, namespace := range slices.Compact(slices.Sorted(slices.Values(namespaces))) {
		pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if c.failed(directory+"/"+namespace, err) {
			continue
		}
		for _, pod := range pods.Items {
			guards := slices.DeleteFunc(slices.Clone(pod.Spec.Containers), func(c corev1.Container) bool {
				return !slices.ContainsFunc(slices.Concat(c.Command, c.Args), func(word string) bool { return path.Base(word) == "tripod-guard" })
			})
			if len(guards) > 0 {
				c.pod(ctx, client, directory, &pod, guards, guardLines)
			}
		}
	}
}

// pod adds a pod's status, which names its images, and the filtered logs of some containers. It
// leaves out the spec, whose environment may hold passwords.
func (c collector) pod(ctx context.Context, client kubernetes.Interface, directory string, pod *corev1.Pod,
	containers []corev1.Container, filter func(string) string) {
	directory = path.Join(directory, pod.Namespace, pod.Name)
	c.addObject(directory+"/status.yaml", map[string]any{"node": pod.Spec.NodeName, "status": pod.Status})
	for _, status := range pod.Status.ContainerStatuses {
		if !slices.ContainsFunc(containers, func(c corev1.Container) bool { return c.Name == status.Name }) {
			continue
		}
		for suffix, previous := range map[string]bool{".log": false, ".previous.log": true} {
			if previous && status.LastTerminationState.Terminated == nil || !previous && status.State.Waiting != nil {
				continue
			}
			options := &corev1.PodLogOptions{Container: status.Name, Previous: previous,
				SinceSeconds: new(max(1, int64(c.Since.Seconds()))), TailLines: new(int64(maxLogLines)), LimitBytes: new(int64(maxLogBytes))}
			log, err := client.CoreV1().Pods(pod.Namespace).GetLogs(pod.Name, options).DoRaw(ctx)
			if name := directory + "/" + status.Name + suffix; !c.failed(name, err) {
				c.addText(name, filter(string(log)))
			}
		}
	}
}

// guardLines keeps the guard's own lines. The database shares the log, and its lines may quote statements and rows.
func guardLines(log string) string {
	var kept strings.Builder
	for line := range strings.Lines(log) {
		var record struct{ Time, Level, Msg string }
		if json.Unmarshal([]byte(line), &record) == nil && record.Time != "" && record.Level != "" && record.Msg != "" {
			kept.WriteString(line)
		}
	}
	return kept.String()
}
