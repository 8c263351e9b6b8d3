// Package drill makes a copy of a standby's data in a namespace of its own, has it
// promoted and probed there, and removes all of it. Production is read by one base
// copy and otherwise never touched: the namespace has no way out but to the standby,
// nobody has a way in, and the copy listens on no network.
package drill

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"path"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// interval is how often the cluster is looked at.
const interval = 300 * time.Millisecond

// Order is one dataset's part of a drill.
type Order struct {
	Run string
	// RunUID tells the run from others of its name; an older hub sends none.
	RunUID             string
	Incarnation        uint64
	Namespace, Dataset string
	// Source is HOST:PORT of the standby in this cluster.
	Source string
	// StatefulSet whose pods run the standby: the drill takes its images.
	StatefulSet string
	// Driver is the dataset's.
	Driver string
	// Secret holds the dataset's credentials, of which the drill gets SecretKeys.
	Secret     string
	SecretKeys []string
	// Options are the dataset's parameters for its database.
	Options map[string]string
	// Timeout is how long the hub waits for the drill.
	Timeout time.Duration
}

// Center carries drills out in one cluster. Its methods are safe for concurrent
// use, and each may be repeated.
type Center struct {
	client kubernetes.Interface
	// stopped are the places of drills that are over: a Start that comes after the Stop
	// makes nothing that nobody would remove.
	stopped sync.Map
}

// NewCenter does nothing yet.
func NewCenter(client kubernetes.Interface) *Center { return &Center{client: client} }

// Place is the namespace of an order: one per run and dataset.
func (o Order) Place() string {
	sum := sha256.Sum256([]byte(path.Join(o.Run, o.Namespace, o.Dataset, o.RunUID)))
	return "tripod-drill-" + hex.EncodeToString(sum[:8])
}

// Start returns what the drill measured, when it is through. Repeated, it waits for
// what is under way, or tells the same again.
func (c *Center) Start(ctx context.Context, o Order) (string, error) {
	host, port, err := net.SplitHostPort(o.Source)
	if err != nil {
		return "", fmt.Errorf("cannot parse the address of the standby of dataset %s/%s: %w", o.Namespace, o.Dataset, err)
	}
	if net.ParseIP(host) == nil {
		return "", fmt.Errorf("the standby's address %s is not an IP address, which the drill's NetworkPolicy requires. "+
			"Set tripod-guard's --address to the pod's IP", host)
	}
	set, err := c.client.AppsV1().StatefulSets(o.Namespace).Get(ctx, o.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("cannot read StatefulSet %s/%s to find the images for the drill: %w", o.Namespace, o.StatefulSet, err)
	}
	pod, err := podOf(o, set)
	if err != nil {
		return "", err
	}
	secret, err := c.client.CoreV1().Secrets(o.Namespace).Get(ctx, o.Secret, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("cannot read Secret %s/%s: %w", o.Namespace, o.Secret, err)
	}
	if _, over := c.stopped.Load(o.Place()); over {
		return "", errRemoved
	}
	err = c.prepare(ctx, o, secret, host, port)
	if _, over := c.stopped.Load(o.Place()); over { // meanwhile, and found nothing yet
		return "", errors.Join(errRemoved, c.Stop(ctx, o))
	}
	if err != nil {
		return "", err
	}
	// A namespace's service account comes a moment after it.
	for {
		_, err = c.client.CoreV1().Pods(o.Place()).Create(ctx, pod, metav1.CreateOptions{})
		if err == nil || apierrors.IsAlreadyExists(err) {
			return c.await(ctx, o)
		}
		if !apierrors.IsForbidden(err) {
			return "", fmt.Errorf("cannot create the drill's pod in %s: %w", o.Place(), err)
		}
		if wait(ctx) != nil {
			return "", fmt.Errorf("cannot create the drill's pod in %s: %w", o.Place(), err)
		}
	}
}

// prepare makes the namespace and everything in it before the pod: first what
// keeps it apart.
func (c *Center) prepare(ctx context.Context, o Order, secret *corev1.Secret, host, port string) error {
	space, err := c.client.CoreV1().Namespaces().Create(ctx, namespaceOf(o), metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		space, err = c.client.CoreV1().Namespaces().Get(ctx, o.Place(), metav1.GetOptions{})
	}
	if err != nil {
		return fmt.Errorf("cannot create namespace %s: %w", o.Place(), err)
	}
	if space.DeletionTimestamp != nil {
		return fmt.Errorf("the drill's temporary namespace %s is being deleted. Try again later", o.Place())
	}
	if space.Annotations[runAnnotation] != o.Run {
		return fmt.Errorf("the temporary namespace %s already exists, and was not created for this drill. Start a new drill", o.Place())
	}
	policy, err := policyOf(o, host, port)
	if err != nil {
		return err
	}
	_, err = c.client.NetworkingV1().NetworkPolicies(o.Place()).Create(ctx, policy, metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create the drill's network policy in %s: %w", o.Place(), err)
	}
	_, err = c.client.CoreV1().Secrets(o.Place()).Create(ctx, secretOf(o, secret), metav1.CreateOptions{})
	if err != nil && !apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("cannot create the drill's Secret in %s: %w", o.Place(), err)
	}
	return nil
}

// errRemoved ends a Start whose drill was stopped meanwhile.
var errRemoved = errors.New("the drill was stopped before it finished")

func (c *Center) await(ctx context.Context, o Order) (string, error) {
	for {
		pod, err := c.client.CoreV1().Pods(o.Place()).Get(ctx, podName, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err) || err == nil && pod.DeletionTimestamp != nil:
			return "", errRemoved
		case err == nil && pod.Status.Phase == corev1.PodSucceeded:
			return told(pod), nil
		case err == nil && pod.Status.Phase == corev1.PodFailed:
			return "", fmt.Errorf("the test pod ended with an error: %s", strings.TrimSpace(pod.Status.Reason+" "+told(pod)))
		}
		if ended := wait(ctx); ended != nil {
			return "", fmt.Errorf("gave up waiting for the drill's pod in namespace %s: %w", o.Place(), errors.Join(ended, err))
		}
	}
}

// told is what the program in the pod has written.
func told(pod *corev1.Pod) string {
	for _, s := range pod.Status.ContainerStatuses {
		if s.State.Terminated != nil {
			return s.State.Terminated.Message
		}
	}
	return pod.Status.Message
}

// Stop returns when nothing of the order is left. It does not wait for a Start
// that is under way: that one ends with an error, as one that comes later does.
func (c *Center) Stop(ctx context.Context, o Order) error {
	c.stopped.Store(o.Place(), true)
	others, err := c.otherPlaces(ctx, o)
	if err != nil {
		return err
	}
	for _, place := range append(others, o.Place()) {
		c.stopped.Store(place, true)
		if err := c.remove(ctx, place, o.Run); err != nil {
			return err
		}
	}
	return nil
}

// otherPlaces are where the drill is if hub or agent were of another version at its start:
// then only one of Start and Stop has the run's UID.
func (c *Center) otherPlaces(ctx context.Context, o Order) ([]string, error) {
	if o.RunUID != "" {
		o.RunUID = ""
		return []string{o.Place()}, nil
	}
	spaces, err := c.client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{LabelSelector: drillLabel})
	if err != nil {
		return nil, fmt.Errorf("cannot list the namespaces of drills: %w", err)
	}
	var places []string
	for _, space := range spaces.Items {
		if o.RunUID = space.Annotations[uidAnnotation]; o.RunUID != "" && space.Name == o.Place() {
			places = append(places, space.Name)
		}
	}
	return places, nil
}

// remove returns when a run's namespace is gone.
func (c *Center) remove(ctx context.Context, place, run string) error {
	spaces := c.client.CoreV1().Namespaces()
	for {
		space, err := spaces.Get(ctx, place, metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case err == nil && space.Annotations[runAnnotation] != run:
			return fmt.Errorf("namespace %s was not deleted during drill cleanup, because this drill did not create it", place)
		case err == nil && space.DeletionTimestamp == nil:
			err = spaces.Delete(ctx, place, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &space.UID}})
		}
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("cannot remove namespace %s: %w", place, err)
		}
		if err := wait(ctx); err != nil {
			return fmt.Errorf("namespace %s is still being removed: %w", place, err)
		}
	}
}

func wait(ctx context.Context) error {
	timer := time.NewTimer(interval)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
