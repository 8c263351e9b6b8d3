package dependencies

import (
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// name is the namespace and name of an object. The zero value means none.
type name = cache.ObjectName

// owners finds the Application to which an object or a host name belongs.
type owners struct {
	fleet
	ofPlacement, ofHost map[string]name
	// ofRoute is keyed by GlobalService, and ofDatabase by the name of a Dataset's StatefulSet and Service.
	ofRoute, ofDataset, ofDatabase map[name]name
	standbys                       map[string][]standby
}

type standby struct {
	app      name
	selector labels.Selector
}

func newOwners(f fleet) *owners {
	o := &owners{fleet: f, ofPlacement: map[string]name{}, ofHost: map[string]name{}, standbys: map[string][]standby{},
		ofRoute: map[name]name{}, ofDataset: map[name]name{}, ofDatabase: map[name]name{}}
	// With a fixed order, an object that two Applications list always belongs to the same one.
	for _, app := range slices.SortedFunc(slices.Values(f.applications.Items), func(a, b v1alpha1.Application) int { return strings.Compare(a.Name, b.Name) }) {
		o.add(&app)
	}
	for _, g := range f.services.Items {
		if feed := g.Spec.ChangeFeed; feed != nil {
			o.ofRoute[cache.MetaObjectToName(&g)] = o.ofDataset[name{Namespace: g.Namespace, Name: feed.Dataset}]
		}
		if app := o.ofRoute[cache.MetaObjectToName(&g)]; app != (name{}) {
			o.ofHost[canonicalHost(g.Spec.Host)] = app
		}
	}
	for _, d := range f.datasets.Items {
		for _, m := range d.Spec.Members {
			o.ofDatabase[name{Namespace: d.Namespace, Name: v1alpha1.StatefulSetOf(d.Name, m.Parameters)}] = o.ofDataset[cache.MetaObjectToName(&d)]
		}
	}
	return o
}

func (o *owners) add(app *v1alpha1.Application) {
	key := cache.MetaObjectToName(app)
	for _, placement := range app.Spec.Placements {
		o.ofPlacement[app.Namespace+"/"+placement] = key
	}
	for _, service := range app.Spec.Services {
		o.ofRoute[name{Namespace: app.Namespace, Name: service}] = key
	}
	for _, dataset := range app.DatasetNames() {
		o.ofDataset[name{Namespace: app.Namespace, Name: dataset}] = key
	}
	if app.Spec.Standby != nil {
		if selector, err := metav1.LabelSelectorAsSelector(&app.Spec.Standby.Selector); err == nil {
			o.standbys[app.Namespace] = append(o.standbys[app.Namespace], standby{key, selector})
		}
	}
}

// of returns the Application of a workload or Service in a cluster.
func (o *owners) of(object metav1.Object) name {
	namespace := object.GetNamespace()
	for _, app := range []name{
		o.ofRoute[name{Namespace: namespace, Name: object.GetLabels()[v1alpha1.LabelGlobalService]}],
		o.ofDatabase[cache.MetaObjectToName(object)],
		o.ofPlacement[object.GetAnnotations()[v1alpha1.AnnotationPlacement]],
	} {
		if app.Namespace == namespace {
			return app
		}
	}
	for _, s := range o.standbys[namespace] {
		if s.selector.Matches(labels.Set(object.GetLabels())) {
			return s.app
		}
	}
	return name{}
}
