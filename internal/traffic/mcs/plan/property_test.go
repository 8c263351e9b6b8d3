package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"
)

func pick[T any](t *rapid.T, label string, values ...T) T {
	return rapid.SampledFrom(values).Draw(t, label)
}

// redeploy replaces the user's objects in a cluster.
func redeploy(t *rapid.T, l *Local) {
	l.Service = &corev1.Service{Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeClusterIP, ClusterIP: pick(t, "clusterIP", "10.96.0.1", "10.96.0.2", "10.96.0.3", "None"), Selector: map[string]string{"app": "web"},
		IPFamilies: []corev1.IPFamily{pick[corev1.IPFamily](t, "family", "IPv4", "IPv4", "IPv4", "IPv6")},
	}}
	pods := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressType(l.Service.Spec.IPFamilies[0]), Endpoints: []discoveryv1.Endpoint{
		{Addresses: []string{"pod"}, NodeName: new("node"), Conditions: discoveryv1.EndpointConditions{Ready: new(pick(t, "ready", true, false))}},
	}}
	first := pick[int32](t, "port", 80, 81)
	for i, name := range pick(t, "ports", []string{"a"}, []string{"a", "b"}, []string{"b"}, []string{""}) {
		l.Service.Spec.Ports = append(l.Service.Spec.Ports, corev1.ServicePort{Name: name, Port: first + int32(i), TargetPort: intstr.FromInt32(8080)})
		pods.Ports = append(pods.Ports, discoveryv1.EndpointPort{Name: &name})
	}
	l.PodSlices = []*discoveryv1.EndpointSlice{pods}
	export := &mcsv1.ServiceExport{
		ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.Unix(pick[int64](t, "created", 1, 2), 0)},
		Spec:       mcsv1.ServiceExportSpec{ExportedLabels: map[string]string{pick(t, "label", "x", "y", "tripod.dev/traffic-driver", "not valid"): "v"}},
	}
	l.ServiceExport = pick(t, "export", export, export, nil)
}

// store stands in for the API server. A node port is 30000 plus the port.
func store(t *rapid.T, l *Local, w Write) {
	if w.Old != nil && w.Old.GetUID() == "foreign" {
		t.Fatalf("a foreign object is written: %v", w)
	}
	switch object := cmp.Or(w.New, w.Old).(type) {
	case *mcsv1.ServiceExport:
		l.ServiceExport = object
	case *mcsv1.ServiceImport:
		if !w.Status || w.Old == Object(l.ServiceImport) {
			l.ServiceImport, _ = w.New.(*mcsv1.ServiceImport)
		}
	case *discoveryv1.EndpointSlice:
		l.Slices = slices.DeleteFunc(l.Slices, func(s *discoveryv1.EndpointSlice) bool { return s.Name == object.Name })
		if w.New != nil {
			l.Slices = append(l.Slices, object)
		}
	case *corev1.Service:
		if problems := validation.IsDNS1035Label(object.Name); len(problems) > 0 {
			t.Fatal(problems)
		}
		if object.Spec.ClusterIP = "10.96.0.9"; object.Name == ImportServiceName(l.Name) {
			l.ImportService, _ = w.New.(*corev1.Service)
			return
		}
		for i, port := range object.Spec.Ports {
			object.Spec.Ports[i].NodePort = 30000 + port.Port
		}
		l.ExportService, _ = w.New.(*corev1.Service)
	}
}

func encode(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// converge plans for the Synced clusters until none needs a write, and returns the number of writes.
func converge(t *rapid.T, clusters []*Local, states map[string]State) (total int) {
	for round := range 8 {
		fleet, before := Fleet{States: states}, total
		for _, l := range rapid.Permutation(clusters).Draw(t, "order") {
			if e := l.Export(); e != nil && states[l.Cluster] == Synced {
				fleet.Exports = append(fleet.Exports, *e)
			}
		}
		for _, l := range clusters {
			if states[l.Cluster] != Synced {
				continue
			}
			input, now := encode(l), time.Unix(int64(round), 0)
			p := New(*l, fleet)
			imports, importErr := p.ImportWrites()
			exports, exportErr := p.ExportWrites()
			writes := slices.Concat(imports, exports, p.ImportStatus(importErr, now), p.ExportStatus(exportErr, now))
			if encode(l) != input {
				t.Fatal("the plan modified its input")
			}
			for _, w := range writes {
				store(t, l, w)
			}
			total += len(writes)
		}
		if total == before {
			return total
		}
	}
	t.Fatal("the plans do not converge")
	return total
}

func newClusters(t *rapid.T) (clusters []*Local, states map[string]State) {
	name, states := pick(t, "name", "web", strings.Repeat("w", 63)), map[string]State{}
	for _, cluster := range []string{"a", "b", "c"} {
		l := &Local{Cluster: cluster, NamespacedName: types.NamespacedName{Name: name}, NodeIPs: map[string][]string{"node": {cluster + ".IPv4", cluster + ":IPv6"}}}
		redeploy(t, l)
		clusters, states[cluster] = append(clusters, l), Synced
	}
	return clusters, states
}

func hasReadyPod(l *Local, family corev1.IPFamily) bool {
	return *l.PodSlices[0].Endpoints[0].Conditions.Ready && l.Service.Spec.IPFamilies[0] == family
}

// destinations models kube-proxy: it uses the ready endpoints, or else those that are serving and terminating.
func destinations(l *Local, port corev1.ServicePort) []string {
	var ready, fallback []string
	if spec := l.ImportService.Spec; spec.Selector["app"] == "web" && port.TargetPort.IntVal == 8080 && hasReadyPod(l, spec.IPFamilies[0]) {
		ready = append(ready, "local")
	}
	for _, slice := range l.Slices {
		if slice.Labels[discoveryv1.LabelServiceName] != l.ImportService.Name || *slice.Ports[0].Name != port.Name {
			continue
		}
		e := slice.Endpoints[0]
		if target := fmt.Sprint(e.Addresses[0][:1], e.Addresses[0][2:], *slice.Ports[0].Port); *e.Conditions.Ready {
			ready = append(ready, target)
		} else if *e.Conditions.Serving && *e.Conditions.Terminating {
			fallback = append(fallback, target)
		}
	}
	if len(ready) == 0 {
		ready = fallback
	}
	return slices.Sorted(slices.Values(ready))
}

func checkTraffic(t *rapid.T, client *Local, clusters []*Local, states map[string]State) {
	if client.ImportService == nil {
		return
	}
	family := client.ImportService.Spec.IPFamilies[0]
	for _, port := range client.ImportService.Spec.Ports {
		serves := func(l *Local) bool {
			return l.ServiceExport != nil && hasReadyPod(l, family) && slices.ContainsFunc(l.Service.Spec.Ports, func(p corev1.ServicePort) bool { return p.Port == port.Port })
		}
		remote := func(in ...State) (targets []string) {
			for _, l := range clusters {
				if l != client && serves(l) && l.Service.Spec.ClusterIP != "None" && slices.Contains(in, states[l.Cluster]) {
					targets = append(targets, fmt.Sprint(l.Cluster, family, 30000+port.Port))
				}
			}
			return targets
		}
		want := remote(Synced, Syncing)
		if serves(client) {
			want = []string{"local"}
		} else if len(want) == 0 {
			want = remote(Unreadable)
		}
		if got := destinations(client, port); !slices.Equal(got, want) {
			t.Fatalf("port %d in cluster %s leads to %v, want %v", port.Port, client.Cluster, got, want)
		}
	}
}

func TestAfterAnyHistoryAllClustersImportWhatIsExported(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clusters, healthy := newClusters(t)
		for range rapid.IntRange(0, 4).Draw(t, "steps") {
			states := map[string]State{}
			for _, l := range clusters {
				states[l.Cluster] = pick(t, "state", Synced, Synced, Syncing, Unreadable, Lost, Absent)
			}
			converge(t, clusters, states)
			redeploy(t, pick(t, "cluster", clusters...))
		}
		converge(t, clusters, healthy)
		var oldest *Local
		for _, l := range clusters {
			if l.ServiceExport != nil && (oldest == nil || l.ServiceExport.CreationTimestamp.Before(&oldest.ServiceExport.CreationTimestamp)) {
				oldest = l
			}
		}
		for _, l := range clusters {
			if oldest == nil {
				if l.ServiceImport != nil || l.ImportService != nil || l.ExportService != nil || len(l.Slices) > 0 {
					t.Fatalf("objects are left over: %s", encode(l))
				}
				continue
			}
			got, winner := l.ServiceImport, oldest.Service.Spec
			if encode(got.Spec) != encode(oldest.ServiceImport.Spec) || got.Spec.Ports[0].Port != winner.Ports[0].Port ||
				(len(got.Spec.IPs) == 0) != (winner.ClusterIP == "None") || got.Labels["x"] != oldest.ServiceExport.Spec.ExportedLabels["x"] || got.Labels["not valid"] != "" {
				t.Fatalf("the import %s does not follow the oldest export %s", encode(got), encode(oldest))
			}
			checkTraffic(t, l, clusters, healthy)
		}
	})
}

func TestAnUnobservedExportIsNotTakenForADeletedOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clusters, states := newClusters(t)
		converge(t, clusters, states)
		if writes := converge(t, clusters, map[string]State{"a": Synced, "b": Syncing, "c": Syncing}); writes > 0 {
			t.Fatalf("a new leader made %d writes", writes)
		}
		service := clusters[0].ImportService
		states["b"], states["c"] = pick(t, "b", Unreadable, Lost), pick(t, "c", Synced, Syncing, Unreadable, Lost)
		if converge(t, clusters, states); clusters[0].ImportService != service {
			t.Fatal("the Service of the ClusterSetIP was written")
		}
		checkTraffic(t, clusters[0], clusters, states)
	})
}

func TestClientsFailOverWithoutANewPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clusters, states := newClusters(t)
		converge(t, clusters, states)
		clusters[0].PodSlices[0].Endpoints[0].Conditions.Ready = new(false)
		checkTraffic(t, clusters[0], clusters, states)
	})
}

func TestForeignObjectsAreNeverWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		clusters, states := newClusters(t)
		converge(t, clusters, states)
		foreign := metav1.ObjectMeta{UID: "foreign"}
		clusters[0].ServiceImport = &mcsv1.ServiceImport{ObjectMeta: foreign}
		clusters[1].ImportService = &corev1.Service{ObjectMeta: foreign}
		clusters[2].ExportService = &corev1.Service{ObjectMeta: foreign}
		converge(t, clusters, states)
	})
}
