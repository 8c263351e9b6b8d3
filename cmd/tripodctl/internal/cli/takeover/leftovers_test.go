package takeover

import (
	"io"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/sharedconfig"
)

// placedPlain is the StatefulSet that `tripodctl remove protection` leaves in a cluster.
func placedPlain(t *testing.T, replicas int32) *appsv1.StatefulSet {
	set, _ := example(t)
	set.Spec.Replicas = &replicas
	metav1.SetMetaDataLabel(&set.ObjectMeta, v1alpha1.LabelManagedBy, v1alpha1.ManagedByTripod)
	metav1.SetMetaDataAnnotation(&set.ObjectMeta, v1alpha1.AnnotationPlacement, request.Set.String())
	return set
}

func TestOnlyAFormerStandbyIsDeleted(t *testing.T) {
	scaledByItsOwner := placedPlain(t, 0)
	scaledByItsOwner.Labels = nil
	for name, tc := range map[string]struct {
		objects []client.Object
		deleted bool
	}{
		"a former standby":             {[]client.Object{placedPlain(t, 0)}, true},
		"a running database":           {[]client.Object{placedPlain(t, 1)}, false},
		"a stopped database of a user": {[]client.Object{scaledByItsOwner}, false},
		"a standby whose pod is alive": {[]client.Object{placedPlain(t, 0), &corev1.Pod{ObjectMeta: request.named("postgres-0")}}, false},
	} {
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: request.named("data-postgres-0")}
		cluster, steps := fakeClient(t, append(tc.objects, claim)...), &procedure.Steps{}
		taken := newTakeover(request, connections{clusters: map[string]client.Client{"other": cluster}})
		taken.checkEarlierProtection(t.Context(), "other")
		taken.addCleanupSteps(steps)
		err := steps.Run(t.Context(), io.Discard, time.Minute)
		deleted := cluster.Get(t.Context(), client.ObjectKeyFromObject(claim), claim) != nil
		if refused := err != nil || len(taken.missing) > 0; deleted != tc.deleted || refused == tc.deleted {
			t.Errorf("%s: deleted is %t, with the findings %q and the error %v", name, deleted, taken.missing, err)
		}
	}
}

func TestASecondProtectionListsASharedSecretThatEveryClusterHas(t *testing.T) {
	set, _ := example(t)
	set.Spec.Template.Spec = corev1.PodSpec{ImagePullSecrets: []corev1.LocalObjectReference{{Name: "db"}}}
	for name, tc := range map[string]struct {
		annotations map[string]string
		listed      bool
	}{
		"each cluster has its own": {},
		"it has followed before":   {map[string]string{sharedconfig.AnnotationRecord: sharedconfig.Record{Digest: "1f"}.String()}, true},
		"an earlier release has copied it": {map[string]string{
			v1alpha1.AnnotationCreatedBy: "protect", v1alpha1.AnnotationPlacement: request.Set.String() + needsSuffix}, true},
	} {
		source := &corev1.Secret{ObjectMeta: request.named("db")}
		source.Annotations = tc.annotations
		taken := newTakeover(request, connections{clusters: map[string]client.Client{request.Cluster: fakeClient(t, source), "other": fakeClient(t, &corev1.Secret{ObjectMeta: request.named("db")})}})
		taken.To = []string{"other"}
		copies, err := taken.copyNeeds(t.Context(), set)
		if noError(t, err); (len(copies) == 2) != tc.listed {
			t.Errorf("%s: the hub would get %v", name, copies)
		}
	}
}

// An older `tripodctl remove protection` kept the hub's objects.
func TestTheLeftoversOfARemovalAreDeleted(t *testing.T) {
	plain, s := example(t)
	objects := request.manifests(plain, s, nil, nil)
	objects = slices.DeleteFunc(objects, func(o client.Object) bool { _, is := o.(*v1alpha1.Dataset); return is })
	hub, cluster := fakeClient(t, objects...), fakeClient(t, placedPlain(t, 1))
	taken := newTakeover(request, connections{hub: hub, clusters: map[string]client.Client{request.Cluster: cluster}})
	if _, err := taken.resume(t.Context()); err == nil {
		t.Error("a Placement whose standbys were never stopped counts as a leftover")
	}
	placement := &v1alpha1.Placement{ObjectMeta: request.named("postgres")}
	noError(t, procedure.Edit(t.Context(), hub, placement, func() error { placement.Spec.Overrides = make([]v1alpha1.Override, 1); return nil }))
	if begun, err := taken.resume(t.Context()); begun || err != nil {
		t.Fatalf("resume returns %t, %v", begun, err)
	}
	steps := &procedure.Steps{}
	taken.addCleanupSteps(steps)
	noError(t, steps.Run(t.Context(), io.Discard, time.Minute))
	for _, o := range []client.Object{placement, plain, &corev1.Secret{ObjectMeta: request.named(request.credentials())}} {
		if hub.Get(t.Context(), client.ObjectKeyFromObject(o), o) == nil {
			t.Errorf("the hub still has the %T", o)
		}
	}
	var running appsv1.StatefulSet
	if noError(t, cluster.Get(t.Context(), request.Set, &running)); running.Labels[v1alpha1.LabelManagedBy] != "" {
		t.Error("the agent still manages the running StatefulSet")
	}
}
