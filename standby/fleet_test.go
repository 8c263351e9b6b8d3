package standby

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var clusterNames = []string{"a", "b", "c"}

// fleet is a hub with one application, and clusters that keep objects as an API server does.
type fleet struct {
	t        *testing.T
	app      *v1alpha1.Application
	rivals   []*v1alpha1.Application
	dataset  *v1alpha1.Dataset
	clusters map[string]*cluster
	version  int
	// before is shown each write that a cluster is about to take.
	before func(cluster string, w Write)
	// planner was last updated with previous. If compare is set, each of its plans is compared with a full plan.
	planner  Planner
	previous World
	compare  bool
}

type cluster struct {
	Site
	down bool
}

func application(name string) *v1alpha1.Application {
	return &v1alpha1.Application{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: v1alpha1.ApplicationSpec{
		Datasets: []string{"db"},
		Standby: &v1alpha1.Standby{
			Selector: metav1.LabelSelector{MatchLabels: map[string]string{"app": "shop"}},
			Clusters: []v1alpha1.StandbyCluster{{Name: "a"}, {Name: "b"}, {Name: "c"}},
		},
	}}
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, app: application("shop"), clusters: map[string]*cluster{}, before: func(string, Write) {}, dataset: &v1alpha1.Dataset{
		ObjectMeta: metav1.ObjectMeta{Name: "db"}, Spec: v1alpha1.DatasetSpec{Members: []v1alpha1.DatasetMember{{Cluster: "a"}}},
		Status: v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: "a"},
	}}
	for _, name := range clusterNames {
		f.clusters[name] = &cluster{Site: Site{Objects: Holdings{}, Cluster: &v1alpha1.Cluster{}}}
	}
	return f
}

var resourceOf = map[string]string{
	"ConfigMap": "configmaps", "Secret": secrets, "Service": "services", "PersistentVolumeClaim": claims, "ServiceAccount": "serviceaccounts",
	"CronJob":    cronJobs,
	"Deployment": "deployments.apps", "StatefulSet": statefulSets, "Ingress": "ingresses.networking.k8s.io", "Cache": "caches.example.test",
	"StorageClass": "storageclasses.storage.k8s.io", "Pod": pods, "ReplicaSet": replicaSets, "HorizontalPodAutoscaler": autoscalers,
	"ScaledObject": scaledObjects, "ScaledJob": scaledJobs,
}

func keyNamed(name string) Key {
	kind, name, _ := strings.Cut(name, " ")
	return Key{resourceOf[kind], name}
}

// put writes "KIND NAME" as a person does. Without metadata of its own it has the application's labels.
func (f *fleet) put(cluster, name, body string) {
	f.t.Helper()
	o, key := &unstructured.Unstructured{}, keyNamed(name)
	kind, _, _ := strings.Cut(name, " ")
	_, group, _ := strings.Cut(key.Resource, ".")
	if !strings.Contains(body, "metadata: {") || strings.HasPrefix(body, "spec:") {
		body = "metadata: {labels: {app: shop}}, " + body
	}
	text, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, %s}", strings.TrimPrefix(group+"/v1", "/"), kind, body))
	if err == nil {
		err = o.UnmarshalJSON(text)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	o.SetNamespace("shop")
	o.SetName(key.Name)
	f.store(cluster, key, o)
}

func (f *fleet) store(cluster string, key Key, o *unstructured.Unstructured) {
	f.version++
	o.SetResourceVersion(strconv.Itoa(f.version))
	if o.SetUID(types.UID(o.GetResourceVersion())); f.clusters[cluster].Objects[key] != nil {
		o.SetUID(f.clusters[cluster].Objects[key].GetUID())
	}
	f.clusters[cluster].Objects[key] = o
}

// remove deletes an object before the eyes of a watch.
func (f *fleet) remove(cluster string, key Key) {
	if c := f.clusters[cluster]; c.Objects[key] != nil {
		c.Deleted = append(c.Deleted, Deletion{key, c.Objects[key]})
		delete(c.Objects, key)
	}
}

func (f *fleet) world() World {
	w := World{App: f.app.DeepCopy(), Datasets: []*v1alpha1.Dataset{f.dataset.DeepCopy()}, Rivals: f.rivals, Sites: map[string]Site{}}
	for name, c := range f.clusters {
		site := c.Site
		if site.Objects = maps.Clone(site.Objects); c.down {
			site.Objects, site.Deleted, site.Unseen = nil, nil, "it is down"
		}
		w.Sites[name] = site
	}
	return w
}

// decide is a keeper's pass up to its writes.
func (f *fleet) decide() map[string]*Work {
	f.update()
	status, hold := f.planner.Direct()
	if f.app.Status.Standby = &status; hold != nil {
		f.tell(hold.Conditions())
		return nil
	}
	f.update()
	if next, _ := f.planner.Direct(); next.Active == status.Active {
		f.app.Status.Standby = &next
	}
	for _, c := range f.clusters {
		if !c.down {
			c.Deleted = nil
		}
	}
	works := f.plan()
	f.tell(Report(f.world(), f.app.Status.Standby, works, func(string) bool { return true }))
	return works
}

func (f *fleet) tell(conditions []metav1.Condition) {
	for _, c := range conditions {
		meta.SetStatusCondition(&f.app.Status.Conditions, c)
	}
}

// carryOut makes a write if the object is as it was read.
func (f *fleet) carryOut(cluster string, w Write) {
	if c := f.clusters[cluster]; c.down || c.Objects[w.Key] != w.Live {
		return
	}
	if f.before(cluster, w); w.Act == Bury {
		f.remove(cluster, w.Key)
		return
	}
	f.store(cluster, w.Key, w.Wanted.DeepCopy())
}

// settle passes until nothing is written any more.
func (f *fleet) settle() {
	f.t.Helper()
	for quiet, passes := 0, 0; quiet < 2; passes++ {
		quiet++
		for cluster, work := range f.decide() {
			for _, w := range work.Writes {
				f.carryOut(cluster, w)
				quiet = 0
			}
		}
		if passes > 12 {
			f.t.Fatalf("the writes do not end: %+v", f.app.Status)
		}
	}
}

func (f *fleet) move(to string) {
	f.t.Helper()
	f.dataset.Status.Primary = to
	f.settle()
}

// has compares a field of "KIND NAME" in a cluster, as YAML on one line. What is absent is "null".
func (f *fleet) has(cluster, name, path, want string) {
	f.t.Helper()
	var value any
	if o := f.clusters[cluster].Objects[keyNamed(name)]; o != nil {
		value, _, _ = unstructured.NestedFieldNoCopy(o.Object, strings.Split(path, ".")...)
	}
	var wanted any
	if err := yaml.Unmarshal([]byte(want), &wanted); err != nil {
		f.t.Fatal(err)
	}
	if fmt.Sprint(value) != fmt.Sprint(wanted) {
		f.t.Errorf("%s of %s in %s is %v, want %v", path, name, cluster, value, wanted)
	}
}

// says looks for a text in a condition, or in a check of cluster b.
func (f *fleet) says(kind, want string) {
	f.t.Helper()
	said := fmt.Sprint(meta.FindStatusCondition(f.app.Status.Conditions, kind))
	if clusters := f.app.Status.Standby.Clusters; len(clusters) > 1 {
		if i := slices.IndexFunc(clusters[1].Checks, func(c v1alpha1.PreflightCheck) bool { return c.Check == kind }); i >= 0 {
			said = fmt.Sprint(clusters[1].Checks[i])
		}
	}
	if !strings.Contains(said, want) {
		f.t.Errorf("%s does not say %q: %s", kind, want, said)
	}
}

// reports is says after the fleet has settled.
func (f *fleet) reports(kind, want string) {
	f.t.Helper()
	f.settle()
	f.says(kind, want)
}

// annotated compares an annotation after the fleet has settled.
func (f *fleet) annotated(cluster, name, key, want string) {
	f.t.Helper()
	f.settle()
	if got := annotation(f.clusters[cluster].Objects[keyNamed(name)], key); got != want {
		f.t.Errorf("annotation %s of %s in %s is %q, want %q", key, name, cluster, got, want)
	}
}

// patch applies a merge patch, which is written as YAML without its braces.
func (f *fleet) patch(cluster, name, body string) {
	f.t.Helper()
	original, badObject := f.clusters[cluster].Objects[keyNamed(name)].MarshalJSON()
	patch, badPatch := yaml.YAMLToJSON([]byte("{" + body + "}"))
	merged, err := jsonpatch.MergePatch(original, patch)
	o := &unstructured.Unstructured{}
	if err := errors.Join(badObject, badPatch, err, o.UnmarshalJSON(merged)); err != nil {
		f.t.Fatal(err)
	}
	f.store(cluster, keyNamed(name), o)
}

func (f *fleet) include(resources ...string) {
	for _, name := range resources {
		resource, group, _ := strings.Cut(name, ".")
		f.app.Spec.Standby.Include = append(f.app.Spec.Standby.Include, v1alpha1.StandbyResource{APIVersion: group + "/v1", Resource: resource})
	}
}
