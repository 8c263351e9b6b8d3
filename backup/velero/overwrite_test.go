package velero

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/backup/internal/inventory"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

const allowed = "metadata: {annotations: {tripod.dev/allow-overwrite: 'true'}}, "

// backUpZonalClaim completes a backup of one claim of the class zonal, and deletes the claim.
func (f *fixture) backUpZonalClaim() []v1alpha1.BackupDependency {
	f.t.Helper()
	f.boundClaim("data", "zonal")
	defer f.Delete("files/persistentvolumeclaims/data")
	return f.backUp("data").Dependencies
}

func TestARecoveryDoesNotStartIfAClaimCouldGetExistingStorage(t *testing.T) {
	const (
		unbound  = "spec: {storageClassName: zonal}"
		setAside = "spec: {storageClassName: zonal, claimRef: {namespace: files, name: data, uid: old}}"
		byName   = "parameters: {pathPattern: '${.PVC.namespace}/${.PVC.name}'}"
	)
	for name, tc := range map[string]struct{ class, volume, blames string }{
		"an unbound volume of the class":        {"", unbound, "live"},
		"a volume with the deprecated class":    {"", "metadata: {annotations: {volume.beta.kubernetes.io/storage-class: zonal}}", "live"},
		"a volume reserved for the claim":       {"", "spec: {storageClassName: nfs, claimRef: {namespace: files, name: data}}", "live"},
		"a volume reserved for somebody else":   {"", "spec: {storageClassName: zonal, claimRef: {namespace: pay, name: data}}", ""},
		"an unbound volume of another class":    {"", "spec: {storageClassName: nfs}", ""},
		"a released volume":                     {"", setAside, ""},
		"a volume that may be overwritten":      {"", allowed + unbound, ""},
		"a class that may be overwritten":       {allowed, unbound, ""},
		"a path from the claim's name":          {byName, "", "pathPattern"},
		"a constant directory":                  {"parameters: {subdir: shared}", "", "subdir"},
		"a path from the volume's name":         {"parameters: {subDir: '${pvc.metadata.name}-${pv.metadata.name}'}", setAside, ""},
		"an EFS path that is made unique":       {"parameters: {subPathPattern: '${.PVC.name}'}", "", ""},
		"an EFS path that is not made unique":   {"parameters: {subPathPattern: '${.PVC.name}', ensureUniqueDirectory: 'false'}", "", "ensureUniqueDirectory"},
		"an Azure share":                        {"provisioner: file.csi.azure.com, parameters: {shareName: papers}", "", "shareName"},
		"an allowed path":                       {allowed + byName, "", ""},
		"an allowed path of a set-aside volume": {allowed + byName, setAside, "live"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			dependencies := f.backUpZonalClaim()
			f.Put("storageclasses/zonal", "%s", tc.class)
			f.Put("persistentvolumes/live", "%s", tc.volume)
			problems, err := f.cluster.Problems(t.Context(), "files", dependencies[:1])
			if err != nil || !dependencies[0].Kind.BlocksRestore() || (problems[0] == "") != (tc.blames == "") {
				t.Errorf("the hub sees the problems %q for %v: %v", problems, dependencies, err)
			}
			report, err := f.restore()
			if err != nil || (f.Get(volumesRestore) != nil) != (tc.blames == "") || !strings.Contains(report.Message, tc.blames) {
				t.Errorf("the restore reports %+v, %v, and %s", report, err, f.API)
			}
		})
	}
}

func TestACheckUsesACopyOfTheClassWithoutFixedPaths(t *testing.T) {
	f := newFixture(t)
	f.backUpZonalClaim()
	f.Put("persistentvolumes/live", "spec: {storageClassName: zonal}")
	f.Put("storageclasses/zonal", `metadata: {annotations: {storageclass.kubernetes.io/is-default-class: 'true', tripod.dev/allow-overwrite: 'true'}},
		reclaimPolicy: Retain, parameters: {server: nas, subDir: '${pvc.metadata.name}'}`)
	f.expect(backup.Pending, "requested")(f.check())
	f.expect(backup.Pending, "requested")(f.cluster.RestoreBeside(t.Context(), Beside{Key: "run", Backup: nightly.Name, Namespace: "files"}))
	classes := f.List("storageclasses")
	if len(classes) != 3 {
		t.Fatalf("want one copy of the class, but %s", f.API)
	}
	var got storagev1.StorageClass
	classes[1].Into(&got)
	want := storagev1.StorageClass{TypeMeta: got.TypeMeta, ObjectMeta: got.ObjectMeta, Provisioner: "disks", Parameters: map[string]string{"server": "nas"},
		ReclaimPolicy: new(corev1.PersistentVolumeReclaimDelete), VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer)}
	want.Annotations = map[string]string{AnnotationAllowOverwrite: "true"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	for _, restore := range f.List("adp/restores") {
		f.contains("adp/configmaps/"+restore.GetName(), "data.rules", got.Name)
	}
}

func TestACheckUsesStaticVolumesOnlyWithPermission(t *testing.T) {
	f := newFixture(t)
	f.backUpZonalClaim()
	f.Put("storageclasses/zonal", "provisioner: kubernetes.io/no-provisioner")
	f.Put("persistentvolumes/prepared-for-a-recovery", allowed+"spec: {storageClassName: zonal}")
	f.expect(backup.Failed, AnnotationAllowOverwrite)(f.check())
	f.Put("storageclasses/zonal", allowed)
	f.expect(backup.Pending, "requested")(f.check())
}

// realCluster is an API server with Kubernetes' controllers of volumes and namespaces.
type realCluster struct {
	Cluster
	t *testing.T
}

func (c realCluster) create(format string, values ...any) {
	c.t.Helper()
	object := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, format, values...), &object.Object); err != nil {
		c.t.Fatal(err)
	}
	if err := c.Create(c.t.Context(), object); err != nil {
		c.t.Fatal(err)
	}
}

// await reads an object until met is true, and passes whether the object exists.
func (c realCluster) await(namespace, name string, object client.Object, met func(exists bool) bool) {
	c.t.Helper()
	if err := wait.PollUntilContextTimeout(c.t.Context(), 100*time.Millisecond, 2*time.Minute, true, func(ctx context.Context) (bool, error) {
		err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, object)
		return met(!apierrors.IsNotFound(err)), client.IgnoreNotFound(err)
	}); err != nil {
		c.t.Fatalf("%v: %+v", err, object)
	}
}

func TestChecksLeaveExistingVolumesAloneInKubernetes(t *testing.T) {
	exhaustive.Only(t)
	const size = "accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}"
	config := kubeapi.Start(t)
	kubeapi.RunControllers(t, config, "persistentvolume-binder,pvc-protection,namespace")
	cluster, err := Connect(config)
	if err != nil {
		t.Fatal(err)
	}
	c, ctx := realCluster{cluster, t}, t.Context()
	c.create("{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: nfs}, provisioner: nfs.csi.k8s.io}")
	c.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: live, annotations: {pv.kubernetes.io/provisioned-by: nfs.csi.k8s.io}},
		spec: {storageClassName: nfs, accessModes: [ReadWriteMany], capacity: {storage: 1Gi}, csi: {driver: nfs.csi.k8s.io, volumeHandle: production}}}`)
	var volume corev1.PersistentVolume
	c.await("", "live", &volume, func(bool) bool { // creation times have whole seconds
		return volume.Status.Phase == corev1.VolumeAvailable && time.Since(volume.CreationTimestamp.Time) > time.Second
	})
	namespace, claim := CheckNamespace(nightly), &corev1.PersistentVolumeClaim{}
	c.create("{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {%s: nightly}}}", namespace, labelCheck)

	inv := inventory.Inventory{Dependencies: []v1alpha1.BackupDependency{{Kind: v1alpha1.RequireDataStorageClass, Name: "nfs"}}}
	classes, problem, err := ensureScratchClasses(ctx, c.Cluster, Order{}, inv)
	if err != nil || problem != "" {
		t.Fatal(problem, err)
	}
	c.create("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: %s, name: new}, spec: {storageClassName: %s, %s}}",
		namespace, classes["nfs"], size)
	c.await(namespace, "new", claim, func(bool) bool { return len(claim.Annotations) > 0 })
	if claim.Spec.VolumeName != "" || claim.Annotations["volume.kubernetes.io/storage-provisioner"] != "nfs.csi.k8s.io" {
		t.Fatalf("Kubernetes does not provision a volume for %+v", claim)
	}

	// An earlier release restored the claim with its own class and finalizer, and then deleted the namespace.
	c.create(`{apiVersion: v1, kind: PersistentVolumeClaim, spec: {storageClassName: nfs, %s},
		metadata: {namespace: %s, name: old, finalizers: [replication.storage.openshift.io/pvc-protection]}}`, size, namespace)
	c.await(namespace, "old", claim, func(bool) bool { return claim.Status.Phase == corev1.ClaimBound })
	if err := c.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}); err != nil {
		t.Fatal(err)
	}
	c.await(namespace, "old", claim, func(bool) bool { return claim.DeletionTimestamp != nil && len(claim.Finalizers) == 1 })
	if names, err := c.Checks(ctx); err != nil || len(names) != 1 {
		t.Fatalf("the checks are %v: %v", names, err)
	}
	if err := c.EndCheck(ctx, namespace); err != nil {
		t.Fatal(err)
	}
	c.await("", namespace, &corev1.Namespace{}, func(exists bool) bool { return !exists })
	c.await("", "live", &volume, func(bool) bool { return volume.Status.Phase == corev1.VolumeReleased })
	err = c.ReclaimCheckVolumes(ctx)
	if c.await("", "live", &volume, func(exists bool) bool { return exists }); err != nil ||
		volume.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain {
		t.Errorf("the existing volume has the policy %s: %v", volume.Spec.PersistentVolumeReclaimPolicy, err)
	}
}
