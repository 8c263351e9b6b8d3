package applier

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func TestALargerClaimTemplateExpandsTheClaims(t *testing.T) {
	exhaustive.Only(t)
	m, ctx := newMember(t), t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	claims := m.client.CoreV1().PersistentVolumeClaims("pay")
	order := func(size string) {
		var content map[string]any
		template := fmt.Sprintf("replicas: 2, volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: %s}}}}]", size)
		check(nil, yaml.Unmarshal([]byte("spec: {"+workload(template, "", "")+"}"), &content))
		m.order("fleet", m.wish("apps/v1", "StatefulSet", "db", content))
	}
	bind := func(name string) {
		size := corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
		check(claims.Create(ctx, &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: new("disks"), AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources: corev1.VolumeResourceRequirements{Requests: size}}}, metav1.CreateOptions{}))
		check(claims.Patch(ctx, name, types.MergePatchType, []byte(`{"status":{"phase":"Bound"}}`), metav1.PatchOptions{}, "status"))
	}
	hasSize := func(name, size string) {
		t.Helper()
		within(t, name+" requests "+size, func() bool {
			claim, err := claims.Get(ctx, name, metav1.GetOptions{})
			return err == nil && claim.Spec.Resources.Requests.Storage().String() == size
		})
	}
	check(m.client.StorageV1().StorageClasses().Create(ctx, &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "disks"}, Provisioner: "a.test/b"},
		metav1.CreateOptions{}))
	order("1Gi")
	m.applied("db")
	bind("data-db-0")

	order("2Gi")
	m.answer("db", "names the claim", func(o *agentv1.AppliedObject) bool { return !o.Applied && strings.Contains(o.Message, "data-db-0") })
	check(m.client.StorageV1().StorageClasses().Patch(ctx, "disks", types.MergePatchType, []byte(`{"allowVolumeExpansion":true}`), metav1.PatchOptions{}))
	m.applied("db")
	hasSize("data-db-0", "2Gi")

	// The StatefulSet controller creates a later claim from the old template.
	bind("data-db-1")
	check(m.client.AppsV1().StatefulSets("pay").Patch(ctx, "db", types.MergePatchType, []byte(`{"status":{"replicas":2}}`), metav1.PatchOptions{}, "status"))
	hasSize("data-db-1", "2Gi")

	order("1500Mi")
	m.applied("db")
	hasSize("data-db-0", "2Gi")
}
