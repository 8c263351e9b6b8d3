package arrive

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

func TestReleases(t *testing.T) {
	if *releases == "" {
		t.Skip("run `make test-charts`")
	}
	files, arrived := filesOf(t, *releases), 0
	f := openFleet(t, bookkeepers)
	for _, path := range files {
		t.Run(filepath.Base(path), func(t *testing.T) {
			if f.releaseArrives(t, path, func(*testing.T) {}); !t.Failed() {
				arrived++
			}
		})
	}
	closing = fmt.Sprintf("%d of %d releases equal, by kubectl and by Helm\n", arrived, len(files))
}

// release is a rendered chart that belongs in the namespace of its file's name.
type release struct {
	name    string
	objects []*object
	// chart has the objects in its file objects.yaml. Definitions that other objects of
	// the release need are in crds/crds.yaml, as Helm demands.
	chart string
}

func (f *fleet) readRelease(t *testing.T, path string) *release {
	objects, err := objectsOf(path)
	must(t, err)
	r := &release{name: strings.TrimSuffix(filepath.Base(path), filepath.Ext(path)), objects: objects, chart: t.TempDir()}
	files := map[string]string{
		"Chart.yaml":             "{apiVersion: v2, name: release, version: 1.0.0}",
		"templates/objects.yaml": `{{ .Files.Get "objects.yaml" }}`,
	}
	for _, o := range objects {
		if namespaced, err := f.south.IsObjectNamespaced(o); (namespaced || err != nil) && o.GetNamespace() == "" {
			o.SetNamespace(r.name)
		}
		name, defined := "objects.yaml", leavesOf(o)[".spec.names.kind"]
		if slices.ContainsFunc(objects, func(other *object) bool { return other.GetKind() == defined }) {
			name = "crds/crds.yaml"
		}
		text, err := yaml.Marshal(o)
		must(t, err)
		files[name] += "---\n" + string(text)
	}
	for name, text := range files {
		write(t, filepath.Join(r.chart, name), text)
	}
	return r
}

// releaseArrives installs and removes a release by Helm and by kubectl, directly and through
// the hub. meanwhile runs while the release is installed.
func (f *fleet) releaseArrives(t *testing.T, path string, meanwhile func(*testing.T)) {
	r := f.readRelease(t, path)
	both := []*server{f.south, f.hub}
	for _, s := range both {
		s.hasNamespace(t, r.name)
	}
	f.north.does(t, "kubectl label namespace kube-system tripod.dev/hub-namespace=true")
	placements := file(t, f.hub.does(t, "tripodctl placement-for "+r.name+" --cluster north -n "+r.name+" -f "+path))
	byHelm, byKubectl := r.name+" -n "+r.name, "-f "+filepath.Join(r.chart, "objects.yaml")
	for _, way := range []struct{ name, install, remove string }{
		{"Helm", "helm install " + byHelm + " " + r.chart, "helm uninstall " + byHelm},
		{"kubectl", "kubectl apply " + byKubectl, "kubectl delete --wait=false " + byKubectl},
	} {
		for _, s := range both {
			s.does(t, way.install)
		}
		f.hub.does(t, "kubectl apply -f "+placements)
		f.wantEqual(t, r.name, "installed by "+way.name, r.objects)
		f.hub.does(t, "kubectl wait --for=condition=Applied -f "+placements+" --timeout="+patience.String())
		meanwhile(t)
		for _, s := range both {
			s.does(t, way.remove)
		}
		f.wantEqual(t, r.name, "removed by "+way.name, slices.DeleteFunc(slices.Clone(r.objects), stays))
	}
	f.hub.does(t, "kubectl delete -f "+placements+" --timeout="+patience.String())
	for _, o := range r.objects {
		if stays(o) && f.north.holds(t, o) == nil {
			t.Errorf("%s was deleted with its data", title(o))
		}
	}
}

// stays is true for the objects that a placement leaves in a cluster by default.
func stays(o *object) bool {
	return o.GetKind() == "CustomResourceDefinition" || o.GetKind() == "PersistentVolumeClaim" || markedToStay(o)
}

func (f *fleet) wantEqual(t *testing.T, namespace, step string, objects []*object) {
	t.Helper()
	found := f.compare(t, objects)
	for name, difference := range found {
		t.Errorf("%s: %s", name, difference)
	}
	t.Logf("%s: %d of %d equal", step, len(objects)-len(found), len(objects))
	if len(found) > 0 {
		t.Fatal("the placements say:", f.complaints(t, namespace), f.complaints(t, "kube-system"))
	}
}

// ownReleaseArrives also shows that the release's webhooks and APIService do not act in the hub.
func (f *fleet) ownReleaseArrives(t *testing.T) {
	var deleted string
	f.releaseArrives(t, "testdata/releases/gadgets.yaml", func(t *testing.T) {
		if deleted != "" {
			return // once is enough: a namespace takes five seconds to go
		}
		deleted = f.newNamespace(t)
		f.hub.does(t, "kubectl create configmap unhindered -n "+deleted)
		f.hub.does(t, "kubectl api-resources")
		f.hub.does(t, "kubectl delete namespace "+deleted+" --timeout="+patience.String())
	})
}

func (f *fleet) pruningReachesClusters(t *testing.T) {
	namespace := f.newNamespace(t)
	f.hub.applies(t, namespace, configMap("old")+configMap("new")+placementOf("Duplicate", "v1 ConfigMap"))
	f.north.shows(t, "kubectl get configmaps -o name -n "+namespace, "/old", "/new")
	f.hub.does(t, "kubectl apply --prune -l app=shop -n "+namespace+" -f "+file(t, configMap("new")))
	f.north.shows(t, "kubectl get configmaps old new -o name -n "+namespace, `"old" not found`, "/new")
}

func (f *fleet) namespaceLabelsArrive(t *testing.T) {
	namespace := f.newNamespace(t)
	label, labels := "kubectl label --overwrite namespace "+namespace, "kubectl get namespace "+namespace+" -o jsonpath={.metadata.labels}"
	f.hub.does(t, label+" a=1 b=1 pod-security.kubernetes.io/enforce=privileged")
	f.hub.applies(t, namespace, configMap("any")+placementOf("Duplicate", "v1 ConfigMap"))
	f.north.shows(t, labels, `"a":"1","b":"1"`, `/enforce":"privileged"`)
	f.north.does(t, label+" c=local")
	f.hub.does(t, label+" a=2 b-")
	f.north.shows(t, labels, `"a":"2","c":"local"`)
}
