// Package drill copies a standby's data into a temporary namespace, promotes and tests the copy there, and removes it.
// The only access to production is one base backup of the standby. The copy does not listen on the network, unless the
// drill has proven that the namespace is isolated and starts the application in it.
package drill

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"strings"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"tripod.dev/tripod/internal/drill/drillrequest"
	"tripod.dev/tripod/internal/podconfig"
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
	// TLS is the encoded dbtls.Material with which the drill verifies that standby and serves the application, or is nil.
	TLS []byte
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

	// Application makes the drill start the application against the copy. The fields below are used only with it.
	Application *drillrequest.Application
	// ClientOptions are the dataset's parameters that decide how clients connect.
	ClientOptions map[string]string
	// Replicas are the HOST:PORT addresses of all of the dataset's members.
	Replicas []string
}

// Center carries drills out in one cluster. Its methods are safe for concurrent
// use, and each may be repeated.
type Center struct {
	client kubernetes.Interface
	// stopped are the places of drills that are over: a Start that comes after the Stop
	// makes nothing that nobody would remove.
	stopped sync.Map
	// Tests replace these.
	lookupHost func(ctx context.Context, host string) ([]string, error)
	podTimeout time.Duration
}

// NewCenter does nothing yet.
func NewCenter(client kubernetes.Interface) *Center {
	return &Center{client: client, lookupHost: net.DefaultResolver.LookupHost, podTimeout: defaultPodTimeout}
}

// Place is the namespace of an order: one per run and dataset.
func (o Order) Place() string {
	sum := sha256.Sum256([]byte(path.Join(o.Run, o.Namespace, o.Dataset, o.RunUID)))
	return "tripod-drill-" + hex.EncodeToString(sum[:8])
}

// Start returns what the drill measured, when it is through. Repeated, it waits for
// what is under way, or tells the same again.
func (c *Center) Start(ctx context.Context, o Order) (string, error) {
	standby, pod, err := c.begin(ctx, o)
	if err != nil {
		return "", err
	}
	if o.Application != nil {
		return (&applicationDrill{Center: c, Order: o, standby: standby, database: pod}).start(ctx)
	}
	return c.drillDatabase(ctx, o, pod)
}

// begin prepares the namespace. It returns the standby's StatefulSet, and the pod that would drill the database.
func (c *Center) begin(ctx context.Context, o Order) (*appsv1.StatefulSet, *corev1.Pod, error) {
	standby, err := netip.ParseAddrPort(o.Source)
	if err != nil {
		return nil, nil, fmt.Errorf("the standby of dataset %s/%s has the address %q, but the drill's NetworkPolicy requires IP:PORT. "+
			"Set tripod-guard's --address to the pod's IP", o.Namespace, o.Dataset, o.Source)
	}
	set, err := c.client.AppsV1().StatefulSets(o.Namespace).Get(ctx, o.StatefulSet, metav1.GetOptions{})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read StatefulSet %s/%s to find the images for the drill: %w", o.Namespace, o.StatefulSet, err)
	}
	pod, err := podOf(o, set)
	if err != nil {
		return nil, nil, err
	}
	if err := c.useClaim(ctx, pod, set); err != nil {
		return nil, nil, err
	}
	secret, err := c.client.CoreV1().Secrets(o.Namespace).Get(ctx, o.Secret, metav1.GetOptions{})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read Secret %s/%s: %w", o.Namespace, o.Secret, err)
	}
	if pod.Spec.ImagePullSecrets, err = pullSecrets(ctx, c.client, o.Namespace, &set.Spec.Template.Spec); err != nil {
		return nil, nil, err
	}
	config := configuration{secrets: []*corev1.Secret{secretOf(o, secret)}}
	if err := config.read(ctx, c.client, o.Namespace, podconfig.Of(&corev1.PodSpec{ImagePullSecrets: pod.Spec.ImagePullSecrets})); err != nil {
		return nil, nil, err
	}
	if _, over := c.stopped.Load(o.Place()); over {
		return nil, nil, errRemoved
	}
	err = c.prepare(ctx, o, standby, &config)
	if _, over := c.stopped.Load(o.Place()); over { // meanwhile, and found nothing yet
		return nil, nil, errors.Join(errRemoved, c.Stop(ctx, o))
	}
	return set, pod, err
}

// prepare creates the namespace, then its NetworkPolicies, and then its Secrets.
func (c *Center) prepare(ctx context.Context, o Order, standby netip.AddrPort, config *configuration) error {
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
	for _, policy := range basePolicies(o, standby) {
		if _, err := ensure(ctx, c.client.NetworkingV1().NetworkPolicies(o.Place()), policy); err != nil {
			return err
		}
	}
	if err := c.admitToStandby(ctx, o, standby, space); err != nil {
		return err
	}
	return config.create(ctx, c.client, o.Place())
}

// errRemoved ends a Start whose drill was stopped meanwhile.
var errRemoved = errors.New("the drill was stopped before it finished")

// drillDatabase creates the pod unless it exists, and returns the measurement of the container that drills the database.
func (c *Center) drillDatabase(ctx context.Context, o Order, pod *corev1.Pod) (string, error) {
	if _, err := c.createPod(ctx, o, pod); err != nil {
		return "", err
	}
	pod, err := c.awaitPod(ctx, o, podName, time.Time{}, func(pod *corev1.Pod) bool { return lastExit(pod, podName) != nil })
	if err != nil {
		return "", err
	}
	message := pod.Status.Message
	if exit := lastExit(pod, podName); exit != nil && exit.ExitCode == 0 {
		return exit.Message, nil
	} else if exit != nil {
		message = exit.Message
	}
	return "", fmt.Errorf("the test pod ended with an error: %s", strings.TrimSpace(pod.Status.Reason+" "+message))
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
			if err = c.deleteApplicationPods(ctx, place); err == nil {
				err = spaces.Delete(ctx, place, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &space.UID}})
			}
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
