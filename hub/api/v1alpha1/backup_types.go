package v1alpha1

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupPolicy schedules Velero backups of an application's namespace in its active cluster. Each backup is verified by
// a restore in another cluster. With spec.continuous, it archives the application's databases continuously instead.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=bpol
// +kubebuilder:printcolumn:name="Application",type=string,JSONPath=`.spec.application`
// +kubebuilder:printcolumn:name="Stores",type=string,JSONPath=`.spec.stores`
// +kubebuilder:printcolumn:name="Last-Good",type=date,JSONPath=`.status.lastGood`
// +kubebuilder:printcolumn:name="Fresh",type=string,JSONPath=`.status.conditions[?(@.type=="Fresh")].status`
// +kubebuilder:printcolumn:name="Stored",type=string,JSONPath=`.status.conditions[?(@.type=="Stored")].status`
// +kubebuilder:printcolumn:name="Restorable",type=string,JSONPath=`.status.conditions[?(@.type=="Restorable")].status`
type BackupPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the BackupPolicy.
	Spec BackupPolicySpec `json:"spec"`
	// Status is the observed state of the BackupPolicy.
	Status BackupPolicyStatus `json:"status,omitempty"`
}

// BackupPolicyList is a list of BackupPolicies.
//
// +kubebuilder:object:root=true
type BackupPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []BackupPolicy `json:"items"`
}

func init() { register(&BackupPolicy{}, &BackupPolicyList{}) }

// Names used by backups.
const (
	// DriverVelero is the driver of a dataset that covers a whole namespace and has backups instead of replicas. A
	// promotion restores a backup.
	DriverVelero = "velero"
	// ParameterBackup names the backup to restore when such a dataset is promoted. ParameterClass, followed by a
	// storage class of the backup, names the storage class to use in the target.
	ParameterBackup, ParameterClass = "backup", "class."
	// ParameterTimeoutSeconds is the policy's spec.timeoutSeconds. ParameterResumedRefusals is the run's count of that name.
	ParameterTimeoutSeconds, ParameterResumedRefusals = "timeoutSeconds", "resumedRefusals"
	// CheckVacant is the driver's check that the namespace is free for a restore.
	CheckVacant = "Vacant"
	// AnnotationBackupRequest on a BackupPolicy requests an immediate backup whenever its value changes.
	AnnotationBackupRequest = "tripod.dev/backup-request"
	// ConditionFresh is True if a verified backup outside the application's center is newer than spec.maxAgeSeconds.
	// With spec.continuous, it is True if no store lags by more than maxLagSeconds and every replica's archiver works.
	ConditionFresh = "Fresh"
	// ConditionStored is True if the stores span at least two centers, one of which does not run the application. Each
	// store must also be available and lock its objects, and Velero must not expire any retained backup.
	// With spec.continuous, the stores must be in two regions, and lock their objects for as long as the window needs them.
	ConditionStored = "Stored"
	// ConditionRestorable is True if every cluster of the Dataset meets the requirements of the newest verified backup
	// that it can reach. It is set only for an application that moves by restore and has a verified backup.
	// With spec.continuous, it is True if every archive has an interval that no gap has ended.
	ConditionRestorable = "Restorable"
)

// BackupPolicySpec says when backups are taken, where they are kept, and how they are checked.
//
// +kubebuilder:validation:XValidation:rule="has(self.continuous) == has(oldSelf.continuous)",message="continuous cannot be added or removed: create another BackupPolicy"
// +kubebuilder:validation:XValidation:rule="has(self.continuous) || has(self.check)",message="check is required, unless continuous is set"
// +kubebuilder:validation:XValidation:rule="has(self.continuous) || has(self.maxAgeSeconds)",message="maxAgeSeconds is required, unless continuous is set"
// +kubebuilder:validation:XValidation:rule="!has(self.continuous) || !has(self.hooks) || size(self.hooks) == 0",message="hooks apply only to Velero backups: remove them from a policy with continuous"
type BackupPolicySpec struct {
	// Application is the name of an Application in this namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="application is immutable: create another BackupPolicy"
	Application string `json:"application"`
	// Continuous archives the WAL or binlogs of the application's PostgreSQL, MySQL and MariaDB Datasets, without
	// Velero. The schedules then take base backups. It cannot be added or removed.
	Continuous *ContinuousArchiving `json:"continuous,omitempty"`
	// Schedules say when backups are taken. If several schedules are due at once, one backup is taken and kept for the
	// longest of their retention periods.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	Schedules []BackupSchedule `json:"schedules"`
	// Stores names Velero BackupStorageLocations. Each must have the same name in every cluster and the label
	// tripod.dev/center. A separate backup is taken for each store. With continuous, each name is that of a Secret in
	// this namespace that describes an S3 bucket.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +listType=set
	Stores []string `json:"stores"`
	// Hooks run commands in pods so that their data is consistent when the snapshots are taken.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	Hooks []BackupHook `json:"hooks,omitempty"`
	// Check verifies each backup after a test restore. It is optional with continuous.
	Check BackupCheck `json:"check,omitempty,omitzero"`
	// MaxAgeSeconds is the maximum age of the newest verified backup outside the application's center. After that, the
	// Fresh condition is False. With continuous, it is optional, and limits the age of each store's newest base backup.
	// +kubebuilder:validation:Minimum=1
	MaxAgeSeconds int32 `json:"maxAgeSeconds,omitempty"`
	// TimeoutSeconds limits how long a backup may take. The same limit applies to its test restore and check, and to
	// the download of its volumes in any other restore.
	// +kubebuilder:default=14400
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=604800
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// MaxAge is MaxAgeSeconds.
func (s *BackupPolicySpec) MaxAge() time.Duration {
	return time.Duration(s.MaxAgeSeconds) * time.Second
}

// Timeout is TimeoutSeconds.
func (s *BackupPolicySpec) Timeout() time.Duration {
	return time.Duration(s.TimeoutSeconds) * time.Second
}

// BackupSchedule is one backup schedule with its retention period.
type BackupSchedule struct {
	// Cron is a five-field cron expression, or @hourly, @daily, @weekly or @monthly. Times are in UTC.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Cron string `json:"cron"`
	// KeepHours is the retention period. The newest verified backup of each store, and any backup that a run has
	// selected, are kept longer.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=262800
	KeepHours int32 `json:"keepHours"`
}

// Keep is KeepHours.
func (s BackupSchedule) Keep() time.Duration { return time.Duration(s.KeepHours) * time.Hour }

// BackupHook runs commands in pods before and after their volumes are snapshotted. The backup fails if a command fails
// or no pod matches. The volumes of other pods are copied at a different time.
//
// +kubebuilder:validation:XValidation:rule="has(self.before) || has(self.after)",message="a hook requires a command: set before, after or both"
type BackupHook struct {
	// Name identifies the hook within the policy.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Pods selects the pods by their labels.
	// +kubebuilder:validation:MinProperties=1
	// +kubebuilder:validation:MaxProperties=16
	Pods map[string]string `json:"pods"`
	// Container is the container in which the commands run. The default is the pod's first container.
	// +kubebuilder:validation:MaxLength=63
	Container string `json:"container,omitempty"`
	// Before is the command to run before the snapshots. It is not run in a shell.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Before []string `json:"before,omitempty"`
	// After is the command to run once the snapshots exist, while their data is still being uploaded. For a volume
	// without snapshots, it runs after the upload.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	After []string `json:"after,omitempty"`
	// TimeoutSeconds limits how long each command may run.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// BackupCheck is a command that verifies a restored backup. It runs in a separate namespace without network access,
// with each volume mounted at /claims/NAME. Exit code 0 marks the backup as Good.
// With spec.continuous, the command runs in the pod of a restored database instead, and connects to it at
// $TRIPOD_RESTORE_HOST and $TRIPOD_RESTORE_PORT. Its Secrets are those of the policy's namespace in the check's cluster.
type BackupCheck struct {
	// Clusters lists the clusters that may run the check. The hub uses the first one that can read the store and did
	// not take the backup.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Clusters []string `json:"clusters"`
	// Image is the container image that provides the command.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image"`
	// Command is the command to run. It is not run in a shell.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Command []string `json:"command"`
	// Secret names a Secret in the backup. Its keys become the command's environment variables.
	// +kubebuilder:validation:MaxLength=253
	Secret string `json:"secret,omitempty"`
	// ImagePullSecrets names Secrets in the backup with which the image is pulled. The default is all pull Secrets of
	// the namespace's pods and ServiceAccounts.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$`
	// +listType=set
	ImagePullSecrets []string `json:"imagePullSecrets,omitempty"`
	// RunAsUser is the UID of a user that can read the volumes. The default is the image's user.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	RunAsUser *int64 `json:"runAsUser,omitempty"`
}

// BackupPolicyStatus records the policy's backups. A new hub leader resumes from it.
type BackupPolicyStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// LastGood is the start time of the newest verified backup that would survive the loss of the application's center.
	// With spec.continuous, it is the latest time to which every Dataset can be restored.
	LastGood *metav1.Time `json:"lastGood,omitempty"`
	// Stores shows the state of each store in spec.stores, as the clusters report it.
	Stores []BackupStore `json:"stores,omitempty"`
	// Backups lists the unexpired and retained backups and the latest failed ones, oldest first.
	Backups []Backup `json:"backups,omitempty"`
	// Requirements lists what a restore of these backups needs in its target cluster, up to 400 entries.
	Requirements []BackupRequirement `json:"requirements,omitempty"`
	// HookWarning names the volumes of the latest backup that the hooks did not cover.
	HookWarning string `json:"hookWarning,omitempty"`
	// PublicKey is the age recipient of the key that encrypts the archives. The hub refuses any other key for this policy.
	PublicKey string `json:"publicKey,omitempty"`
	// Archives has an entry for each Dataset and store of a policy with spec.continuous.
	// +listType=atomic
	Archives []Archive `json:"archives,omitempty"`
	// RestoreChecks lists the running and the latest finished restore checks of a policy with spec.continuous, oldest first.
	// +listType=atomic
	RestoreChecks []RestoreCheck `json:"restoreChecks,omitempty"`
	// Conditions are Fresh, Stored and Restorable. With spec.continuous, there are also BackedUp and RestoreVerified.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Store returns the store of a name, or nil.
func (s *BackupPolicyStatus) Store(name string) *BackupStore {
	if i := slices.IndexFunc(s.Stores, func(store BackupStore) bool { return store.Name == name }); i >= 0 {
		return &s.Stores[i]
	}
	return nil
}

// BackupStore is the observed state of one backup store.
type BackupStore struct {
	// Name is the name of the BackupStorageLocation, or of the Secret of a continuous archive's store.
	Name string `json:"name"`
	// Center is where the store keeps its data.
	Center string `json:"center,omitempty"`
	// LockedDays is the number of days for which objects in the store cannot be deleted.
	LockedDays int32 `json:"lockedDays,omitempty"`
	// RepositoryCreatedAt is when Velero created the repository that holds the namespace's volume data in this store.
	RepositoryCreatedAt *metav1.Time `json:"repositoryCreatedAt,omitempty"`
	// LockedUntil is when the object lock of that repository's oldest files ends. Every later backup depends on them.
	LockedUntil *metav1.Time `json:"lockedUntil,omitempty"`
	// AvailableIn lists the clusters in which Velero can reach the store.
	AvailableIn []string `json:"availableIn,omitempty"`
	// Message explains why no backup can currently be written to the store.
	Message string `json:"message,omitempty"`
	// LastStartedAt is when the last backup to this store started.
	LastStartedAt *metav1.Time `json:"lastStartedAt,omitempty"`
	// Request is the value of the annotation tripod.dev/backup-request at that time.
	Request string `json:"request,omitempty"`
	// Failures counts the backups that have failed since the last good one.
	Failures int32 `json:"failures,omitempty"`
}

// BackupPhase is Taking, Taken, Checking, Good or Failed.
type BackupPhase string

// Phases of a backup. Good and Failed are final.
const (
	BackupTaking   BackupPhase = "Taking"
	BackupTaken    BackupPhase = "Taken" // uploaded and waiting for its check
	BackupChecking BackupPhase = "Checking"
	BackupGood     BackupPhase = "Good"
	BackupFailed   BackupPhase = "Failed"
)

// Backup is one backup in one store.
type Backup struct {
	// Name is the name of the backup and of Velero's Backup object.
	Name string `json:"name"`
	// Store is the store that contains the backup.
	Store string `json:"store"`
	// Cluster is the cluster in which the backup was taken.
	Cluster string `json:"cluster"`
	// Epoch is the sum of the epochs of the application's Datasets when the backup was taken.
	Epoch int64 `json:"epoch,omitempty"`
	// Phase is Taking, Taken, Checking, Good or Failed. A run restores only Good backups.
	Phase BackupPhase `json:"phase"`
	// Message says what the backup waits for, why it has failed, or why it is retained after ExpiresAt.
	Message string `json:"message,omitempty"`
	// StartedAt is a time just before the backup started. The backup contains everything written until then.
	StartedAt metav1.Time `json:"startedAt"`
	// ChangedAt is when the backup entered its phase.
	ChangedAt metav1.Time `json:"changedAt"`
	// ExpiresAt is when the backup is deleted, unless it is retained.
	ExpiresAt metav1.Time `json:"expiresAt"`
	// CheckedIn is the cluster that restores and checks the backup.
	CheckedIn string `json:"checkedIn,omitempty"`
}

// RestoredBackup is the backup from which a Dataset's primary was restored.
type RestoredBackup struct {
	// Name of the backup.
	Name string `json:"name"`
	// Cluster is the cluster in which the backup was taken.
	Cluster string `json:"cluster"`
	// StartedAt is a time just before the backup started.
	StartedAt metav1.Time `json:"startedAt"`
	// Epoch is the epoch that begins with this restore.
	Epoch int64 `json:"epoch"`
}

// MovesByRestore is true for a dataset that has backups instead of replicas.
func (d *Dataset) MovesByRestore() bool { return d.Spec.Driver == DriverVelero }

// Restoring is the backup with which the present epoch begins, or nil.
func (s *DatasetStatus) Restoring() *RestoredBackup {
	if s.Restored == nil || s.Restored.Epoch != s.Epoch {
		return nil
	}
	return s.Restored
}

// Deed is the run's action as it is shown to users.
func (s *RecoveryRunSpec) Deed() string {
	if s.RestoreSource() != "" {
		return "Restore"
	}
	return string(s.Action)
}

// Leaves is the site from which a run moves primaries. It is empty for a restore, which stops them wherever they run.
func (s *RecoveryRunSpec) Leaves() Place {
	if s.RestoreSource() != "" {
		return Place{}
	}
	return s.From
}
