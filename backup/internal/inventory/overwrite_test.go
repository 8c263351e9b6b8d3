package inventory

import (
	"testing"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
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
