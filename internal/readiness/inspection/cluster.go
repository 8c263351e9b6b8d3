package inspection

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

const maxResponseBytes = 1 << 20

var errPending = errors.New("the prober is not running")

// cluster is the connection to one member cluster, with the agent's permissions.
type cluster struct {
	kubernetes.Interface
	name   string
	config *rest.Config
	key    ed25519.PrivateKey
}

func (c *controller) connect(ctx context.Context, name string) (*cluster, error) {
	object := get[v1alpha1.Cluster](c.clusters, "", name)
	if object == nil || meta.IsStatusConditionFalse(object.Status.Conditions, v1alpha1.ConditionLeased) {
		return nil, errors.New("the cluster is not connected to the hub. See `tripodctl clusters`")
	}
	key, err := c.keys.loadOrCreate(ctx)
	if err != nil {
		return nil, err
	}
	api, err := c.Clusters.Clientset(name)
	return &cluster{Interface: api, name: name, config: c.Clusters.RESTConfig(name), key: key}, err
}

// inClusters inspects clusters concurrently. An error becomes the cluster's only result.
func (c *controller) inClusters(ctx context.Context, names []string, inspect func(context.Context, *cluster) ([]matrix.Result, error)) []matrix.Result {
	results := make([][]matrix.Result, len(names))
	workqueue.ParallelizeUntil(ctx, concurrentClusters, len(names), func(i int) {
		ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
		defer cancel()
		member, err := c.connect(ctx, names[i])
		if err == nil {
			results[i], err = inspect(ctx, member)
		}
		if err != nil {
			results[i] = []matrix.Result{unavailable(err)}
		}
		for j := range results[i] {
			r := &results[i][j]
			r.Cluster, r.Message = names[i], fmt.Sprintf("%.512s", r.Message)
		}
	})
	return slices.Concat(results...)
}

func unavailable(err error) matrix.Result {
	if errors.Is(err, errPending) {
		return matrix.Unknown("", reasonProberPending, err.Error())
	}
	return matrix.Unknown("", reasonProberUnavailable, err.Error())
}

// pods returns the pods of a prober's workload, sorted by node. It omits pods whose ports belong to the node.
func (c *cluster) pods(ctx context.Context, workload metav1.Object) ([]corev1.Pod, error) {
	list, err := c.CoreV1().Pods(workload.GetNamespace()).List(ctx, metav1.ListOptions{LabelSelector: labelProber + "=" + workload.GetName()})
	if err != nil {
		return nil, fmt.Errorf("cannot list the prober pods: %w", err)
	}
	pods := slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || pod.Spec.HostNetwork || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
	})
	slices.SortStableFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(a.Spec.NodeName, b.Spec.NodeName) })
	return pods, nil
}

func checkRunning(pod *corev1.Pod) error {
	state := string(pod.Status.Phase)
	for _, container := range pod.Status.ContainerStatuses {
		if waiting := container.State.Waiting; waiting != nil {
			state = waiting.Reason
		}
	}
	if state != string(corev1.PodRunning) {
		return fmt.Errorf("%w: pod %s/%s is in state %s. If this persists, check its Events, and that the agent has the hub's version",
			errPending, pod.Namespace, pod.Name, state)
	}
	return nil
}

// probe runs a request in a pod. The results begin with that of the probe Prober.
func (c *cluster) probe(ctx context.Context, pod *corev1.Pod, request prober.Request) (_ []matrix.Result, skew time.Duration, _ error) {
	if err := checkRunning(pod); err != nil {
		return nil, 0, err
	}
	request.PodUID = pod.UID
	sentAt := time.Now()
	response, err := c.send(ctx, pod, request)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot query prober pod %s/%s: %w. Check that the API server can reach its port %d", pod.Namespace, pod.Name, err, prober.Port)
	}
	results := []matrix.Result{{Probe: v1alpha1.InspectProber, State: v1alpha1.InspectionPassed}}
	for i, r := range response.Results { // Users of the namespace can replace the pod, so the hub bounds what it stores.
		r.Probe, r.Name = request.Targets[i].Probe, request.Targets[i].Name
		r.Reason, r.SourceAddress = fmt.Sprintf("%.63s", r.Reason), fmt.Sprintf("%.45s", r.SourceAddress)
		if matrix.Fails(r) && r.State != v1alpha1.InspectionFailed {
			r.State = v1alpha1.InspectionUnknown
		}
		results = append(results, r)
	}
	return results, clockSkew(sentAt, response, time.Now()), nil
}

// send calls the transport directly, because a client would follow a pod's redirect with the agent's permissions.
func (c *cluster) send(ctx context.Context, pod *corev1.Pod, request prober.Request) (decoded prober.Response, _ error) {
	url := fmt.Sprintf("%s/api/v1/namespaces/%s/pods/%s:%d/proxy%s", c.config.Host, pod.Namespace, pod.Name, prober.Port, prober.Path)
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return decoded, err
	}
	get.Header.Set(prober.Header, request.Sign(c.key))
	response, err := c.config.Transport.RoundTrip(get)
	if err != nil {
		return decoded, err
	}
	defer response.Body.Close()
	body := json.NewDecoder(io.LimitReader(response.Body, maxResponseBytes))
	if response.StatusCode != http.StatusOK {
		var status metav1.Status
		_ = body.Decode(&status) // Only the API server's own errors have a Status.
		return decoded, errors.New(cmp.Or(status.Message, response.Status))
	}
	if err = body.Decode(&decoded); err == nil && len(decoded.Results) != len(request.Targets) {
		err = fmt.Errorf("the response has %d results for %d probes", len(decoded.Results), len(request.Targets))
	}
	return decoded, err
}

// clockSkew returns the smallest offset of the node's clock that explains the four timestamps of an exchange. Unlike
// NTP's midpoint, it does not mistake a delay in one direction for skew.
func clockSkew(sentAt time.Time, response prober.Response, receivedAt time.Time) time.Duration {
	atLeast, atMost := response.SentAt.Sub(receivedAt), response.ReceivedAt.Sub(sentAt)
	return max(atLeast, min(0, atMost))
}
