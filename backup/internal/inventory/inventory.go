// Package inventory records what a namespace contains when its backup starts, and checks whether
// another cluster provides what a restore of it depends on. It stores nothing in clusters.
package inventory

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/isolation/record"
	"tripod.dev/tripod/internal/ownership"
)

const (
	// annotationInventory on a Velero Backup holds its Inventory. Velero copies it to every cluster with the Backup.
	annotationInventory = "tripod.dev/inventory"
	// LabelHelper marks a temporary pod that exists only to back up or restore a volume.
	LabelHelper = "tripod.dev/backup-helper"
)

// Inventory is stored with each backup, so its JSON format must stay readable.
type Inventory struct {
	// FileClaims have no CSI snapshots, and are copied by Velero's file-system backup.
	FileClaims []string `json:"fileClaims,omitempty"`
	// EmptyClaims were not bound, and are restored without data.
	EmptyClaims []string `json:"emptyClaims,omitempty"`
	// EphemeralClaims belong to a pod's generic ephemeral volumes.
	EphemeralClaims []string `json:"ephemeralClaims,omitempty"`
	// Pods are glob patterns for the pods to restore. Controllers re-create the other pods.
	Pods []string `json:"pods,omitempty"`
	// PullSecrets are the image pull Secrets of the namespace's pods and ServiceAccounts.
	PullSecrets  []string                    `json:"pullSecrets,omitempty"`
	Dependencies []v1alpha1.BackupDependency `json:"dependencies,omitempty"`
	HookWarning  string                      `json:"hookWarning,omitempty"`
	Footprint    Footprint                   `json:"footprint,omitzero"`
}

// Of returns the inventory that is attached to an object. A backup of an earlier release has none, and
// all of its pods are restored.
func Of(o metav1.Object) (inv Inventory) {
	if json.Unmarshal([]byte(o.GetAnnotations()[annotationInventory]), &inv) != nil {
		return Inventory{Pods: []string{"*"}}
	}
	return inv
}

// AttachTo stores the inventory in an object's annotations.
func (inv Inventory) AttachTo(o *metav1.ObjectMeta) {
	text, _ := json.Marshal(inv) // API types cannot fail to marshal
	metav1.SetMetaDataAnnotation(o, annotationInventory, string(text))
}

// Excluded is true for an object that the user has left out of backups.
func Excluded(o metav1.Object) bool { return o.GetLabels()[velerov1.ExcludeFromBackupLabel] == "true" }

// SkippedLabels are the label keys of objects that a restore of the application leaves out. The agent
// re-creates placed and routed objects, and a restored EndpointSlice could point to a former primary.
// An isolated pod would come back without the record that deletes it.
func SkippedLabels() []string {
	return []string{v1alpha1.LabelManagedBy, v1alpha1.LabelTrafficDriver, v1alpha1.LabelGlobalService, LabelHelper, ownership.LabelTemporary,
		record.LabelIsolated}
}

// restored is true if a restore of the application creates the object.
func restored(o metav1.Object) bool {
	return !Excluded(o) && o.GetDeletionTimestamp() == nil && !slices.ContainsFunc(SkippedLabels(), labels.Set(o.GetLabels()).Has)
}

// Collect returns the inventory of a namespace. snapshotClasses is the result of SnapshotClasses.
func (c Cluster) Collect(ctx context.Context, n *Namespace, snapshotClasses []string, hooks []v1alpha1.BackupHook) (inv Inventory, err error) {
	inv = Inventory{FileClaims: n.FileClaims(snapshotClasses), HookWarning: n.hookWarning(hooks)}
	for i := range n.Claims {
		if claim := &n.Claims[i]; controllerKind(claim) == "Pod" {
			inv.EphemeralClaims = append(inv.EphemeralClaims, claim.Name)
		} else if claim.Status.Phase != corev1.ClaimBound {
			inv.EmptyClaims = append(inv.EmptyClaims, claim.Name)
		}
	}
	for i := range n.Pods {
		if pod := &n.Pods[i]; needsRestore(pod) {
			inv.Pods = append(inv.Pods, pod.Name)
		}
	}
	if inv.Footprint, err = c.footprint(ctx, n); err != nil {
		return inv, err
	}
	inv.Dependencies, inv.PullSecrets, err = c.dependencies(ctx, n)
	if len(inv.Footprint.Usage)+len(inv.Footprint.Samples) > 0 {
		inv.Dependencies = append(inv.Dependencies, v1alpha1.BackupDependency{Kind: RequireAdmission})
	}
	return inv, err
}

// needsRestore is true for a pod that no controller re-creates, and for one that uses Velero's restore
// hooks or its file-system backup of pod volumes. Both features work only in a restored pod. A controller's
// pod is left to that controller if its restore would overwrite existing storage.
func needsRestore(pod *corev1.Pod) bool {
	if !restored(pod) || controllerKind(pod) == "Job" {
		return false
	}
	for key := range pod.Annotations {
		if strings.Contains(key, ".hook.restore.velero.io/") || key == velerov1.VolumesToBackupAnnotation && overwrittenInlineVolume(pod) == "" {
			return true
		}
	}
	return controllerKind(pod) == ""
}

func controllerKind(o metav1.Object) string {
	if owner := metav1.GetControllerOf(o); owner != nil {
		return owner.Kind
	}
	return ""
}

// hookWarning names the claims that Velero copies outside of every hook. Velero runs the hooks of a pod
// only around the volumes of that pod and of pods that share a claim with it.
func (n *Namespace) hookWarning(hooks []v1alpha1.BackupHook) string {
	if len(hooks) == 0 {
		return ""
	}
	uncovered := sets.New[string]()
	for i := range n.Claims {
		if claim := &n.Claims[i]; HasData(claim) && n.Consumer(claim.Name) != nil {
			uncovered.Insert(claim.Name)
		}
	}
	for i := range n.Pods {
		pod := &n.Pods[i]
		if slices.ContainsFunc(hooks, func(h v1alpha1.BackupHook) bool {
			return labels.SelectorFromSet(h.Pods).Matches(labels.Set(pod.Labels))
		}) {
			uncovered.Delete(ClaimsOf(&pod.Spec)...)
		}
	}
	if uncovered.Len() == 0 {
		return ""
	}
	return fmt.Sprintf("some PersistentVolumeClaims (%s) may be copied while the application writes to them, because no pod with a backup hook mounts them. "+
		"If their data must be flushed first, add a hook for their pods", strings.Join(sets.List(uncovered), ", "))
}
