package takeover

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func fakeClient(t *testing.T, objects ...client.Object) client.Client {
	kinds := runtime.NewScheme()
	noError(t, errors.Join(scheme.AddToScheme(kinds), v1alpha1.AddToScheme(kinds)))
	return fake.NewClientBuilder().WithScheme(kinds).WithObjects(objects...).Build()
}

// handedOver is a takeover whose StatefulSet is the hub's, while the original pod still runs.
func handedOver(t *testing.T, status v1alpha1.DatasetStatus) (*Takeover, *appsv1.StatefulSet) {
	original, s := example(t)
	set := guarded(original, exampleDatabase(s), request)
	members := []v1alpha1.DatasetMember{{Cluster: request.Cluster, Parameters: map[string]string{"credentialsSecret": request.credentials()}},
		{Cluster: "north-2"}}
	objects := request.manifests(set.DeepCopy(), s, members, nil)
	for _, o := range objects {
		switch o := o.(type) {
		case *v1alpha1.Dataset:
			o.Status = status
		case *v1alpha1.Application:
			o.Annotations = nil // it was there before the takeover
		}
	}
	pod := podOf(original)
	pod.UID, pod.Status.Conditions = "original", []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	metav1.SetMetaDataLabel(&set.ObjectMeta, v1alpha1.LabelManagedBy, v1alpha1.ManagedByTripod)
	return newTakeover(request, connections{hub: fakeClient(t, objects...), clusters: map[string]client.Client{request.Cluster: fakeClient(t, set, pod)},
		exec: func(context.Context, string, []string) ([]byte, error) { return nil, nil }}), original
}

func TestARollbackBeforeTheRestartKeepsThePodAndOtherPeoplesObjects(t *testing.T) {
	taken, original := handedOver(t, v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetPromoting, Epoch: 1})
	taken.Rollback = true
	_, err := taken.resume(t.Context())
	noError(t, errors.Join(err, taken.Run(t.Context(), io.Discard, time.Minute)))

	var set appsv1.StatefulSet
	var pod corev1.Pod
	there := taken.clusters[request.Cluster]
	noError(t, errors.Join(there.Get(t.Context(), request.Set, &set), there.Get(t.Context(), taken.pod(), &pod)))
	if diff := cmp.Diff(original.Spec, set.Spec); diff != "" || len(set.Labels)+len(set.Annotations) > 0 || pod.UID != "original" {
		t.Errorf("pod %s, labels %v, annotations %v: %s", pod.UID, set.Labels, set.Annotations, diff)
	}
	for o, kept := range map[client.Object]bool{&v1alpha1.Dataset{}: false, &v1alpha1.Placement{}: false,
		&appsv1.StatefulSet{}: false, &v1alpha1.Application{}: true} {
		if err := taken.hub.Get(t.Context(), request.Set, o); (err == nil) != kept {
			t.Errorf("the hub's %T: %v", o, err)
		}
	}
}

func TestADatasetInServiceIsNeverRolledBack(t *testing.T) {
	for _, status := range []v1alpha1.DatasetStatus{{Phase: v1alpha1.DatasetSteady, Epoch: 1}, {Phase: v1alpha1.DatasetClosing, Epoch: 1},
		{Phase: v1alpha1.DatasetPromoting, Epoch: 2}} {
		taken, _ := handedOver(t, status)
		if err := taken.rollback.deleteDataset(t.Context()); !errors.Is(err, errInService) {
			t.Errorf("%+v, which came into service after the timeout: %v", status, err)
		}
		var placement v1alpha1.Placement
		noError(t, errors.Join(taken.hub.Get(t.Context(), request.Set, &v1alpha1.Dataset{}), taken.hub.Get(t.Context(), request.Set, &placement)))
		if _, marked := placement.Annotations[annotationRollingBack]; marked {
			t.Errorf("%+v: the next run would roll back", status)
		}
		taken.Rollback = true
		if _, err := taken.resume(t.Context()); !errors.Is(err, errInService) {
			t.Errorf("%+v with --rollback: %v", status, err)
		}
	}
}

func TestADatasetThatSomebodyHasDeletedIsNotRolledBack(t *testing.T) {
	taken, _ := handedOver(t, v1alpha1.DatasetStatus{})
	noError(t, taken.hub.Delete(t.Context(), &v1alpha1.Dataset{ObjectMeta: request.named(request.Set.Name)}))
	taken.Rollback = true
	if _, err := taken.resume(t.Context()); err == nil || !strings.Contains(err.Error(), "nothing to roll back") {
		t.Errorf("its primary may have moved, and the answer is %v", err)
	}
}

func TestTheOriginalOfAnEarlierVersionsTakeoverIsReconstructed(t *testing.T) {
	original, s := example(t)
	set := guarded(original, exampleDatabase(s), request)
	delete(set.Annotations, annotationOriginal)
	got, err := originalOf(set)
	noError(t, err)
	if diff := cmp.Diff(original.Spec.Template, got.Spec.Template, equateEmpty); diff != "" || TookOver(got) {
		t.Error(diff)
	}
}
