package restore

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/test/exhaustive"
)

const (
	newVolumePolicy = "tripod-agent-new-volumes"
	someUID         = "0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f"
)

func (c realCluster) create(format string, values ...any) {
	c.t.Helper()
	want(c.t, c.Create(c.t.Context(), decodeAll(c.t, fmt.Appendf(nil, format, values...))[0]), nil, "")
}

func (c realCluster) createVolume(name, class, source, more string) *corev1.PersistentVolume {
	c.t.Helper()
	c.create(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s, annotations: {pv.kubernetes.io/provisioned-by: nas}}, spec: {storageClassName: %s,
  persistentVolumeReclaimPolicy: Delete, capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], %s, %s}}`, name, class, source, more)
	return &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

func nfsSource(path string) string { return "nfs: {server: nas, path: " + path + "}" }

func rejectsVolume(err error) bool {
	return err != nil && strings.Contains(err.Error(), newVolumePolicy)
}

// tryBinding and tryPhase are dry runs of the two updates with which Kubernetes binds a volume.
func (c realCluster) tryBinding(v *corev1.PersistentVolume, namespace, claim string) error {
	patch := fmt.Appendf(nil, `{"spec": {"claimRef": {"namespace": %q, "name": %q, "uid": %q}}}`, namespace, claim, someUID)
	return c.Patch(c.t.Context(), v.DeepCopy(), client.RawPatch(types.MergePatchType, patch), client.DryRunAll)
}

func (c realCluster) tryPhase(v *corev1.PersistentVolume, phase corev1.PersistentVolumePhase) error {
	return c.Status().Patch(c.t.Context(), v.DeepCopy(), client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"status": {"phase": %q}}`, phase)), client.DryRunAll)
}

func TestThePolicyKeepsOnlyRestoresFromExistingStorage(t *testing.T) {
	exhaustive.Only(t)
	c, _ := startCluster(t)
	c.create("{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: {%s: shop-2-0a1b2c3d}}}", labelRestoring)
	unbound := c.createVolume("unbound", "nas", nfsSource("/live"), "")
	c.await("the policy", func() bool { return rejectsVolume(c.tryBinding(unbound, "shop", "data")) })
	if err := c.tryBinding(unbound, "velero", "shop-2-0a1b2c3d-x7k2p"); !rejectsVolume(err) {
		t.Errorf("the data mover's claim: %v", err)
	}
	want(t, c.tryBinding(unbound, "files", "data"), nil, "")
	want(t, c.tryBinding(unbound, "velero", "nightly-20270101-x7k2p"), nil, "")
	reserved := c.createVolume("reserved", "nas", nfsSource("/live"), "claimRef: {namespace: shop, name: data}")
	if err := c.tryBinding(reserved, "shop", "data"); !rejectsVolume(err) {
		t.Errorf("a reserved volume: %v", err)
	}
	want(t, c.Patch(t.Context(), reserved, client.RawPatch(types.MergePatchType, []byte(`{"metadata": {"labels": {"`+velerov1.DynamicPVRestoreLabel+`": "x"}}}`))), nil, "")
	want(t, c.tryBinding(reserved, "shop", "data"), nil, "")

	const check = "tripod-check-0a1b2c3d4e5f0a1b"
	for i, test := range []struct {
		namespace, class, source string
		rejected                 bool
	}{
		{"shop", "nas", nfsSource("/shop/data"), true},
		{"shop", "nas", "hostPath: {path: /mnt/shop_data}", true},
		{"shop", "nas", "csi: {driver: zfs, volumeHandle: shop-data}", true},
		{"shop", "nas", nfsSource("/data/pvc-" + someUID), false},
		{"shop", "nas", "csi: {driver: ebs, volumeHandle: vol-0data1}", false},
		{"files", "nas", nfsSource("/files/data"), false},
		{check, "pool", nfsSource("/data"), true},
		{check, "pool", nfsSource("/" + check + "/data"), false},
		{"drill", "tripod-scratch-nas", nfsSource("/data"), true},
		{"drill", "tripod-scratch-nas", nfsSource("/drill/data"), false},
	} {
		v := c.createVolume(fmt.Sprint("pvc-", i), test.class, test.source, fmt.Sprintf("claimRef: {namespace: %s, name: data, uid: '%d'}", test.namespace, i))
		for _, phase := range []corev1.PersistentVolumePhase{corev1.VolumeBound, corev1.VolumeReleased} {
			if err := c.tryPhase(v, phase); rejectsVolume(err) != test.rejected || err != nil && !test.rejected {
				t.Errorf("%+v gets the phase %s with %v", test, phase, err)
			}
		}
	}
}

// startRollback returns when the driver has requested its Restore. The test then acts as Velero and as the provisioner.
func startRollback(t *testing.T) (c realCluster, d driver.Driver, claim *corev1.PersistentVolumeClaim, result func() error) {
	c, d = startCluster(t, "persistentvolume-binder")
	c.create("{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: nas}, provisioner: nas}")
	_, err := d.Promote(t.Context(), call(1, ""))
	want(t, err, nil, "")
	var promotion sync.WaitGroup
	t.Cleanup(promotion.Wait)
	promotion.Go(func() {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err = d.Promote(ctx, call(2, "ours"))
	})
	restore := c.awaitRestore(1)
	restore.Annotations["tripod.dev/inventory"] = `{"fileClaims": ["data"]}`
	want(t, c.Update(t.Context(), restore), nil, "")
	claim = &corev1.PersistentVolumeClaim{ObjectMeta: inFiles("data")}
	claim.Labels = map[string]string{velerov1.RestoreNameLabel: restore.Name}
	probe := c.createVolume("probe", "other", nfsSource("/probe"), "")
	c.await("the policy", func() bool { return rejectsVolume(c.tryBinding(probe, "files", "data")) })
	return c, d, claim, func() error { promotion.Wait(); return err }
}

func (c realCluster) createClaim(claim *corev1.PersistentVolumeClaim) {
	label := velerov1.RestoreNameLabel + ": " + claim.Labels[velerov1.RestoreNameLabel]
	want(c.t, c.createAs("PersistentVolumeClaim", claim.Name, label, strings.Replace(claimSpec, "{", "{storageClassName: nas, ", 1)), nil, "")
	c.has(claim)
}

func TestARollbackFailsAndRetainsAVolumeThatIsNamedAfterItsClaim(t *testing.T) {
	exhaustive.Only(t)
	c, _, claim, result := startRollback(t)
	c.createClaim(claim)
	v := c.createVolume("pvc-"+string(claim.UID), "nas", nfsSource("/files/data"), fmt.Sprintf("claimRef: {namespace: files, name: data, uid: %s}", claim.UID))
	if err := result(); err == nil || !strings.Contains(err.Error(), "/files/data") {
		t.Errorf("the promotion has ended with %v", err)
	}
	if !c.has(v) || !c.has(claim) || v.Spec.PersistentVolumeReclaimPolicy != corev1.PersistentVolumeReclaimRetain || claim.Spec.VolumeName != "" {
		t.Errorf("the volume has the policy %s, and the claim is bound to %q", v.Spec.PersistentVolumeReclaimPolicy, claim.Spec.VolumeName)
	}
}

func TestARollbackBindsAVolumeThatAppearsOnlyWithConsent(t *testing.T) {
	exhaustive.Only(t)
	c, d, claim, _ := startRollback(t)
	v := c.createVolume("late", "nas", nfsSource("/live"), "")
	c.await("the volume is available", func() bool { return c.has(v) && v.Status.Phase == corev1.VolumeAvailable })
	c.createClaim(claim)
	c.await("the driver names the volume", func() bool {
		return strings.Contains(d.Observe(t.Context(), call(2, "ours").Dataset).Waits, "PersistentVolume late")
	})
	if !c.has(v) || v.Spec.ClaimRef != nil {
		t.Fatalf("the volume belongs to %v", v.Spec.ClaimRef)
	}
	allow := fmt.Appendf(nil, `{"metadata": {"annotations": {%q: "true"}}}`, velero.AnnotationAllowOverwrite)
	want(t, c.Patch(t.Context(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "nas"}}, client.RawPatch(types.MergePatchType, allow)), nil, "")
	c.await("the binding", func() bool { return c.has(claim) && claim.Spec.VolumeName == v.Name })
}
