package capacity

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/component"
)

// Arrival is what one Placement or Application would bring to one cluster.
type Arrival struct {
	component.Forecast
	namespace    string
	applications []string
}

// takeover is an Application whose failover starts workloads that only the clusters know.
type takeover struct {
	app     *v1alpha1.Application
	dataset *v1alpha1.Dataset
	hooks   []*v1alpha1.ScaleHook
}

// demand is everything that one outage would bring to one cluster.
type demand struct {
	placed    []Arrival
	takeovers []takeover
}

// demands holds a cluster's demand by the name of the loss.
type demands map[string]demand

type fleet struct {
	clusters     []*v1alpha1.Cluster
	placements   []*v1alpha1.Placement
	applications []*v1alpha1.Application
	datasets     []*v1alpha1.Dataset
	plans        []*v1alpha1.RecoveryPlan
}

// losses returns the clusters of each outage, and the outages of each cluster. It omits a cluster or region that equals a center.
func losses(clusters []*v1alpha1.Cluster) (lost map[string]sets.Set[string], ofCluster map[string][]string) {
	lost, ofCluster = map[string]sets.Set[string]{}, map[string][]string{}
	for _, c := range clusters {
		ofCluster[c.Name] = []string{"center/" + c.Spec.Center, "cluster/" + c.Name, "region/" + c.Spec.Region}
		for _, loss := range ofCluster[c.Name] {
			if lost[loss] == nil {
				lost[loss] = sets.New[string]()
			}
			lost[loss].Insert(c.Name)
		}
	}
	for cluster, all := range ofCluster {
		center := all[0]
		ofCluster[cluster] = slices.DeleteFunc(all, func(loss string) bool { return loss != center && lost[loss].Equal(lost[center]) })
	}
	return lost, ofCluster
}

// demands returns the demands on each cluster. An Application counts in every cluster that could take it over, because
// the failover engine chooses the target only during the outage.
func (f fleet) demands(forecast component.Forecaster) map[string]demands {
	result := map[string]demands{}
	add := func(cluster, loss string, more demand) {
		if result[cluster] == nil {
			result[cluster] = demands{}
		}
		d := result[cluster][loss]
		result[cluster][loss] = demand{append(d.placed, more.placed...), append(d.takeovers, more.takeovers...)}
	}
	lost, lossesOf := losses(f.clusters)
	owners := map[string][]string{}
	for _, app := range f.applications {
		for _, name := range app.Spec.Placements {
			owners[app.Namespace+"/"+name] = append(owners[app.Namespace+"/"+name], app.Namespace+"/"+app.Name)
		}
	}
	for _, p := range f.placements {
		affecting := sets.New[string]()
		for _, share := range p.Status.Decisions {
			affecting.Insert(lossesOf[share.Cluster]...)
		}
		if p.Spec.WhileCenterLost != nil { // It also shrinks for a center in which it has no pods.
			affecting = sets.KeySet(lost)
		}
		for loss := range affecting {
			for cluster, predicted := range forecast(p, lost[loss]) {
				arrival := Arrival{Forecast: predicted}
				arrival.namespace, arrival.applications = p.Namespace, owners[p.Namespace+"/"+p.Name]
				add(cluster, loss, demand{placed: []Arrival{arrival}})
			}
		}
	}
	for _, t := range f.takeovers() {
		for _, loss := range lossesOf[t.dataset.Status.Primary] {
			for cluster, part := range t.byCluster() {
				if !lost[loss].Has(cluster) {
					add(cluster, loss, demand{takeovers: []takeover{part}})
				}
			}
		}
	}
	return result
}

func (f fleet) takeovers() (all []takeover) {
	datasets := map[types.NamespacedName]*v1alpha1.Dataset{}
	for _, d := range f.datasets {
		datasets[types.NamespacedName{Namespace: d.Namespace, Name: d.Name}] = d
	}
	for _, app := range f.applications {
		for _, name := range app.DatasetNames() {
			if d := datasets[types.NamespacedName{Namespace: app.Namespace, Name: name}]; d != nil {
				all = append(all, takeover{app, d, f.scaleHooks(app)})
			}
		}
	}
	return all
}

func (f fleet) scaleHooks(app *v1alpha1.Application) (hooks []*v1alpha1.ScaleHook) {
	for _, plan := range f.plans {
		for _, h := range plan.Spec.Hooks {
			if h.Scale != nil && h.Scale.Replicas != nil && h.Drills != v1alpha1.DrillsOnly && plan.Spec.Applications.Selects(app) &&
				cmp.Or(h.Applications, &plan.Spec.Applications).Selects(app) {
				hooks = append(hooks, h.Scale)
			}
		}
	}
	return hooks
}

// byCluster returns the clusters in which the failover may start pods, each with its own hooks. A database's standby already runs.
func (t takeover) byCluster() map[string]takeover {
	parts := map[string]takeover{}
	add := func(cluster string, hooks ...*v1alpha1.ScaleHook) {
		parts[cluster] = takeover{t.app, t.dataset, append(parts[cluster].hooks, hooks...)}
	}
	for _, member := range t.dataset.Spec.Members {
		if t.app.Spec.Standby != nil || member.Parameters["claims"] != "" || t.restoresIn(member.Cluster) {
			add(member.Cluster)
		}
		for _, hook := range t.hooks {
			if hook.In == v1alpha1.HookTarget {
				add(member.Cluster, hook)
			}
		}
	}
	for _, hook := range t.hooks {
		if hook.In == v1alpha1.HookNamed {
			add(hook.Cluster, hook)
		}
	}
	return parts
}

func (t takeover) restoresIn(cluster string) bool {
	return t.dataset.Spec.Driver == v1alpha1.DriverVelero &&
		slices.ContainsFunc(t.dataset.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == cluster })
}

func (t takeover) emptyArrival() Arrival {
	return Arrival{namespace: t.app.Namespace, applications: []string{t.app.Namespace + "/" + t.app.Name}}
}
