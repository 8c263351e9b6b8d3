package inspection

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/utils/ptr"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
	"tripod.dev/tripod/internal/readiness/inspection/prober"
)

// maxApplicationProbes limits the probes of one Application over all of its clusters, so that its status stays small.
const maxApplicationProbes = 512

func (c *controller) inspectApplication(ctx context.Context, policy *v1alpha1.InspectionPolicy, object *v1alpha1.Application) []matrix.Result {
	if why := c.whyDisabled(policy, object.Namespace); why != "" {
		return []matrix.Result{matrix.Unknown("", reasonDisabled, why)}
	}
	app, probes := c.resolve(object), 0
	for _, name := range app.clusters() {
		probes += len(app.targets(name))
	}
	if probes > maxApplicationProbes {
		return []matrix.Result{matrix.Unknown("", reasonDisabled,
			fmt.Sprintf("the application needs %d probes over all clusters, and the limit is %d. List fewer dependencies", probes, maxApplicationProbes))}
	}
	return c.inClusters(ctx, app.clusters(), func(ctx context.Context, member *cluster) ([]matrix.Result, error) {
		pods, err := c.applicationProbers(ctx, member, object)
		if err != nil {
			return nil, err
		}
		var results []matrix.Result
		request := prober.Request{Allow: prober.RulesFor(policy.Spec, app.Namespace), Thresholds: policy.Spec.Thresholds, Targets: app.targets(member.name)}
		if app.Spec.Inspection.Nodes == v1alpha1.InspectAllNodes {
			results = member.probeFromAll(ctx, pods, request)
		} else {
			results, _, err = member.probe(ctx, &pods[0], request)
		}
		if pods[0].Namespace != app.Namespace {
			qualifyNodeResults(results)
		}
		return append(results, summarizeNodes(matrix.Current(policy.Status, time.Now()), member.name)), err
	})
}

// whyDisabled returns the empty string if probers may run in a namespace.
func (c *controller) whyDisabled(policy *v1alpha1.InspectionPolicy, namespace string) string {
	if policy == nil {
		return "inspection is disabled. Ask an administrator to create the InspectionPolicy named default"
	}
	if v1alpha1.ReservedNamespace(namespace) {
		return "an Application in a system namespace cannot be inspected. Remove spec.inspection"
	}
	return ""
}

func (c *controller) resolve(app *v1alpha1.Application) application {
	return application{
		Application: app,
		datasets:    getAll[v1alpha1.Dataset](c.datasets, app.Namespace, app.DatasetNames()),
		services:    getAll[v1alpha1.GlobalService](c.services, app.Namespace, app.Spec.Services),
		placements:  getAll[v1alpha1.Placement](c.placements, app.Namespace, app.Spec.Placements),
	}
}

func getAll[T any](store cache.Store, namespace string, names []string) (objects []*T) {
	for _, name := range names {
		if object := get[T](store, namespace, name); object != nil && !slices.Contains(objects, object) {
			objects = append(objects, object)
		}
	}
	return objects
}

// probeFromAll returns the worst result of each probe. Each message names its node.
func (c *cluster) probeFromAll(ctx context.Context, pods []corev1.Pod, request prober.Request) []matrix.Result {
	results := make([][]nodeResult, len(pods))
	// Every node gets a result, even if ctx has ended.
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), nodesPerRound, len(pods), func(i int) {
		results[i] = slices.DeleteFunc(c.inspectNode(ctx, &pods[i], request), func(r nodeResult) bool { return r.Probe == v1alpha1.InspectClock })
	})
	return new(rotation).merge(slices.Concat(results...))
}

// applicationProbers returns at least one pod, and only pods with the current labels and service account. Other
// NetworkPolicies may apply to an older one.
func (c *controller) applicationProbers(ctx context.Context, member *cluster, app *v1alpha1.Application) ([]corev1.Pod, error) {
	namespace := c.Catalog.Namespace(app.Namespace)
	if namespace == nil {
		return nil, fmt.Errorf("the hub has not loaded namespace %s yet", app.Namespace)
	}
	err := clusterjob.CheckOptIn(ctx, member, namespace)
	if c.isRestored(app.Namespace) && (err == nil || apierrors.IsNotFound(err)) { // The restore creates a missing namespace.
		pod, err := member.nodeProber(ctx)
		return []corev1.Pod{ptr.Deref(pod, corev1.Pod{})}, err
	}
	if err != nil {
		return nil, fmt.Errorf("cannot run a prober in namespace %s: %w", app.Namespace, err)
	}
	workload, digest, err := member.ensureApplicationProber(ctx, app)
	if err != nil {
		return nil, err
	}
	pods, err := member.pods(ctx, workload)
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return pod.Annotations[annotationDigest] != digest })
	daemons, onAllNodes := workload.(*appsv1.DaemonSet)
	switch {
	case onAllNodes && len(pods) < max(1, int(daemons.Status.DesiredNumberScheduled)):
		return nil, fmt.Errorf("%w on every node. If this persists, check the Events of DaemonSet %s/%s", errPending, app.Namespace, daemons.Name)
	case onAllNodes:
		return pods, nil
	case len(pods) == 0:
		return nil, fmt.Errorf("%w: Deployment %s/%s has no current pod. If this persists, check its conditions", errPending, app.Namespace, workload.GetName())
	}
	return pods[:1], nil
}

// summarizeNodes reports the problems of a cluster's nodes to an application. They are only a warning, because the
// application may use other nodes. The message omits the details, which teams have no permission to read.
func summarizeNodes(results []matrix.Result, cluster string) matrix.Result {
	r := matrix.Summarize(slices.DeleteFunc(results, func(r matrix.Result) bool { return r.Probe == v1alpha1.InspectLink }), cluster)
	r.Probe = v1alpha1.InspectNodes
	if r.State != v1alpha1.InspectionPassed {
		r.State = v1alpha1.InspectionWarning
		r.Message = fmt.Sprintf("a probe on the cluster's nodes does not pass (%s). An operator can see it with `tripodctl inspection`", r.Reason)
	}
	return r
}
