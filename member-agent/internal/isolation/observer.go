package isolation

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/internal/netprobe"
	"tripod.dev/tripod/member-agent/internal/isolation/plan"
)

const (
	logRetryInterval = 2 * time.Second
	// maxLineBytes is the part of a log line that is matched.
	maxLineBytes = 16 << 10
)

type observerKey struct {
	pod               types.UID
	ip, policyVersion string
	signature         int
}

// observer collects the evidence of one fault signature for one pod.
type observer struct {
	// stop is nil until a goroutine probes the pod or follows its log.
	stop      func()
	usedAt    time.Time
	restarts  int32
	condition conditionHistory

	mu          sync.Mutex // guards the fields below
	probes      plan.ProbeHistory
	occurrences plan.Occurrences
	following   bool
}

// observe returns a pod's signal for one signature of a policy.
func (i *isolator) observe(pod *corev1.Pod, policy *record.Policy, index int, now time.Time) (signal plan.Signal) {
	key := observerKey{pod.UID, pod.Status.PodIP, policy.Version, index}
	if i.observers[key] == nil {
		i.observers[key] = &observer{restarts: restartCount(pod)}
	}
	o := i.observers[key]
	o.usedAt = now
	o.mu.Lock()
	defer o.mu.Unlock()
	switch signature := policy.Pods.When[index]; {
	case signature.Probe != nil:
		// A starting pod is not faulty. The address of a pod in the host network would expose the node's ports.
		if o.stop == nil && isReady(pod) && pod.Status.PodIP != "" && !pod.Spec.HostNetwork {
			o.stop = i.spawn(func(ctx context.Context) { o.probe(ctx, pod.Status.PodIP, signature.Probe) })
		}
		signal = o.probes.Signal(now, signature.Probe)
	case signature.Log != nil:
		if o.stop == nil {
			o.stop = i.spawn(func(ctx context.Context) {
				o.followLog(ctx, i.client.CoreV1().Pods(pod.Namespace), pod, signature.Log, i.Log)
			})
		}
		signal = o.occurrences.Signal(now, signature.Log.FaultRate, plan.LogMatched, fmt.Sprintf("the log matched %q", signature.Log.Pattern))
		if !o.following {
			signal.HealthyAt = time.Time{}
		}
	case signature.Restarts != nil:
		for range min(restartCount(pod)-o.restarts, signature.Restarts.Count) {
			o.occurrences.Add(now, *signature.Restarts)
		}
		o.restarts = restartCount(pod)
		signal = o.occurrences.Signal(now, *signature.Restarts, plan.Restarted, "the pod's containers restarted")
	default:
		if node, err := i.cluster.nodes.Get(pod.Spec.NodeName); err == nil {
			signal = o.condition.observe(node, now, signature.NodeCondition)
		}
	}
	if !isReady(pod) {
		signal.HealthyAt = time.Time{}
	}
	return signal
}

func (i *isolator) stopUnusedObservers(now time.Time) {
	for key, o := range i.observers {
		if !o.usedAt.Equal(now) {
			if o.stop != nil {
				o.stop()
			}
			delete(i.observers, key)
		}
	}
}

func restartCount(pod *corev1.Pod) (n int32) {
	for _, container := range pod.Status.ContainerStatuses {
		n += container.RestartCount
	}
	return n
}

func (o *observer) update(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}

func (o *observer) probe(ctx context.Context, ip string, probe *v1alpha1.ProbeSignature) {
	url := "http://" + net.JoinHostPort(ip, fmt.Sprint(probe.Port)) + probe.Path
	wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(probe.TimeoutMillis)*time.Millisecond)
		defer cancel()
		start := time.Now()
		err := get(ctx, url)
		o.update(func() { o.probes.Add(start, time.Now(), err) })
	}, time.Duration(probe.EveryMillis)*time.Millisecond)
}

func get(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "tripod-probe")
	status, err := netprobe.HTTP(request, "", nil)
	if err != nil {
		return err
	}
	if status < http.StatusOK || status >= http.StatusBadRequest {
		return fmt.Errorf("HTTP status %d", status)
	}
	return nil
}

// followLog reads only new lines, so that no line counts twice after a reconnection.
func (o *observer) followLog(ctx context.Context, pods corev1client.PodInterface, pod *corev1.Pod, signature *v1alpha1.LogSignature, log *slog.Logger) {
	pattern, err := regexp.Compile(signature.Pattern)
	if err != nil {
		return // The hub has validated the pattern.
	}
	options := &corev1.PodLogOptions{Container: cmp.Or(signature.Container, pod.Spec.Containers[0].Name), Follow: true, TailLines: new(int64(0))}
	var warn sync.Once
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		stream, err := pods.GetLogs(pod.Name, options).Stream(ctx)
		if err != nil {
			warn.Do(func() {
				log.Warn("cannot follow a pod's log; retrying", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
			})
			return
		}
		defer stream.Close()
		o.update(func() { o.following = true })
		matchLines(stream, pattern, func() { o.update(func() { o.occurrences.Add(time.Now(), signature.FaultRate) }) })
		o.update(func() { o.following = false })
	}, logRetryInterval)
}

func matchLines(stream io.Reader, pattern *regexp.Regexp, matched func()) {
	reader := bufio.NewReaderSize(stream, maxLineBytes)
	for continued := false; ; {
		line, incomplete, err := reader.ReadLine()
		if err != nil {
			return
		}
		if !continued && pattern.Match(line) {
			matched()
		}
		continued = incomplete
	}
}
