package applier

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

// one of each kind whose storage has ways of its own.
const kinds = `
{apiVersion: v1, kind: ConfigMap, data: {k: v}}
---
{apiVersion: v1, kind: Secret, stringData: {k: v}}
---
{apiVersion: v1, kind: Service, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: ServiceAccount}
---
{apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, spec: {serviceName: x, selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}
---
{apiVersion: apps/v1, kind: Deployment, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}]}}}}
---
{apiVersion: batch/v1, kind: Job, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, spec: {defaultBackend: {service: {name: x, port: {number: 80}}}}}
---
{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: x}}}
---
{apiVersion: policy/v1, kind: PodDisruptionBudget, spec: {minAvailable: 1, selector: {matchLabels: {a: b}}}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]}
`

// What the applier relies on, of every kind: the API server tells creations from
// changes, changes only the object that was read, and knows who has set a label.
func TestWhatTheAPIServerIsTrustedWith(t *testing.T) {
	k, err := newKube(kubeapi.Start(t))
	if err != nil {
		t.Fatal(err)
	}
	for document := range strings.SplitSeq(kinds, "\n---\n") {
		wanted := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(document), &wanted.Object); err != nil {
			t.Fatal(err)
		}
		t.Run(wanted.GetKind(), func(t *testing.T) { trust(t, k, wanted) })
	}
}

func trust(t *testing.T, k *kube, wanted *unstructured.Unstructured) {
	ctx := t.Context()
	wanted.SetName("x")
	if wanted.GetKind() != "ClusterRole" {
		wanted.SetNamespace("pay")
	}
	mark(wanted, v1alpha1.ManagedByTripod, "a")
	owner := func(obj *unstructured.Unstructured) ownership.Owner { return ownership.Read(obj, "a").Owner() }

	create := wanted.DeepCopy()
	create.SetResourceVersion(onlyCreate)
	made, err := k.apply(ctx, create, false)
	if err != nil {
		t.Fatalf("create: %v", err)
	}
	if owner(made) != ownership.Tripod {
		t.Errorf("what Tripod made is %s's: %v", owner(made), made.GetManagedFields())
	}
	if _, err := k.apply(ctx, create, false); !apierrors.IsConflict(err) {
		t.Errorf("a creation where there is an object: %v", err)
	}
	change := wanted.DeepCopy()
	change.SetUID(made.GetUID())
	if changed, err := k.apply(ctx, change, false); err != nil || changed.GetUID() != made.GetUID() {
		t.Errorf("a change of the object that was read: %v", err)
	}

	// A person deletes it, and makes it anew from what kubectl or a backup has saved.
	objects, err := k.objects(made.GetAPIVersion(), made.GetKind(), made.GetNamespace())
	if err != nil {
		t.Fatal(err)
	}
	now := int64(0)
	if err := objects.Delete(ctx, "x", metav1.DeleteOptions{GracePeriodSeconds: &now}); err != nil {
		t.Fatal(err)
	}
	if left, err := objects.Get(ctx, "x", metav1.GetOptions{}); err == nil { // no controller ends it here
		left.SetFinalizers(nil)
		if _, err := objects.Update(ctx, left, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := k.apply(ctx, change, false); !apierrors.IsConflict(err) {
		t.Errorf("a change of an object that is gone: %v", err)
	}
	copied := made.DeepCopy()
	copied.SetUID("")
	copied.SetResourceVersion("")
	delete(copied.Object, "status")
	if made.GetKind() == "Service" {
		unstructured.RemoveNestedField(copied.Object, "spec", "clusterIP")
		unstructured.RemoveNestedField(copied.Object, "spec", "clusterIPs")
	}
	if made.GetKind() == "Job" {
		unstructured.RemoveNestedField(copied.Object, "spec", "selector")
		unstructured.RemoveNestedField(copied.Object, "spec", "template", "metadata", "labels")
	}
	anew, err := objects.Create(ctx, copied, metav1.CreateOptions{FieldManager: "kubectl-create"})
	if err != nil {
		t.Fatal(err)
	}
	if owner(anew) != ownership.SomebodyElse {
		t.Errorf("a copy with the record of who wrote what is %s's: %v", owner(anew), anew.GetManagedFields())
	}
	if _, err := k.apply(ctx, change, false); err == nil {
		t.Error("a change reached another object than the one that was read")
	}
	if still, err := k.get(ctx, &agentv1.ObjectKey{ApiVersion: anew.GetAPIVersion(), Kind: anew.GetKind(),
		Namespace: anew.GetNamespace(), Name: "x"}); err != nil || still.GetResourceVersion() != anew.GetResourceVersion() {
		t.Errorf("the person's object was changed: %v", err)
	}
}
