package applier

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// member is a cluster with an agent's applier at work, and a person.
type member struct {
	t       *testing.T
	applier *Applier
	client  *kubernetes.Clientset
	dynamic dynamic.Interface
	// at is the revision of the last order.
	at int64
}

func newMember(t *testing.T) *member {
	config := kubeapi.Start(t)
	a, err := New(Config{RESTConfig: config})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error)
	go func() { done <- a.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	a.SetActive(true)
	m := &member{t: t, applier: a, client: kubernetes.NewForConfigOrDie(config), dynamic: dynamic.NewForConfigOrDie(config), at: 10}
	if _, err := m.client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "pay"}}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, err := envtest.InstallCRDs(config, envtest.CRDInstallOptions{CRDs: []*apiextensionsv1.CustomResourceDefinition{databases()}}); err != nil {
		t.Fatal(err)
	}
	return m
}

// databases is the kind of an operator whose claims belong to its objects.
func databases() *apiextensionsv1.CustomResourceDefinition {
	preserve := true
	return &apiextensionsv1.CustomResourceDefinition{
		ObjectMeta: metav1.ObjectMeta{Name: "databases.example.test"},
		Spec: apiextensionsv1.CustomResourceDefinitionSpec{
			Group: "example.test", Scope: apiextensionsv1.NamespaceScoped,
			Names: apiextensionsv1.CustomResourceDefinitionNames{Plural: "databases", Singular: "database", Kind: "Database", ListKind: "DatabaseList"},
			Versions: []apiextensionsv1.CustomResourceDefinitionVersion{{
				Name: "v1", Served: true, Storage: true,
				Schema: &apiextensionsv1.CustomResourceValidation{OpenAPIV3Schema: &apiextensionsv1.JSONSchemaProps{Type: "object", XPreserveUnknownFields: &preserve}},
			}},
		},
	}
}

var databaseResource = schema.GroupVersionResource{Group: "example.test", Version: "v1", Resource: "databases"}

// order sends what the hub of a fleet wants now, and nothing else.
func (m *member) order(fleet string, parts ...any) {
	m.at++
	s := state(1, m.at, parts...)
	s.Fleet = fleet
	for _, o := range s.Objects {
		o.Revision = m.at
	}
	for _, b := range s.Burials {
		b.Revision = m.at
	}
	for _, l := range s.Left {
		l.Revision = m.at
	}
	m.applier.Desired(s)
}

func (m *member) settings(name, value string) *agentv1.DesiredObject {
	return m.wish("v1", "ConfigMap", name, map[string]any{"data": map[string]any{"k": value}})
}

func (m *member) wish(apiVersion, kind, name string, content map[string]any) *agentv1.DesiredObject {
	content["apiVersion"], content["kind"] = apiVersion, kind
	content["metadata"] = map[string]any{"namespace": "pay", "name": name, "annotations": map[string]any{v1alpha1.AnnotationPlacement: "pay/ledger"}}
	raw, err := json.Marshal(content)
	if err != nil {
		m.t.Fatal(err)
	}
	return &agentv1.DesiredObject{Key: &agentv1.ObjectKey{ApiVersion: apiVersion, Kind: kind, Namespace: "pay", Name: name},
		Placement: "pay/ledger", Manifest: raw}
}

func burial(o *agentv1.DesiredObject, data bool) *agentv1.Burial {
	return &agentv1.Burial{Key: o.Key, Tombstone: "tripod-system/" + o.Key.Name, Data: data}
}

// answer waits for the agent's word about an object that fits.
func (m *member) answer(name, what string, fits func(*agentv1.AppliedObject) bool) *agentv1.AppliedObject {
	m.t.Helper()
	var found *agentv1.AppliedObject
	within(m.t, name+" "+what, func() bool {
		for _, o := range m.applier.Status().GetObjects() {
			if o.Key.Name == name && o.Revision == m.at && fits(o) {
				found = o
				return true
			}
		}
		return false
	})
	return found
}

func (m *member) applied(name string) *agentv1.AppliedObject {
	m.t.Helper()
	return m.answer(name, "is applied", (*agentv1.AppliedObject).GetApplied)
}

func (m *member) refused(name string) *agentv1.AppliedObject {
	m.t.Helper()
	return m.answer(name, "is refused", func(o *agentv1.AppliedObject) bool { return o.GetHolder() != "" })
}

// left waits until a tombstone is carried out, and returns why its object stayed, if it
// did.
func (m *member) left(name string) string {
	m.t.Helper()
	reason := ""
	within(m.t, "the tombstone of "+name+" is carried out", func() bool {
		status := m.applier.Status()
		for _, o := range status.GetLeft() {
			if o.Key.Name == name {
				reason = o.Reason
			}
		}
		return len(status.GetBuried()) == 1 && status.Buried[0] == "tripod-system/"+name
	})
	return reason
}

// configMap as it is in the cluster; with an empty name if it is not.
func (m *member) configMap(name string) *corev1.ConfigMap {
	got, err := m.client.CoreV1().ConfigMaps("pay").Get(m.t.Context(), name, metav1.GetOptions{})
	if err != nil {
		return &corev1.ConfigMap{}
	}
	return got
}

func (m *member) person(name, value string, labels map[string]string) *corev1.ConfigMap {
	m.t.Helper()
	made, err := m.client.CoreV1().ConfigMaps("pay").Create(m.t.Context(), &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Data: map[string]string{"k": value, "own": "yes"},
	}, metav1.CreateOptions{FieldManager: "kubectl-create"})
	if err != nil {
		m.t.Fatal(err)
	}
	return made
}

func (m *member) label(name, label string, value any) {
	m.t.Helper()
	patch, _ := json.Marshal(map[string]any{"metadata": map[string]any{"labels": map[string]any{label: value}}})
	if _, err := m.client.CoreV1().ConfigMaps("pay").Patch(m.t.Context(), name, types.MergePatchType, patch,
		metav1.PatchOptions{FieldManager: "kubectl-label"}); err != nil {
		m.t.Fatal(err)
	}
}

func TestOwnership(t *testing.T) {
	m := newMember(t)
	t.Run("whose it is", func(t *testing.T) { testWhoseItIs(t, m) })
	t.Run("what holds data stays", func(t *testing.T) { testWhatHoldsDataStays(t, m) })
}

func testWhoseItIs(t *testing.T, m *member) {
	t.Run("somebody else's is neither changed nor deleted, and holds up nothing", func(t *testing.T) {
		theirs := m.person("theirs", "real", nil)
		wanted := m.settings("theirs", "from the hub")
		m.order("a", wanted, m.settings("ours", "1"))
		m.applied("ours")
		got := m.refused("theirs")
		if got.Holder != "written by kubectl-create" || got.Permit != "true" || got.Change != "changes data.k" || got.Applied ||
			!strings.Contains(got.Message, "kubectl -n pay label configmap theirs tripod.dev/adopt=true") {
			t.Errorf("told as %v", got)
		}
		m.order("a", burial(wanted, true))
		if reason := m.left("theirs"); reason != "" {
			t.Errorf("counts as left behind: %s", reason)
		}
		if now := m.configMap("theirs"); now.ResourceVersion != theirs.ResourceVersion {
			t.Errorf("it was changed: %+v", now)
		}
	})
	t.Run("a person lets the placement have it, and takes it back", func(t *testing.T) {
		wanted := m.settings("theirs", "from the hub")
		m.order("a", wanted)
		m.refused("theirs")
		m.label("theirs", v1alpha1.LabelAdopt, "true")
		if !m.applied("theirs").Adopted {
			t.Error("it is not told as adopted")
		}
		if now := m.configMap("theirs"); now.Data["k"] != "from the hub" || now.Data["own"] != "yes" ||
			now.Labels[v1alpha1.LabelManagedBy] != v1alpha1.ManagedByAdopted {
			t.Errorf("adopted as %+v", now)
		}
		m.order("a", burial(wanted, false))
		if reason := m.left("theirs"); reason != "existed in the cluster before Tripod managed it" {
			t.Errorf("left because %q", reason)
		}
		m.order("a", wanted)
		m.applied("theirs")
		m.label("theirs", v1alpha1.LabelAdopt, nil)
		m.refused("theirs")
		m.label("theirs", "mine", "again")
		m.order("a", m.settings("theirs", "another"))
		m.refused("theirs")
		if now := m.configMap("theirs"); now.Data["k"] != "from the hub" {
			t.Errorf("it was changed after it was taken back: %+v", now)
		}
	})
	t.Run("what a person deleted and made anew is the person's", func(t *testing.T) {
		m.order("a", m.settings("anew", "1"))
		m.applied("anew")
		ours := m.configMap("anew")
		m.order("a") // so that the applier does not make it again meanwhile
		if err := m.client.CoreV1().ConfigMaps("pay").Delete(t.Context(), "anew", metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		copied := m.person("anew", "2", ours.Labels)
		m.order("a", m.settings("anew", "3"))
		m.refused("anew")
		if now := m.configMap("anew"); now.ResourceVersion != copied.ResourceVersion {
			t.Errorf("it was changed: %+v", now)
		}
	})
	t.Run("what a released version took over is Tripod's, and is not deleted", func(t *testing.T) {
		m.person("taken", "real", nil)
		wanted := m.settings("taken", "from the hub")
		forced := &unstructured.Unstructured{}
		if err := forced.UnmarshalJSON(wanted.Manifest); err != nil {
			t.Fatal(err)
		}
		mark(forced, v1alpha1.ManagedByTripod, "")
		if _, err := m.applier.cluster.apply(t.Context(), forced, false); err != nil {
			t.Fatal(err)
		}
		m.order("a", wanted)
		m.applied("taken")
		m.order("a", burial(wanted, false))
		if reason := m.left("taken"); reason != "existed in the cluster before Tripod managed it" || m.configMap("taken").Name == "" {
			t.Errorf("left because %q", reason)
		}
	})
	t.Run("two fleets do not take each other's", func(t *testing.T) {
		m.order("a", m.settings("shared", "a"))
		m.applied("shared")
		m.order("b", m.settings("shared", "b"))
		if got := m.refused("shared"); got.Permit != "b" || !strings.Contains(got.Holder, "pay/ledger of another hub") {
			t.Errorf("told as %v", got)
		}
		m.label("shared", v1alpha1.LabelAdopt, "true")
		m.refused("shared")
		m.label("shared", v1alpha1.LabelAdopt, "b")
		m.applied("shared")
		m.order("a", m.settings("shared", "a"))
		m.refused("shared")
	})
	t.Run("what was placed before is taken up again", func(t *testing.T) {
		m.order("a", m.settings("again", "1"))
		m.applied("again")
		before := m.configMap("again")
		m.order("a", &agentv1.DesiredLeft{Key: m.settings("again", "").Key, Placement: "pay/ledger"})
		within(t, "it is told to be there", func() bool { l := m.applier.Status().GetLeft(); return len(l) == 1 && l[0].There })
		m.order("a", m.settings("again", "2"))
		m.applied("again")
		if now := m.configMap("again"); now.UID != before.UID || now.Data["k"] != "2" {
			t.Errorf("taken up as %+v", now)
		}
		m.order("a", &agentv1.DesiredLeft{Key: m.settings("again", "").Key, Placement: "pay/ledger"})
		within(t, "it is told to be there again", func() bool { l := m.applier.Status().GetLeft(); return len(l) == 1 && l[0].There })
		m.label("again", v1alpha1.LabelManagedBy, nil)
		within(t, "it is told to be Tripod's no longer", func() bool { l := m.applier.Status().GetLeft(); return len(l) == 1 && !l[0].There })
	})
}

func testWhatHoldsDataStays(t *testing.T, m *member) {
	claim := func(name string) *agentv1.DesiredObject {
		return m.wish("v1", "PersistentVolumeClaim", name, map[string]any{"spec": map[string]any{
			"accessModes": []any{"ReadWriteOnce"}, "resources": map[string]any{"requests": map[string]any{"storage": "1Gi"}},
		}})
	}
	claims := m.client.CoreV1().PersistentVolumeClaims("pay")
	terminating := func(name string) bool {
		got, err := claims.Get(t.Context(), name, metav1.GetOptions{})
		return err != nil || got.DeletionTimestamp != nil // no controller ends it here
	}
	t.Run("a claim, unless a person asked for its deletion", func(t *testing.T) {
		m.order("a", claim("data"))
		m.applied("data")
		m.order("a", burial(claim("data"), false))
		if reason := m.left("data"); reason != "holds data" || terminating("data") {
			t.Errorf("left because %q", reason)
		}
		m.order("a", burial(claim("data"), true))
		within(t, "the claim is deleted", func() bool { return terminating("data") })
	})
	t.Run("an operator's database whose claims would go with it", func(t *testing.T) {
		wanted := m.wish("example.test/v1", "Database", "main", map[string]any{"spec": map[string]any{"size": "big"}})
		m.order("a", wanted)
		m.applied("main")
		databases := m.dynamic.Resource(databaseResource).Namespace("pay")
		database, err := databases.Get(t.Context(), "main", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		// The operator makes an object of its own, and that one's controller the claim.
		set := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.test/v1", "kind": "Database"}}
		set.SetName("main-set")
		set.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "example.test/v1", Kind: "Database", Name: "main", UID: database.GetUID()}})
		if set, err = databases.Create(t.Context(), set, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		owned := &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: "main-0",
				OwnerReferences: []metav1.OwnerReference{{APIVersion: "example.test/v1", Kind: "Database", Name: "main-set", UID: set.GetUID()}}},
			Spec: corev1.PersistentVolumeClaimSpec{AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
				Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}}},
		}
		if _, err := claims.Create(t.Context(), owned, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		m.order("a", burial(wanted, false))
		if reason := m.left("main"); reason != "is kept, because deleting it would also delete these PersistentVolumeClaims and their data: main-0" {
			t.Errorf("left because %q", reason)
		}
		if _, err := databases.Get(t.Context(), "main", metav1.GetOptions{}); err != nil {
			t.Error(err)
		}
		m.order("a", burial(wanted, true))
		if reason := m.left("main"); reason != "" {
			t.Errorf("left because %q, though its data was given up", reason)
		}
	})
	t.Run("what a person there has marked", func(t *testing.T) {
		m.order("a", m.settings("marked", "1"))
		m.applied("marked")
		patch := []byte(`{"metadata":{"annotations":{"tripod.dev/when-removed":"keep"}}}`)
		if _, err := m.client.CoreV1().ConfigMaps("pay").Patch(t.Context(), "marked", types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
		m.order("a", burial(m.settings("marked", "1"), true))
		if reason := m.left("marked"); reason != "is marked to be kept (annotation tripod.dev/when-removed is Keep)" || m.configMap("marked").Name == "" {
			t.Errorf("left because %q", reason)
		}
	})
}
