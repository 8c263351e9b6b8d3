package analysis

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/workqueue"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/retry"
)

const (
	concurrentRequests = 8
	// labelServing is "false" on a pod that its agent has taken out of service.
	labelServing = "tripod.dev/serving"
	// proxyErrorPrefix begins the API server's message about its connection to a pod (apimachinery/pkg/util/proxy).
	proxyErrorPrefix = "error trying to reach service: "
)

// outcome is the result of one request.
type outcome struct {
	pod *corev1.Pod
	// failure says what the pod did wrong, and err why the request shows nothing about the pod.
	failure string
	err     error
}

func (o outcome) unsuccessful() bool { return o.failure != "" || o.err != nil }

// prober takes one measurement of an HTTP check.
type prober struct {
	*target
	check *v1alpha1.HTTPCheck
	// stable selects the stable pods of the same cluster. hadData is that of the task.
	stable  []string
	hadData bool
}

// probePods measures the share of failed requests.
func (p prober) probePods(ctx context.Context, selectors []string) (sample, error) {
	t, check := p.target, p.check
	pods, err := t.readyPods(ctx, selectors)
	if err != nil {
		return sample{}, err
	}
	if pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.Spec.HostNetwork }); len(pods) == 0 {
		return sample{}, errors.New("an HTTP check may not call pods with hostNetwork, whose ports belong to the node. Use a Prometheus or Job check")
	}
	if slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return declaresPort(pod, check.Port) }) { // The others belong to workloads such as workers.
		pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return !declaresPort(pod, check.Port) })
	}
	outcomes, first := make([]outcome, check.Requests), rand.IntN(len(pods)) // There may be more pods than requests.
	workqueue.ParallelizeUntil(ctx, concurrentRequests, len(outcomes), func(i int) {
		o := &outcomes[i]
		o.pod = &pods[(first+i)%len(pods)]
		o.failure, o.err = p.probe(ctx, o.pod)
	})
	if err := ctx.Err(); err != nil {
		return sample{}, t.cannot("finish the HTTP check", err)
	}
	if slices.ContainsFunc(outcomes, outcome.unsuccessful) {
		current, err := t.pods(ctx, selectors...)
		if err != nil {
			return sample{}, err
		}
		outcomes = slices.DeleteFunc(outcomes, func(o outcome) bool { return wasStopped(o.pod, current) })
	}
	return failedShare(t, outcomes)
}

func declaresPort(pod corev1.Pod, port int32) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == port })
	})
}

// wasStopped reports whether a pod has been deleted or is being updated in place, which explains its failures.
func wasStopped(pod *corev1.Pod, current []corev1.Pod) bool {
	i := slices.IndexFunc(current, func(other corev1.Pod) bool { return other.UID == pod.UID })
	return i < 0 || current[i].Labels[labelServing] == "false" && !hasCondition(&current[i], corev1.PodReady)
}

func failedShare(t *target, outcomes []outcome) (s sample, _ error) {
	if len(outcomes) == 0 {
		return s, fmt.Errorf("the measured pods in cluster %s were stopped during the measurement", t.cluster)
	}
	failed := 0
	for _, o := range outcomes {
		if o.err != nil {
			return sample{}, t.cannot("send a request to pod "+o.pod.Name, o.err)
		}
		if o.failure != "" {
			failed++
			s.detail = fmt.Sprintf("Of %d requests, %d failed. Pod %s %s", len(outcomes), failed, o.pod.Name, o.failure)
		}
	}
	s.value = float64(failed) / float64(len(outcomes))
	return s, nil
}

// probe sends one request. A timeout alone does not tell a slow pod from a slow tunnel or a NetworkPolicy, so it is a
// failure only if the path to the pod worked while the request was waiting.
func (p prober) probe(ctx context.Context, pod *corev1.Pod) (failure string, _ error) {
	t, check := p.target, p.check
	timeout := time.Duration(check.TimeoutSeconds) * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var reachable atomic.Bool
	var control sync.WaitGroup
	for _, works := range []func() bool{func() bool { return isReachable(ctx, t, pod, check.Port) }, func() bool { return p.othersRespond(ctx) }} {
		control.Go(func() {
			if retry.Sleep(ctx, timeout/2) == nil {
				reachable.CompareAndSwap(false, works())
			}
		})
	}
	answer, err := t.get(ctx, proxyPath("http", pod, check.Port)+check.Path)
	cancel()
	control.Wait()
	switch timedOut := errors.Is(err, context.DeadlineExceeded); {
	case timedOut && reachable.Load():
		return fmt.Sprintf("did not respond within %v", timeout), nil
	case timedOut:
		return "", fmt.Errorf("port %d did not respond within %v; check that the API server may connect to the pod", check.Port, timeout)
	case err != nil:
		return "", err
	}
	return classify(answer, pod)
}

func proxyPath(scheme string, pod *corev1.Pod, port int32) string {
	return fmt.Sprintf("/api/v1/namespaces/%s/pods/%s:%s:%d/proxy", pod.Namespace, scheme, pod.Name, port)
}

// isReachable asks the API server for a TLS handshake, which an HTTP server rejects without calling the application.
func isReachable(ctx context.Context, t *target, pod *corev1.Pod, port int32) bool {
	answer, _ := t.get(ctx, proxyPath("https", pod, port)+"/")
	message := answer.apiError()
	return strings.HasPrefix(message, proxyErrorPrefix+"tls: ") || connectionFailure(message, pod) != ""
}

// othersRespond covers a process that hangs completely, and so does not even reject a handshake. It is true if a stable
// pod responds, or if the API server does and the measured pods were reachable before.
func (p prober) othersRespond(ctx context.Context) bool {
	if p.hadData {
		_, err := p.api.CoreV1().Namespaces().Get(ctx, p.namespace.Name, metav1.GetOptions{})
		return err == nil
	}
	pods, _ := p.readyPods(ctx, p.stable) // Without them, nothing is known.
	i := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return !pod.Spec.HostNetwork })
	if i < 0 {
		return false
	}
	answer, err := p.get(ctx, proxyPath("http", &pods[i], p.check.Port)+p.check.Path)
	if err == nil {
		_, err = classify(answer, &pods[i])
	}
	return err == nil
}

// classify tells a pod's response from that of the API server, the agent or a load balancer between them.
func classify(r response, pod *corev1.Pod) (failure string, _ error) {
	message := r.apiError()
	switch failure := connectionFailure(message, pod); {
	case r.code >= 200 && r.code < 300:
		return "", nil
	case failure != "":
		return failure, nil
	case message != "":
		return "", errors.New(message)
	case r.header.Get("Audit-Id") == "" || isThrottled(r): // The API server adds this header to every response.
		return "", fmt.Errorf("the API server did not forward the request, and the HTTP status was %d", r.code)
	}
	return fmt.Sprintf("responded with HTTP status %d", r.code), nil
}

// isThrottled recognizes the plain-text responses of an API server that is overloaded, starting or stopping.
func isThrottled(r response) bool {
	return r.code == http.StatusTooManyRequests &&
		(string(r.body) == "Too many requests, please try again later.\n" || bytes.HasPrefix(r.body, []byte("The apiserver ")))
}

// connectionFailure describes a proxy error that the pod has caused, and is empty for all others. An error with another
// address comes from the API server's egress proxy.
func connectionFailure(message string, pod *corev1.Pod) string {
	cause, ofProxy := strings.CutPrefix(message, proxyErrorPrefix)
	ofPod := strings.Contains(cause, pod.Status.PodIP+":") || strings.Contains(cause, pod.Status.PodIP+"]:")
	switch {
	case !ofProxy:
	case ofPod && strings.Contains(cause, "connection refused"):
		return "refused the connection"
	case ofPod && strings.Contains(cause, "connection reset"), cause == "EOF", cause == "unexpected EOF":
		return "closed the connection without a response"
	case strings.Contains(cause, "malformed "):
		return "sent a response that is not valid HTTP"
	}
	return ""
}
