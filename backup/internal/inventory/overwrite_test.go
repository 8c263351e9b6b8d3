package inventory

import (
	"cmp"
	"fmt"
	"testing"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestARestoreOverwritesNoInlineVolumeWithoutConsent(t *testing.T) {
	nfs, csi := corev1.VolumeSource{NFS: &corev1.NFSVolumeSource{}}, corev1.VolumeSource{CSI: &corev1.CSIVolumeSource{}}
	for name, tc := range map[string]struct {
		source                  corev1.VolumeSource
		copied, annotation      string
		bare, restored, refused bool
	}{
		"an emptyDir":          {source: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}, copied: "data", restored: true},
		"an NFS share":         {source: nfs, copied: "cache,data"},
		"an inline CSI volume": {source: csi, copied: "data"},
		"an unnamed share":     {source: nfs, copied: "cache", restored: true},
		"with consent":         {source: nfs, copied: "data", annotation: AnnotationAllowOverwrite, bare: true, restored: true},
		"without a controller": {source: nfs, copied: "data", bare: true, restored: true, refused: true},
		"with a restore hook":  {source: nfs, copied: "data", annotation: "post.hook.restore.velero.io/command", restored: true, refused: true},
	} {
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{velerov1.VolumesToBackupAnnotation: tc.copied, tc.annotation: "true"}},
			Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "data", VolumeSource: tc.source}}}}
		if !tc.bare {
			pod.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
		}
		problem := (&Namespace{Pods: []corev1.Pod{pod}}).InlineVolumeProblem()
		if needsRestore(&pod) != tc.restored || (problem != "") != tc.refused {
			t.Errorf("%s: the pod is restored: %t, and the backup has the problem %q", name, needsRestore(&pod), problem)
		}
	}
}

func TestAVolumeThatIsNamedAfterItsClaimShowsThatItsClassReusesDirectories(t *testing.T) {
	const uid = "0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f"
	for name, tc := range map[string]struct {
		class, path, claimNamespace string
		allowed, recreated, refused bool
	}{
		"a unique path":                  {class: "nas", path: "/data/pvc-" + uid},
		"another application's volume":   {class: "nas", path: "/blog/data", refused: true},
		"a class that was created later": {class: "nas", path: "/blog/data", recreated: true},
		"with consent":                   {class: "nas", path: "/blog/data", allowed: true},
		"the application's old volume":   {class: "nas", path: "/shop/data", claimNamespace: "shop", allowed: true, refused: true},
		"an earlier check":               {class: scratchPrefix + "nas", path: "/data", allowed: true, refused: true},
		"a drill's own directory":        {class: scratchPrefix + "nas", path: "/drill/data", claimNamespace: "drill", allowed: true},
	} {
		class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: tc.class, Annotations: map[string]string{AnnotationAllowOverwrite: fmt.Sprint(tc.allowed)}}}
		if tc.recreated {
			class.CreationTimestamp = metav1.Now()
		}
		volume := corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-" + uid}, Spec: corev1.PersistentVolumeSpec{StorageClassName: tc.class,
			ClaimRef:               &corev1.ObjectReference{Namespace: cmp.Or(tc.claimNamespace, "blog"), Name: "data", UID: uid},
			PersistentVolumeSource: corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{Path: tc.path}}}}
		if problem := overwriteProblem(class, []corev1.PersistentVolume{volume}, "shop"); (problem != "") != tc.refused {
			t.Errorf("%s: the problem is %q", name, problem)
		}
	}
}
