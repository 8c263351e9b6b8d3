// Package claims stops and starts whatever uses a dataset's PersistentVolumeClaims. A volume
// has no guard: it is safe from writes only while no pod has it.
package claims

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/dynamic"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/internal/retry"
)

// Parameter is the member's parameter with the names of the claims, separated by commas.
const Parameter = "claims"

const (
	// most bounds the claims of one dataset.
	most = 64
	// pace is how often Await looks.
	pace = 200 * time.Millisecond
)

// Parse returns the names in the parameter, sorted. A name cannot lead to another namespace.
func Parse(parameter string) ([]string, error) {
	names := strings.Fields(strings.ReplaceAll(parameter, ",", " "))
	if len(names) > most {
		return nil, fmt.Errorf("%d PersistentVolumeClaims are listed, but a dataset can have at most %d", len(names), most)
	}
	for _, name := range names {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			return nil, fmt.Errorf("%q is not the name of a PersistentVolumeClaim in the dataset's own namespace", name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Cluster is this cluster's API.
type Cluster struct {
	Core    corev1client.CoreV1Interface
	Objects dynamic.Interface
}

// Connect makes clients with a rate of their own, so that a move does not queue behind the
// agent's other work. It returns nil for an agent without a cluster.
func Connect(config *rest.Config) (*Cluster, error) {
	if config == nil {
		return nil, nil
	}
	config = rest.CopyConfig(config)
	config.QPS, config.Burst, config.RateLimiter = 200, 400, nil
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	objects, err := dynamic.NewForConfig(config)
	return &Cluster{Core: core, Objects: objects}, err
}

// Set is the claims of one dataset. Without names its methods do nothing.
type Set struct {
	Names []string

	cluster   *Cluster
	namespace string
	holder    string
}

// Of returns the claims that a dataset names. c may be nil, which is an error.
func (c *Cluster) Of(d driver.Dataset) (Set, error) {
	if c == nil {
		return Set{}, errors.New("internal error: this agent has no Kubernetes API client")
	}
	names, err := Parse(d.Parameters[Parameter])
	return Set{Names: names, cluster: c, namespace: d.Namespace, holder: "dataset." + d.Name}, err
}

// Stop stops the workloads and waits until no pod uses a claim. Pods get their time to end.
// It refuses, before it stops anything, if there is a pod that nothing would start again.
func (s Set) Stop(ctx context.Context) error {
	pods, err := s.pods(ctx)
	if err != nil {
		return err
	}
	for _, pod := range pods {
		if metav1.GetControllerOf(&pod) == nil && pod.DeletionTimestamp == nil {
			return fmt.Errorf("pod %s uses the dataset's volumes, and Tripod cannot stop the pod by scaling a workload down. Delete the pod, "+
				"and request the switchover or failover again: %w", pod.Name, driver.ErrRefused)
		}
	}
	return s.vacate(ctx, func(corev1.Pod) error { return nil })
}

// Evict is Stop at once: it deletes every pod that uses a claim, and gives it a second. With no
// time at all the API server would forget a pod before its kubelet has ended it.
func (s Set) Evict(ctx context.Context) error {
	return s.vacate(ctx, func(pod corev1.Pod) error {
		if grace := pod.DeletionGracePeriodSeconds; grace != nil && *grace <= 1 {
			return nil
		}
		options := metav1.DeleteOptions{GracePeriodSeconds: new(int64(1)), Preconditions: &metav1.Preconditions{UID: &pod.UID}}
		if err := s.cluster.Core.Pods(s.namespace).Delete(ctx, pod.Name, options); !apierrors.IsNotFound(err) {
			return err
		}
		return nil
	})
}

func (s Set) vacate(ctx context.Context, end func(corev1.Pod) error) error {
	return Await(ctx, func() (string, error) {
		if err := s.hold(ctx); err != nil {
			return "", err
		}
		pods, err := s.pods(ctx)
		for _, pod := range pods {
			err = errors.Join(err, end(pod))
		}
		return stillUsed(pods), err
	})
}

func stillUsed(pods []corev1.Pod) string {
	if len(pods) == 0 {
		return ""
	}
	return fmt.Sprintf("pod %s on node %q still uses the dataset's volumes. Check that the pod can terminate and is not re-created",
		pods[0].Name, pods[0].Spec.NodeName)
}

// Unused is driver.Onlooker's look.
func (s Set) Unused(ctx context.Context) (proof string, err error) {
	pods, err := s.pods(ctx)
	switch {
	case err != nil || len(s.Names) == 0:
		return "", err
	case len(pods) > 0:
		return "", errors.New(stillUsed(pods))
	}
	return "the Kubernetes API lists no pod that uses " + strings.Join(s.Names, ", "), nil
}

// Unserved says which workload wants pods on the claims while none runs, or is empty.
func (s Set) Unserved(ctx context.Context) (string, error) {
	pods, err := s.pods(ctx)
	if err != nil || slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning }) {
		return "", err
	}
	wanting, err := s.wanting(ctx)
	if wanting == "" {
		return "", err
	}
	return "no pod of " + wanting + " has mounted the dataset's volumes yet", err
}

// pods are those that use a claim and have not ended, as the API server knows them now.
func (s Set) pods(ctx context.Context) ([]corev1.Pod, error) {
	return s.listPods(ctx, "status.phase!=Succeeded,status.phase!=Failed")
}

func (s Set) listPods(ctx context.Context, fieldSelector string) ([]corev1.Pod, error) {
	if len(s.Names) == 0 {
		return nil, nil
	}
	list, err := s.cluster.Core.Pods(s.namespace).List(ctx, metav1.ListOptions{FieldSelector: fieldSelector})
	if err != nil {
		return nil, fmt.Errorf("cannot list the pods: %w", err)
	}
	return slices.DeleteFunc(list.Items, func(pod corev1.Pod) bool {
		return !slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
			return v.PersistentVolumeClaim != nil && slices.Contains(s.Names, v.PersistentVolumeClaim.ClaimName)
		})
	}), nil
}

// Await looks until nothing is missing. A write that met a newer object is tried again. When ctx
// ends, the error says what was missing.
func Await(ctx context.Context, look func() (missing string, err error)) error {
	last := "the Kubernetes API server has not responded"
	err := retry.Poll(ctx, pace, func() (bool, error) {
		missing, err := look()
		if err == nil {
			last = missing
		} else if !apierrors.IsConflict(err) && ctx.Err() == nil {
			return false, err
		}
		return last == "", nil
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%s (%w)", last, ctx.Err())
	}
	return err
}
