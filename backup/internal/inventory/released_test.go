package inventory

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/released"
)

// A restore reads the inventory of a backup that an earlier release may have taken.
func TestReleasedInventory(t *testing.T) {
	want := Inventory{FileClaims: []string{"papers"}, EmptyClaims: []string{"spare"}, EphemeralClaims: []string{"scanner-tmp"},
		Pods: []string{"scanner"}, PullSecrets: []string{"registry"}, HookWarning: "no hook covers papers",
		Dependencies: []v1alpha1.BackupDependency{{Kind: RequireAdmission}},
		Footprint: Footprint{Usage: corev1.ResourceList{corev1.ResourcePods: resource.MustParse("3")}, Quotas: []string{"team"}, HasLimitRange: true,
			Samples: []Sample{
				{Of: "Pod scanner", Labels: map[string]string{"app": "scanner"}, Annotations: map[string]string{"team": "files"}, Pod: corev1.PodSpec{ServiceAccountName: "scanner"}},
				{Of: "PersistentVolumeClaim papers", Claim: &corev1.PersistentVolumeClaimSpec{StorageClassName: new("fast")}},
			}}}
	released.SampleObject(t, "tripod-hub-backup-inventory.yaml", func(*testing.T) (backup metav1.ObjectMeta) {
		want.AttachTo(&backup)
		return backup
	}, func(t *testing.T, stored metav1.ObjectMeta) {
		released.Equal(t, Of(&stored), want)
	})
}
