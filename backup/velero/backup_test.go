package velero

import (
	"strings"
	"testing"
	"time"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	velerov2 "github.com/vmware-tanzu/velero/pkg/apis/velero/v2alpha1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/backup"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestCompletedIsBelievedOnlyWithEveryVolumeAndHook(t *testing.T) {
	type facts struct {
		policy *v1alpha1.BackupPolicy
		taken  *velerov1.Backup
		claim  *corev1.PersistentVolumeClaim
		upload *velerov2.DataUpload
	}
	for want, change := range map[string]func(facts){
		"": func(facts) {},
		"lacks the data of PersistentVolumeClaim":           func(f facts) { f.upload.Spec.SourcePVC = "another" },
		"hook flush has found no pod":                       func(f facts) { f.policy.Spec.Hooks = []v1alpha1.BackupHook{{Name: "flush"}} },
		"unrelated Velero backup already has the same name": func(f facts) { f.taken.Labels[LabelNamespace] = "pay" },
		"PersistentVolumeClaim data: no space left": func(f facts) {
			f.taken.Status.Phase, f.upload.Status.Message = velerov1.BackupPhasePartiallyFailed, "RequestID: 17, HostID: a, no space left"
		},
	} {
		now, b := time.Now(), v1alpha1.Backup{Name: "papers-1"}
		f := facts{policy: &v1alpha1.BackupPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "files"}},
			claim: &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "files", Name: "data",
				CreationTimestamp: metav1.NewTime(now.Add(-time.Hour))}},
			upload: &velerov2.DataUpload{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "u", Labels: map[string]string{velerov1.BackupNameLabel: b.Name}}}}
		f.taken = backupOf(f.policy, b)
		f.taken.CreationTimestamp, f.taken.Status.Phase = metav1.NewTime(now), velerov1.BackupPhaseCompleted
		f.claim.Status.Phase, f.upload.Spec.SourcePVC = corev1.ClaimBound, "data"
		change(f)
		report, err := clusterWith(t, f.taken, f.claim, f.upload).Take(t.Context(), f.policy, b)
		if err != nil || report.Outcome == backup.Pending || (report.Outcome == backup.Succeeded) != (want == "") || !strings.Contains(report.Message, want) {
			t.Errorf("%+v, %v; want %q", report, err, want)
		}
	}
}
