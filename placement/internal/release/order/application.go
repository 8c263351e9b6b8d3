package order

import (
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement/internal/release"
)

// fullUpdate is the group percentage of a promotion.
const fullUpdate = 100

// application joins the spec, the status and the observed state of one application.
type application struct {
	Application
	order *v1alpha1.ReleaseOrder
	spec  v1alpha1.ReleaseApplication
	// status is nil until the order is planned.
	status *v1alpha1.ReleaseApplicationStatus
	// reserved is true while the Placement follows the order. Otherwise Clusters is empty.
	reserved bool
}

type applications []*application

func applicationsOf(o *v1alpha1.ReleaseOrder, observed []Application) (apps applications) {
	for i, spec := range o.Spec.Applications {
		a := &application{Application: observed[i], order: o, spec: spec, reserved: Controls(o, observed[i].Placement)}
		if i < len(o.Status.Applications) {
			a.status = &o.Status.Applications[i]
		}
		if !a.reserved {
			a.Clusters = nil
		}
		apps = append(apps, a)
	}
	return apps
}

func (apps applications) named(name string) *application {
	return apps[slices.IndexFunc(apps, func(a *application) bool { return a.spec.Name == name })]
}

// copied reports whether the Placements have committed the order's assignments and its rejection. A finished order can
// be deleted, so they could not read either later.
func (apps applications) copied() bool {
	return !slices.ContainsFunc(apps, func(a *application) bool {
		if a.reserved && (release.LacksRejection(a.Placement.Status.Release, a.order) || a.keepsCancelledMinimum()) {
			return true
		}
		return a.status != nil && slices.ContainsFunc(a.Clusters, func(c Cluster) bool { return !a.copied(c) })
	})
}

// keepsCancelledMinimum reports whether the Placement still refuses older revisions because of a withdrawn point of no return.
func (a *application) keepsCancelledMinimum() bool {
	return a.status != nil && a.status.InitialMinRevision != nil &&
		a.Placement.Status.Release.MinRevision > max(*a.status.InitialMinRevision, a.status.MinRevision)
}

func (a *application) key() types.NamespacedName { return releaseorder.PlacementOf(a.order, a.spec) }

func (a *application) cluster(name string) *Cluster {
	return find(a.Clusters, func(c Cluster) bool { return c.Name == name })
}

// canUse reports whether checks and migrations can run in a cluster.
func (a *application) canUse(c Cluster) bool {
	return c.Unavailable == "" && releaseorder.MayUse(a.order, a.spec, c.Name)
}

func (a *application) initial(cluster string) *v1alpha1.ClusterRevision {
	return find(a.status.Initial, func(c v1alpha1.ClusterRevision) bool { return c.Cluster == cluster })
}

func (a *application) updates() (steps []*v1alpha1.ReleaseStep) {
	for i := range a.order.Status.Steps {
		if step := &a.order.Status.Steps[i]; step.Type == v1alpha1.ReleaseStepUpdate && step.Application == a.spec.Name {
			steps = append(steps, step)
		}
	}
	return steps
}

// lastUpdate returns the last of a cluster's updates that meets a condition, or nil.
func (a *application) lastUpdate(cluster string, condition func(*v1alpha1.ReleaseStep) bool) *v1alpha1.ReleaseStep {
	for _, step := range slices.Backward(a.updates()) {
		if condition(step) && slices.Contains(step.Clusters, cluster) {
			return step
		}
	}
	return nil
}

func started(step *v1alpha1.ReleaseStep) bool { return step != nil && step.StartedAt != nil }

// inEffect is true for an update that has started and whose rollback has not.
func inEffect(step *v1alpha1.ReleaseStep) bool {
	return started(step) && step.Type == v1alpha1.ReleaseStepUpdate && step.Phase != v1alpha1.ReleaseRollingBack && step.Phase != v1alpha1.ReleaseRolledBack
}

// assignment derives a cluster's assignment from the steps.
func (a *application) assignment(cluster string) v1alpha1.ClusterRevision {
	assigned := *a.initial(cluster)
	switch step := a.lastUpdate(cluster, started); {
	case !inEffect(step):
	case step.GroupPercent == fullUpdate:
		assigned.Revision, assigned.Candidate = a.spec.Revision, nil
	default:
		assigned.Candidate = &v1alpha1.CandidateRevision{Revision: a.spec.Revision, Canary: stageOf(a.order, step).Canary, GroupPercent: step.GroupPercent}
	}
	return assigned
}

func (a *application) copied(c Cluster) bool {
	return reflect.DeepEqual(c.Assigned, a.assignment(c.Name))
}

// health returns a cluster's health under the order's assignment, which the Placement may not have copied yet.
func (a *application) health(c Cluster) release.Cluster {
	if !a.copied(c) {
		c.Unhealthy, c.UpdatedPods = fmt.Sprintf("Placement %s has not sent the change to the cluster yet. If this persists, check its conditions", a.key()), 0
	}
	return c.Cluster
}

// healthAfter returns the health of the clusters whose last started update meets a condition.
func (a *application) healthAfter(condition func(*v1alpha1.ReleaseStep) bool) (clusters []release.Cluster) {
	for _, c := range a.Clusters {
		if step := a.lastUpdate(c.Name, started); step != nil && condition(step) {
			clusters = append(clusters, a.health(c))
		}
	}
	return clusters
}

// updatedPods returns the pods that run the order's revision.
func (a *application) updatedPods(c Cluster) Pods {
	isCandidate := c.Assigned.Candidate != nil && c.Assigned.Candidate.Revision == a.spec.Revision
	switch {
	case isCandidate && len(c.Candidate.Selectors) > 0:
		return c.Candidate
	case isCandidate || c.Assigned.Revision == a.spec.Revision:
		return c.Base
	}
	return Pods{}
}

// syncClusters removes the clusters that have left the Placement, and adds those that have joined it.
func (a *application) syncClusters() {
	hasLeft := func(name string) bool { return a.cluster(name) == nil }
	a.status.Initial = slices.DeleteFunc(a.status.Initial, func(c v1alpha1.ClusterRevision) bool { return hasLeft(c.Cluster) })
	for _, step := range a.updates() {
		step.Clusters = slices.DeleteFunc(step.Clusters, hasLeft)
	}
	for _, c := range a.Clusters {
		if a.initial(c.Name) != nil {
			continue
		}
		// The order's own revision may not be approved yet, so the cluster starts with the oldest compatible one.
		a.status.Initial = append(a.status.Initial, v1alpha1.ClusterRevision{Cluster: c.Name, Revision: a.oldestCompatible()})
		if a.order.Status.Phase != v1alpha1.ReleaseRollingBack {
			a.addToSteps(c)
		}
	}
}

// oldestCompatible prefers the order's record of the minimum, because the Placement may still show one that the order has withdrawn.
func (a *application) oldestCompatible() int64 {
	return max(a.status.StableRevision, a.status.MinRevision, ptr.Deref(a.status.InitialMinRevision, a.Placement.Status.Release.MinRevision))
}

// describeClusters writes the assignments and the clusters' progress to the status.
func (a *application) describeClusters() {
	a.status.Clusters = nil
	for _, c := range a.Clusters {
		status := v1alpha1.ReleaseClusterStatus{
			ClusterRevision: a.assignment(c.Name), State: v1alpha1.ReleaseClusterReady, Replicas: c.Replicas, UpdatedPods: a.updatedPods(c).Ready,
		}
		if len(c.Hosts) > 0 {
			status.Hosts = &v1alpha1.ReleaseHosts{Names: c.Hosts, Updated: a.updatedPods(c).Hosts}
		}
		switch health := a.health(c); {
		case health.Unavailable != "":
			status.State, status.Message = v1alpha1.ReleaseClusterUnavailable, "The cluster "+health.Unavailable
		case health.Unhealthy != "":
			status.State, status.Message = v1alpha1.ReleaseClusterUpdating, truncate(health.Unhealthy)
		}
		a.status.Clusters = append(a.status.Clusters, status)
	}
}

func stageOf(o *v1alpha1.ReleaseOrder, step *v1alpha1.ReleaseStep) *v1alpha1.ReleaseOrderStage {
	return find(releaseorder.Stages(o), func(stage v1alpha1.ReleaseOrderStage) bool { return stage.Name == step.Stage })
}

// find returns a pointer to the first matching element, or nil.
func find[T any](list []T, matches func(T) bool) *T {
	if i := slices.IndexFunc(list, matches); i >= 0 {
		return &list[i]
	}
	return nil
}

// allows reports whether a filter of the spec includes a name. An empty filter includes all names.
func allows(filter []string, name string) bool {
	return len(filter) == 0 || slices.Contains(filter, name)
}
