package imagecheck

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/cache"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/member-agent/internal/openshift"
)

const (
	// labelPullAhead marks a pod with which the agent pulls an image onto a node before a failover needs it.
	labelPullAhead = "tripod.dev/pull-ahead"
	pullWorkers    = 4
	maxQueuedPulls = 128
	pullTimeout    = 10 * time.Minute
	cleanupTimeout = 5 * time.Second
	// A node's status lists only its largest images, and the kubelet deletes unused ones. An unlisted image is therefore
	// pulled again after pulledTTL.
	pulledTTL = 6 * time.Hour
	failedTTL = 5 * time.Minute
)

var errPulling = errors.New("the nodes are still pulling the image")

// puller makes kubelets pull images, with one short-lived pod for each node and image.
type puller struct {
	cluster kubernetes.Interface
	log     *slog.Logger
	queue   chan *corev1.Pod

	// mu makes queuing a pod atomic with recording it in results.
	mu sync.Mutex
	// results holds nil, errPulling or a failure by pod name.
	results *cache.Expiring
}

func newPuller(cluster kubernetes.Interface, log *slog.Logger) *puller {
	return &puller{cluster: cluster, log: log, queue: make(chan *corev1.Pod, maxQueuedPulls), results: cache.NewExpiring()}
}

// ensure queues the pulls that are still needed, and returns without waiting for them.
func (p *puller) ensure(r images.Request, digest string, nodes []*corev1.Node) (state v1alpha1.ImageState, message string) {
	state = v1alpha1.ImagePulled
	for _, node := range nodes {
		if hasImage(node, r.Image, digest) {
			continue
		}
		if err := p.enqueue(pullPod(r, digest, node)); err != nil && (message == "" || !errors.Is(err, errPulling)) {
			state, message = v1alpha1.ImagePulling, err.Error()
		}
	}
	return state, message
}

// hasImage requires the name by which the kubelet looks the image up. The same digest under another name needs a pull.
func hasImage(node *corev1.Node, reference, digest string) bool {
	wanted, err := name.ParseReference(reference)
	return err == nil && slices.ContainsFunc(node.Status.Images, func(image corev1.ContainerImage) bool {
		var named, same bool
		for _, text := range image.Names {
			if listed, err := name.ParseReference(text); err == nil {
				named, same = named || listed.Name() == wanted.Name(), same || listed.Identifier() == digest
			}
		}
		return named && same
	})
}

// enqueue returns the recent result of the same pull, if there is one.
func (p *puller) enqueue(pod *corev1.Pod) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if result, known := p.results.Get(pod.Name); known {
		err, _ := result.(error)
		return err
	}
	select {
	case p.queue <- pod:
		p.results.Set(pod.Name, errPulling, pulledTTL)
	default: // The hub's next check queues it.
	}
	return errPulling
}

func (p *puller) run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	for range pullWorkers {
		workers.Go(func() {
			for {
				select {
				case <-ctx.Done():
					return
				case pod := <-p.queue:
					p.record(pod, p.pull(ctx, pod))
				}
			}
		})
	}
}

func (p *puller) record(pod *corev1.Pod, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.results.Set(pod.Name, nil, pulledTTL)
	} else {
		p.results.Set(pod.Name, fmt.Errorf("node %s could not pull the image: %w", pod.Spec.NodeName, err), failedTTL)
	}
}

// pull takes over the pod of an earlier agent process, if it still exists.
func (p *puller) pull(ctx context.Context, pod *corev1.Pod) error {
	if namespace, err := p.cluster.CoreV1().Namespaces().Get(ctx, pod.Namespace, metav1.GetOptions{}); err == nil && openshift.AssignsUIDs(namespace) {
		pod.Spec.Containers[0].SecurityContext.RunAsUser = nil
	}
	pods := p.cluster.CoreV1().Pods(pod.Namespace)
	if _, err := pods.Create(ctx, pod, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		if err := pods.Delete(ctx, pod.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			p.log.Warn("cannot delete the pod that pulled an image", "namespace", pod.Namespace, "pod", pod.Name, "error", err)
		}
	}()
	return wait.PollUntilContextTimeout(ctx, time.Second, pullTimeout, true, func(ctx context.Context) (bool, error) {
		current, err := pods.Get(ctx, pod.Name, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		return hasPulled(current)
	})
}

func hasPulled(pod *corev1.Pod) (bool, error) {
	for _, status := range pod.Status.ContainerStatuses {
		switch waiting := status.State.Waiting; {
		case status.Name != pullContainer:
		case status.ImageID != "":
			return true, nil
		case waiting == nil:
		case waiting.Reason == "CreateContainerError" || waiting.Reason == "RunContainerError": // The kubelet pulls before these steps.
			return true, nil
		case waiting.Reason == "ErrImagePull" || waiting.Reason == "ImagePullBackOff":
			return false, errors.New(waiting.Message)
		}
	}
	if pod.Status.Phase == corev1.PodFailed {
		return false, fmt.Errorf("its pod failed with reason %s: %s", pod.Status.Reason, pod.Status.Message)
	}
	return false, nil
}

const pullContainer = "pull"

// pullPod meets the Pod Security level restricted. Its command cannot exist, so no code of the image runs.
func pullPod(r images.Request, digest string, node *corev1.Node) *corev1.Pod {
	name := fmt.Sprintf("tripod-pull-%.10x", sha256.Sum256(fmt.Appendln(nil, r.Namespace, r.Image, digest, node.Name, node.UID)))
	size := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("32Mi")}
	workload := r.Workload.Pod
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: name, Labels: map[string]string{labelPullAhead: "true", "sidecar.istio.io/inject": "false"}},
		Spec: corev1.PodSpec{
			NodeName: node.Name, Tolerations: workload.Tolerations, ImagePullSecrets: workload.ImagePullSecrets, ServiceAccountName: workload.ServiceAccountName,
			AutomountServiceAccountToken: new(false), EnableServiceLinks: new(false), RestartPolicy: corev1.RestartPolicyNever,
			ActiveDeadlineSeconds: new(int64(pullTimeout.Seconds())), TerminationGracePeriodSeconds: new(int64(0)),
			Containers: []corev1.Container{{
				Name: pullContainer, Image: r.Image, ImagePullPolicy: corev1.PullAlways, Command: []string{"/dev/null/pull-only"},
				Resources: corev1.ResourceRequirements{Requests: size, Limits: size},
				SecurityContext: &corev1.SecurityContext{
					RunAsNonRoot: new(true), RunAsUser: new(int64(65534)), AllowPrivilegeEscalation: new(false),
					Capabilities:   &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
					SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
				},
			}},
		},
	}
}
