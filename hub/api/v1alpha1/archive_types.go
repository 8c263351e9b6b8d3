package v1alpha1

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionBackedUp is True if every store of a continuous archive has a base backup, its latest attempt has not failed,
// and the newest one is within spec.maxAgeSeconds.
const ConditionBackedUp = "BackedUp"

// Defaults of ContinuousArchiving.
const (
	defaultWindowHours   = 336
	defaultMaxLagSeconds = 30
)

// ContinuousArchiving configures the archiving of WAL or binlogs, from which a database can be restored to any point in time.
type ContinuousArchiving struct {
	// KeySecret names a Secret in this namespace. Its key "key" holds the age identity that encrypts the archive.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	KeySecret string `json:"keySecret"`
	// WindowHours is how far back every point in time must be restorable.
	// +kubebuilder:default=336
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=262800
	WindowHours int32 `json:"windowHours,omitempty"`
	// MaxLagSeconds is the longest time for which a commit may be missing from a store. After that, the Fresh condition is False.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=86400
	MaxLagSeconds int32 `json:"maxLagSeconds,omitempty"`
	// LogBudget is how much WAL or binlog a replica retains for a store that lags. Beyond it, that store's interval
	// ends. The default is a quarter of the replica's volume.
	LogBudget *resource.Quantity `json:"logBudget,omitempty"`
	// EgressCIDRs are the networks of the stores. If NetworkPolicies restrict the egress of a database's pod, Tripod adds
	// one that allows the stores' ports in these networks.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +listType=set
	EgressCIDRs []string `json:"egressCIDRs,omitempty"`
	// Sidecar overrides the defaults of the container that archives.
	Sidecar ArchiverSidecar `json:"sidecar,omitempty,omitzero"`
	// CheckCron says when the hub restores a random point in time and runs spec.check against it. It has the format of a
	// schedule's cron, and the default is @daily. The stores take turns. It has no effect without spec.check.
	// +kubebuilder:validation:MaxLength=128
	CheckCron string `json:"checkCron,omitempty"`
}

// Window is WindowHours.
func (c *ContinuousArchiving) Window() time.Duration {
	return time.Duration(cmp.Or(c.WindowHours, defaultWindowHours)) * time.Hour
}

// MaxLag is MaxLagSeconds.
func (c *ContinuousArchiving) MaxLag() time.Duration {
	return time.Duration(cmp.Or(c.MaxLagSeconds, defaultMaxLagSeconds)) * time.Second
}

// ArchiverSidecar configures the container "archiver" in a database's pod. A change restarts the replicas one by one.
type ArchiverSidecar struct {
	// Image is the container's image. For PostgreSQL, the default is the image "archiver" in the registry of the pod's
	// tripod-guard image, with the same tag. For MySQL and MariaDB, it is the database's image.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^[a-zA-Z0-9][-a-zA-Z0-9._:/@]*$`
	Image string `json:"image,omitempty"`
	// Requests are the container's resource requests. By default, it has small requests and limits for the resources for
	// which the database's container has them.
	// +kubebuilder:validation:MaxProperties=8
	Requests map[corev1.ResourceName]resource.Quantity `json:"requests,omitempty"`
	// Limits are the container's resource limits. Setting requests or limits turns both defaults off.
	// +kubebuilder:validation:MaxProperties=8
	Limits map[corev1.ResourceName]resource.Quantity `json:"limits,omitempty"`
}

// DatasetArchiver says that a Dataset's pods run the archiver. The agents add the container to their StatefulSets.
type DatasetArchiver struct {
	// Policy is the BackupPolicy that archives the Dataset. It is empty after that policy was deleted, until every
	// replica has released the WAL or binlogs that it retained.
	// +kubebuilder:validation:MaxLength=253
	Policy string `json:"policy,omitempty"`
	// Sidecar is that policy's spec.continuous.sidecar.
	Sidecar ArchiverSidecar `json:"sidecar,omitempty,omitzero"`
}

// Archive is the state of one Dataset's archive in one store. Its times are updated about once a minute.
type Archive struct {
	// Dataset is the name of the archived Dataset.
	Dataset string `json:"dataset"`
	// Store is the name of the store's Secret.
	Store string `json:"store"`
	// Intervals lists the latest eight restorable periods, oldest first. They are computed from the store's contents.
	// +listType=atomic
	Intervals []ArchiveInterval `json:"intervals,omitempty"`
	// ListedAt is when a replica last read the store's contents.
	ListedAt *metav1.Time `json:"listedAt,omitempty"`
	// LastBackup is the newest base backup.
	LastBackup *BaseBackup `json:"lastBackup,omitempty"`
	// ArchivedThrough is a time up to which the store has every commit.
	ArchivedThrough *metav1.Time `json:"archivedThrough,omitempty"`
	// RetainedBytes is the largest amount of WAL or binlogs that a replica retains for the store.
	RetainedBytes int64 `json:"retainedBytes,omitempty"`
	// LockedDays is the bucket's default retention in compliance mode.
	LockedDays int32 `json:"lockedDays,omitempty"`
	// Reason is Archiving, or names the most serious problem.
	Reason string `json:"reason"`
	// Message describes that problem and the next step.
	Message string `json:"message,omitempty"`
}

// ArchiveInterval is a period to any moment of which a database can be restored. Its ends are rounded inwards to seconds.
type ArchiveInterval struct {
	// From is the earliest restorable time.
	From metav1.Time `json:"from"`
	// To is the latest restorable time.
	To metav1.Time `json:"to"`
	// Gap says why the interval has ended. It is empty if the interval ends with the store's newest WAL or binlog.
	Gap string `json:"gap,omitempty"`
}

// BaseBackup is a full copy of a database in an archive.
type BaseBackup struct {
	// Name identifies the backup within the archive.
	Name string `json:"name"`
	// FinishedAt is when the backup was complete.
	FinishedAt metav1.Time `json:"finishedAt"`
	// Bytes is the size of the restored data.
	Bytes int64 `json:"bytes,omitempty"`
}

// IsContinuous is true for a policy that archives databases continuously, and false for one that uses Velero.
func (p *BackupPolicy) IsContinuous() bool { return p.Spec.Continuous != nil }

// Archive returns the entry of a Dataset and a store, or nil.
func (s *BackupPolicyStatus) Archive(dataset, store string) *Archive {
	if i := slices.IndexFunc(s.Archives, func(a Archive) bool { return a.Dataset == dataset && a.Store == store }); i >= 0 {
		return &s.Archives[i]
	}
	return nil
}

// SupportsArchiving is true for a Dataset that a BackupPolicy with spec.continuous can archive.
func (d *Dataset) SupportsArchiving() bool {
	return slices.Contains([]string{"postgresql", "mysql", "mariadb"}, d.Spec.Driver)
}
