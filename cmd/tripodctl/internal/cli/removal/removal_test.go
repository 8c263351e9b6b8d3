package removal

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/failover/guard/unguarded"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
)

func serving(objects ...client.Object) client.Client {
	kinds := runtime.NewScheme()
	scheme.AddToScheme(kinds)
	v1alpha1.AddToScheme(kinds)
	return fake.NewClientBuilder().WithScheme(kinds).WithObjects(objects...).Build()
}

func named(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

// refused wants an error with the words, or none without words.
func refused(t *testing.T, err error, words string) {
	t.Helper()
	if (err == nil) != (words == "") || !strings.Contains(fmt.Sprint(err), words) {
		t.Fatalf("got %v, want %q", err, words)
	}
}

func ledgerDataset() *v1alpha1.Dataset {
	return &v1alpha1.Dataset{ObjectMeta: named("pay", "ledger-db"),
		Spec: v1alpha1.DatasetSpec{Protection: v1alpha1.ZeroLoss,
			Members: []v1alpha1.DatasetMember{{Cluster: "a"}, {Cluster: "b"}, {Cluster: "c", Link: v1alpha1.LinkAsynchronous}}},
		Status: v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: "a", Epoch: 1, SyncSet: []string{"a", "b"}, SyncTarget: []string{"b"}}}
}

func ledgerStatefulSet(t *testing.T) *appsv1.StatefulSet {
	manifests, err := ledger.Render(ledger.Params{Clusters: []ledger.Cluster{{Name: "a"}}})
	refused(t, err, "")
	var set appsv1.StatefulSet
	for document := range bytes.SplitSeq(manifests, []byte("\n---\n")) {
		if bytes.Contains(document, []byte("\nkind: StatefulSet")) {
			refused(t, yaml.Unmarshal(document, &set), "")
		}
	}
	return &set
}

func TestAClusterStaysWhileADatabaseNeedsIt(t *testing.T) {
	d := ledgerDataset()
	refused(t, needsCopy(d, "a"), "has the primary")
	refused(t, needsCopy(d, "b"), "last synchronous standby")
	refused(t, needsCopy(d, "c"), "")
	d.Status.SyncSet = []string{"a", "b", "c"}
	refused(t, needsCopy(d, "b"), "")
	d.Status.Rollout = &v1alpha1.Rollout{Epoch: 1, StandIn: "c"}
	refused(t, needsCopy(d, "b"), "last synchronous standby")
	d.Spec.Protection = v1alpha1.MaxAvailability
	refused(t, needsCopy(d, "b"), "")
	d.Status.Run = "move-1"
	refused(t, needsCopy(d, "c"), "tripodctl run move-1")
	_, err := (&Hub{api: serving(d)}).Fleet(t.Context())
	refused(t, err, "tripodctl remove protection pay/ledger-db")
}

func TestTheGuardStaysUntilNoOtherCopyCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		db := &database{hub: &Hub{api: serving(ledgerDataset())}, dataset: *ledgerDataset(), primary: "b"}
		refused(t, db.dropStandbys(ctx), "has moved from b to a")
		db.primary, db.epoch = "a", 1
		refused(t, db.dropStandbys(ctx), "the removed replicas have left the primary's list of synchronous standbys")
	})
}

func TestOnlyStandbysAreScaledDown(t *testing.T) {
	for want, decisions := range map[string][]v1alpha1.PlacementDecision{"[]": {{Cluster: "a"}}, "[[b]]": {{Cluster: "a"}, {Cluster: "b"}}} {
		p := &v1alpha1.Placement{ObjectMeta: named("pay", "all"), Status: v1alpha1.PlacementStatus{Decisions: decisions}}
		db := &database{hub: &Hub{api: serving(p)}, placement: p, primary: "a"}
		db.set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenScaled: "Delete"}
		for range 2 {
			refused(t, db.stopStandbys(t.Context()), "")
		}
		var got [][]string
		for _, o := range p.Spec.Overrides {
			got = append(got, o.Clusters.Names)
			if !strings.Contains(fmt.Sprint(o.Patches), "whenScaled") {
				t.Error("the standbys' claims would go with their pods")
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("the overrides are for %v, want %s", got, want)
		}
	}
}

func TestATemplateLosesItsGuardAndKeepsItsVolume(t *testing.T) {
	pod := &ledgerStatefulSet(t).Spec.Template.Spec
	for range 2 {
		unguard(pod, 7, unguarded.Database{Start: []string{"postgres"}, UID: new(int64(999))})
	}
	if release := guardpod.ContainerWith("release", pod.InitContainers); len(pod.InitContainers) != 2 || *release.SecurityContext.RunAsUser != 0 {
		t.Errorf("the init containers are %+v", pod.InitContainers)
	}
	dropGuard(pod)
	text, _ := yaml.Marshal(pod)
	if bytes.Contains(text, []byte("guard")) || len(pod.Volumes) != 3 || len(pod.Containers[0].VolumeMounts) != 3 ||
		*pod.Containers[0].SecurityContext.RunAsUser != 999 {
		t.Errorf("the template is\n%s", text)
	}
}

func TestTheAgentGoesAndTheUsersObjectsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, set := t.Context(), ledgerStatefulSet(t)
		set.Labels[v1alpha1.LabelManagedBy] = v1alpha1.ManagedByTripod
		certificate := &corev1.Secret{ObjectMeta: named("pay", "tripod-guard-ledger-db")}
		running := &appsv1.Deployment{ObjectMeta: named("tripod-system", agentName), Status: appsv1.DeploymentStatus{ReadyReplicas: 1}}
		running.Labels = map[string]string{"app.kubernetes.io/name": agentName}
		running.Annotations = map[string]string{"meta.helm.sh/release-namespace": "default", "meta.helm.sh/release-name": "ours"}
		release := func(name string) *corev1.Secret {
			return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Labels: map[string]string{"owner": "helm", "name": name}}}
		}
		theirs := []client.Object{set, release("shop"), &corev1.Namespace{ObjectMeta: named("", "tripod-system")},
			&corev1.Secret{ObjectMeta: named("tripod-system", "registry")}, &corev1.Secret{ObjectMeta: named("pay", "tripod-agent-notes")}}
		a := &agent{api: serving(append(theirs, certificate, running, release("ours"))...), namespace: "tripod-system", kinds: []schema.GroupVersionKind{
			corev1.SchemeGroupVersion.WithKind("Secret"), appsv1.SchemeGroupVersion.WithKind("Deployment"), appsv1.SchemeGroupVersion.WithKind("StatefulSet")}}
		refused(t, a.prepare(ctx, &Steps{}), "runs a database that needs the agent")
		refused(t, a.api.Delete(ctx, certificate), "")
		refused(t, a.prepare(ctx, &Steps{}), "while it is connected to its hub")
		running.Status.ReadyReplicas = 0
		refused(t, a.api.Status().Update(ctx, running), "")

		var s Steps
		refused(t, a.prepare(ctx, &s), "")
		refused(t, s.Run(ctx, io.Discard, time.Minute), "")
		refused(t, a.api.Get(ctx, client.ObjectKeyFromObject(running), running), "not found")
		refused(t, a.api.Delete(ctx, release("ours")), "not found")
		for _, o := range theirs {
			refused(t, a.api.Get(ctx, client.ObjectKeyFromObject(o), o), "")
		}
		if len(set.Labels) != 1 || *set.Spec.Replicas != 0 {
			t.Errorf("the former copy has the labels %v and %d replicas", set.Labels, *set.Spec.Replicas)
		}
	})
}
