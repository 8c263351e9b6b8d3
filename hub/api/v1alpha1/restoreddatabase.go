package v1alpha1

import (
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// LabelRestore has the name of a point-in-time restore on each of its objects.
const LabelRestore = "tripod.dev/restore"

// RestoreTransferPort is the port at which a restore's pod offers its data to the guard of a replica.
const RestoreTransferPort = 7480

// RestoredDatabase names a point-in-time restore in the application's namespace.
type RestoredDatabase struct {
	// Dataset is the Dataset whose archive was restored.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Dataset string `json:"dataset"`
	// Name is the name of the restore's ConfigMap and Service.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// UID is that of the ConfigMap. It distinguishes the restore from a later one of the same name.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	UID types.UID `json:"uid"`
}

// DataReplacement records that a restored database has replaced the data of a Dataset.
type DataReplacement struct {
	// Epoch is the epoch whose primary began with the restored database.
	Epoch int64 `json:"epoch"`
	// Restore is the name of the restore.
	// +kubebuilder:validation:MaxLength=63
	Restore string `json:"restore"`
	// RunUID identifies the copy of the restored database on the new primary's volume.
	RunUID types.UID `json:"runUID"`
	// LastCommit is the time of the last restored commit, if that is known.
	LastCommit *metav1.Time `json:"lastCommit,omitempty"`
	// PendingReplicas lists the clusters whose replicas still have the previous data. Each keeps that data on its
	// volume, and is re-cloned without a further approval.
	// +kubebuilder:validation:MaxItems=16
	// +listType=set
	PendingReplicas []string `json:"pendingReplicas,omitempty"`
}

// PromotingRestore returns the data replacement whose restored database is about to become the primary, or nil.
func (s *DatasetStatus) PromotingRestore() *DataReplacement {
	if r := s.DataReplacement; r != nil && r.Epoch == s.Epoch && (s.Phase == DatasetFencing || s.Phase == DatasetPromoting) {
		return r
	}
	return nil
}

// HasReplacedData is true for a cluster whose replica still has the data that a restored database has replaced.
func (s *DatasetStatus) HasReplacedData(cluster string) bool {
	return s.DataReplacement != nil && slices.Contains(s.DataReplacement.PendingReplicas, cluster)
}

// WhyNotReplaceableIn explains why a restore in a cluster cannot replace the Dataset's data, or is empty. The other replicas
// reconnect to the primary's address on their own, so the restored database must not appear at that address.
func (d *Dataset) WhyNotReplaceableIn(cluster string) string {
	const advice = "Restore again with --to and the cluster of a standby"
	switch {
	case d.Member(cluster) == nil:
		return fmt.Sprintf("cluster %s has no replica of dataset %s. %s", cluster, d.Name, advice)
	case d.Status.Primary == cluster:
		return fmt.Sprintf("cluster %s runs the primary of dataset %s. %s, or switch over first", cluster, d.Name, advice)
	}
	return ""
}

// RestoreSource returns the name of the backup or the restored database that a run restores. It is empty for other runs.
func (s *RecoveryRunSpec) RestoreSource() string {
	if s.RestoredDatabase != nil {
		return s.RestoredDatabase.Name
	}
	return s.Backup
}
