package dependencies

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	day       = 24 * time.Hour
	retention = 35 * day
	// These limits keep an Application small.
	maxCalls, maxUnknown, maxNamedWorkloads = 64, 16, 3
)

// kindOrder has external hosts last, because an application can call any number of them.
var kindOrder = []v1alpha1.CalleeKind{v1alpha1.CalleeApplication, v1alpha1.CalleeUnmanaged, v1alpha1.CalleeExternal}

// observation is what one round has found in one cluster.
type observation struct {
	*inventory
	cluster, center string
	// calls is keyed by Application.
	calls map[name]sets.Set[callee]
	// observed holds the workloads that appear in the telemetry.
	observed sets.Set[name]
	// unread says why the inventory is missing, and failure why telemetry is.
	unread, failure string
	// unobserved lists the other running workloads by Application. It is computed at its first use.
	unobserved map[name][]string
}

func newObservation(cluster *v1alpha1.Cluster, known *owners) *observation {
	return &observation{inventory: newInventory(known), cluster: cluster.Name, center: cluster.Spec.Center,
		calls: map[name]sets.Set[callee]{}, observed: sets.New[name]()}
}

func (o *observation) addCall(workload name, to callee) {
	app := o.workloads[workload]
	if app == (name{}) || to == (callee{}) || to == calleeOf(name{}, app) {
		return
	}
	if o.calls[app] == nil {
		o.calls[app] = sets.New[callee]()
	}
	o.calls[app].Insert(to)
}

// whyUnknown is empty if the hub sees all calls of an application in this cluster. Databases need no telemetry.
func (o *observation) whyUnknown(app *v1alpha1.Application) string {
	if o.unobserved == nil {
		o.unobserved = map[name][]string{}
		for workload := range o.running.Difference(o.observed) {
			if _, isDatabase := o.ofDatabase[workload]; !isDatabase {
				o.unobserved[o.workloads[workload]] = append(o.unobserved[o.workloads[workload]], workload.Name)
			}
		}
	}
	workloads := slices.Sorted(slices.Values(o.unobserved[cache.MetaObjectToName(app)]))
	switch {
	case o.unread != "" && o.mayRun(app):
		return o.unread
	case len(workloads) == 0:
		return ""
	}
	workloads = workloads[:min(len(workloads), maxNamedWorkloads)]
	return cmp.Or(o.failure, "no Prometheus in the InspectionPolicy has telemetry of the workloads "+strings.Join(workloads, ", "))
}

func (o *observation) mayRun(app *v1alpha1.Application) bool {
	return slices.Contains(app.Status.Active, o.cluster) || slices.ContainsFunc(o.placements.Items, func(p v1alpha1.Placement) bool {
		if p.Namespace != app.Namespace || !slices.Contains(app.Spec.Placements, p.Name) {
			return false
		}
		_, holds := v1alpha1.ShareOf(p.Status.Decisions, o.cluster)
		return holds
	})
}

type observations []*observation

// statusOf merges a round into an application's stored calls. Times have the resolution of a day, so that a steady
// application causes one write each day.
func (all observations) statusOf(app *v1alpha1.Application, now time.Time) *v1alpha1.ObservedDependencies {
	status, calls := &v1alpha1.ObservedDependencies{}, map[callee]v1alpha1.ObservedCall{}
	for _, call := range cmp.Or(app.Status.Dependencies, status).Calls {
		if now.Sub(call.LastSeen.Time) < retention+day {
			calls[callee{call.Kind, call.Name}] = call
		}
	}
	for _, o := range all {
		for to := range o.calls[cache.MetaObjectToName(app)] {
			calls[to] = v1alpha1.ObservedCall{Kind: to.kind, Name: to.name, Centers: calls[to].Centers, LastSeen: metav1.NewTime(now.Truncate(day))}
		}
		if why := o.whyUnknown(app); why != "" && len(status.Unknown) < maxUnknown-1 {
			status.Unknown = append(status.Unknown, fmt.Sprintf("calls from cluster %s are unknown, because %s", o.cluster, why))
		}
	}
	status.Calls = slices.SortedFunc(maps.Values(calls), func(a, b v1alpha1.ObservedCall) int {
		return cmp.Or(slices.Index(kindOrder, a.Kind)-slices.Index(kindOrder, b.Kind), b.LastSeen.Compare(a.LastSeen.Time), cmp.Compare(a.Name, b.Name))
	})
	if len(status.Calls) > maxCalls {
		status.Calls, status.Unknown = status.Calls[:maxCalls], append(status.Unknown, fmt.Sprintf("the hub lists only %d of the dependencies", maxCalls))
	}
	for i, call := range status.Calls {
		if call.Kind == v1alpha1.CalleeUnmanaged {
			status.Calls[i].Centers = all.centersOf(call)
		}
	}
	return status
}

// centersOf keeps what is known about a center that cannot be read now.
func (all observations) centersOf(call v1alpha1.ObservedCall) []string {
	key, _ := cache.ParseObjectName(call.Name)
	centers := sets.New[string]()
	for _, o := range all {
		_, isService := o.services[key]
		if _, isWorkload := o.workloads[key]; isService || isWorkload || o.unread != "" && slices.Contains(call.Centers, o.center) {
			centers.Insert(o.center)
		}
	}
	return sets.List(centers)
}
