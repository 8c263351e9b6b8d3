package drill

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/internal/guardpod"
)

const standbyWithClaims = `{metadata: {name: ledger-db, namespace: pay}, spec: {volumeClaimTemplates: [{metadata: {name: data}}], template: {spec: {
	volumes: [{name: wal, persistentVolumeClaim: {claimName: wal}}, {name: archive, persistentVolumeClaim: {claimName: archive}}],
	initContainers: [{name: guard}], containers: [{name: db, resources: {limits: {cpu: 1, memory: 1Gi}}, volumeMounts: [{name: wal, mountPath: /wal},
		{name: data, mountPath: /data}, {name: data, mountPath: /run}, {name: archive, mountPath: /archive}]}]}}}}`

func TestTheCopyUsesAClaimOnlyIfItsVolumeIsCreatedWritableAndDeleted(t *testing.T) {
	const dynamic = "{metadata: {name: fast}, provisioner: csi}"
	for name, c := range map[string]struct {
		class string
		// volume is set for a standby without root.
		volume, want string
	}{
		"a dynamic class":           {dynamic, "", "fast 12Gi 0"},
		"retained volumes":          {"{metadata: {name: fast}, provisioner: csi, reclaimPolicy: Retain}", "", ""},
		"static volumes":            {"{metadata: {name: fast}, provisioner: kubernetes.io/no-provisioner}", "", ""},
		"a missing class":           {"{metadata: {name: slow}, provisioner: csi}", "", ""},
		"storage with fsGroup":      {dynamic, "csi: {driver: csi, fsType: ext4}", "fast 12Gi 999"},
		"a driver without fsGroup":  {dynamic, "csi: {driver: csi}", ""},
		"a directory only for root": {dynamic, "hostPath: {path: /data}", ""},
	} {
		client, ctx, standby := cluster(), t.Context(), decode[appsv1.StatefulSet](standbyWithClaims)
		if c.volume != "" {
			standby.Spec.Template.Spec.SecurityContext = decode[corev1.PodSecurityContext]("{runAsUser: 999}")
			must(client.CoreV1().PersistentVolumes().Create(ctx, decode[corev1.PersistentVolume]("{metadata: {name: pv}, spec: {"+c.volume+"}}"), metav1.CreateOptions{}))
		}
		must(client.AppsV1().StatefulSets("pay").Update(ctx, standby, metav1.UpdateOptions{}))
		must(client.StorageV1().StorageClasses().Create(ctx, decode[storagev1.StorageClass](c.class), metav1.CreateOptions{}))
		for _, claim := range [][]any{{"data-ledger-db-0", "fast", "Once", "10Gi"}, {"wal", "slow", "Once", "2Gi"}, {"archive", "slow", "Many", "1Ti"}} {
			must(client.CoreV1().PersistentVolumeClaims("pay").Create(ctx, decode[corev1.PersistentVolumeClaim](fmt.Sprintf(
				"{metadata: {name: %s}, spec: {volumeName: pv, storageClassName: %s, accessModes: [ReadWrite%s], resources: {requests: {storage: %s}}}}",
				claim...)), metav1.CreateOptions{}))
		}
		_, pod, err := NewCenter(client).begin(ctx, order)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, volume := range pod.Spec.Volumes {
			if volume.Ephemeral != nil {
				spec := volume.Ephemeral.VolumeClaimTemplate.Spec
				got = fmt.Sprint(*spec.StorageClassName, " ", spec.Resources.Requests.Storage(), " ", ptr.Deref(guardpod.FSGroup(&pod.Spec), 0))
			}
		}
		if got != c.want {
			t.Errorf("%s: the claim and the fsGroup are %q, want %q", name, got, c.want)
		}
	}
}

// A ResourceQuota on limits rejects a pod if one of its containers has none.
func TestEveryContainerOfADrillHasLimits(t *testing.T) {
	standby := decode[appsv1.StatefulSet](standbyWithClaims)
	d := &applicationDrill{Order: order, standby: standby, database: must(podOf(order, standby))}
	d.gate = d.guardContainer("gate", "isolation")
	pod, _ := d.servingPod()
	for _, c := range append(pod.Spec.InitContainers, pod.Spec.Containers...) {
		if limits := c.Resources.Limits; limits.Cpu().IsZero() || limits.Memory().IsZero() {
			t.Errorf("container %s has the limits %v", c.Name, limits)
		}
	}
}
