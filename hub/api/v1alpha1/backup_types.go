package v1alpha1

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupPolicy has Velero back up an application's namespace in the cluster where the
// application is active, and proves each backup by a restore in another cluster.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=bpol
// +kubebuilder:printcolumn:name="Application",type=string,JSONPath=`.spec.application`
// +kubebuilder:printcolumn:name="Stores",type=string,JSONPath=`.spec.stores`
// +kubebuilder:printcolumn:name="Last-Good",type=date,JSONPath=`.status.lastGood`
// +kubebuilder:printcolumn:name="Fresh",type=string,JSONPath=`.status.conditions[?(@.type=="Fresh")].status`
// +kubebuilder:printcolumn:name="Stored",type=string,JSONPath=`.status.conditions[?(@.type=="Stored")].status`
type BackupPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   BackupPolicySpec   `json:"spec"`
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

// The words of backups.
const (
	// DriverVelero is the driver of a dataset that is its whole namespace and has no copies
	// but backups: a promotion restores one.
	DriverVelero = "velero"
	// ParameterBackup, in the promotion of such a dataset, names the backup. ParameterClass,
	// followed by a storage class of the backup, has the target's class.
	ParameterBackup, ParameterClass = "backup", "class."
	// CheckVacant is the driver's question whether a restore could use the namespace.
	CheckVacant = "Vacant"
	// AnnotationBackupRequest on a BackupPolicy asks for a backup now, once for each value.
	AnnotationBackupRequest = "tripod.dev/backup-request"
	// ConditionFresh: a good backup outside the application's center is younger than spec.maxAgeSeconds.
	ConditionFresh = "Fresh"
	// ConditionStored: the stores are in two centers or more, one of them without the
	// application, each is available and locks what it holds, and Velero expires no retained backup.
	ConditionStored = "Stored"
)

// BackupPolicySpec says when backups are taken, where they are kept, and how they are checked.
type BackupPolicySpec struct {
	// Application is the name of an Application in this namespace.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="the backups of a policy are those of one application: make another policy"
	Application string `json:"application"`
	// Schedules say when a backup is taken. A backup that several of them ask for is taken
	// once, and kept for the longest of their times.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=8
	// +listType=atomic
	Schedules []BackupSchedule `json:"schedules"`
	// Stores name Velero's BackupStorageLocations, which have the same names in every
	// cluster and the label tripod.dev/center. Each store gets backups of its own.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=4
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	// +listType=set
	Stores []string `json:"stores"`
	// Hooks make what pods have written consistent for the moment of the snapshots.
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	Hooks []BackupHook `json:"hooks,omitempty"`
	// Check decides whether a restored backup is good.
	Check BackupCheck `json:"check"`
	// MaxAgeSeconds is how old the newest good backup outside the application's center may
	// be before Fresh is False.
	// +kubebuilder:validation:Minimum=1
	MaxAgeSeconds int32 `json:"maxAgeSeconds"`
	// TimeoutSeconds bounds the taking of one backup, and its restore and check.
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

// BackupSchedule is one rhythm of backups.
type BackupSchedule struct {
	// Cron has the five fields of a crontab line, or is @hourly, @daily, @weekly or @monthly; in UTC.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Cron string `json:"cron"`
	// KeepHours is how long such a backup is kept. The newest good backup of each store, and
	// one that a run has chosen, are kept for longer.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=262800
	KeepHours int32 `json:"keepHours"`
}

// Keep is KeepHours.
func (s BackupSchedule) Keep() time.Duration { return time.Duration(s.KeepHours) * time.Hour }

// BackupHook runs commands in pods around the snapshots of their volumes. A command that
// fails, or finds no pod, fails the backup.
//
// +kubebuilder:validation:XValidation:rule="has(self.before) || has(self.after)",message="a hook needs a command: give before, after or both"
type BackupHook struct {
	// Name tells the hook from the others.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Pods are selected by these labels.
	// +kubebuilder:validation:MinProperties=1
	// +kubebuilder:validation:MaxProperties=16
	Pods map[string]string `json:"pods"`
	// Container runs the commands; the pod's first if absent.
	// +kubebuilder:validation:MaxLength=63
	Container string `json:"container,omitempty"`
	// Before runs before the snapshots, without a shell.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Before []string `json:"before,omitempty"`
	// After runs when the snapshots are made, while their data is still being uploaded.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	After []string `json:"after,omitempty"`
	// TimeoutSeconds bounds each command.
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	TimeoutSeconds int32 `json:"timeoutSeconds,omitempty"`
}

// BackupCheck is a program that looks at a restored backup. It runs in a namespace apart,
// without a network, and finds each volume at /claims/NAME. Exit code 0 makes the backup good.
type BackupCheck struct {
	// Clusters may run the check. The first is taken that can read the store and has not
	// taken the backup.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=set
	Clusters []string `json:"clusters"`
	// Image has the program.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=512
	Image string `json:"image"`
	// Command is run without a shell.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=4096
	// +listType=atomic
	Command []string `json:"command"`
	// Secret names a Secret in the backup whose keys are the program's environment.
	// +kubebuilder:validation:MaxLength=253
	Secret string `json:"secret,omitempty"`
	// RunAsUser is the user who can read the volumes; the image's if absent.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	RunAsUser *int64 `json:"runAsUser,omitempty"`
}

// BackupPolicyStatus is the journal of a policy: the next leader goes on from it.
type BackupPolicyStatus struct {
	// ObservedGeneration is the metadata.generation that this status answers.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// LastGood is when the newest good backup was begun that the loss of the application's
	// center would leave.
	LastGood *metav1.Time `json:"lastGood,omitempty"`
	// Stores are those of the spec, as the clusters see them.
	Stores []BackupStore `json:"stores,omitempty"`
	// Backups are those that have not expired or are retained, and the last that have failed, oldest first.
	Backups []Backup `json:"backups,omitempty"`
	// Conditions are Fresh and Stored.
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

// BackupStore is what is known of one store.
type BackupStore struct {
	// Name is that of the BackupStorageLocation.
	Name string `json:"name"`
	// Center is where the store keeps its data.
	Center string `json:"center,omitempty"`
	// LockedDays is for how long nobody can delete what is written to the store.
	LockedDays int32 `json:"lockedDays,omitempty"`
	// AvailableIn are the clusters whose Velero reaches the store.
	AvailableIn []string `json:"availableIn,omitempty"`
	// Message says why the store gets no backup now.
	Message string `json:"message,omitempty"`
	// LastStartedAt is when the last backup to this store was begun.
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
	BackupTaken    BackupPhase = "Taken" // it is in its store, and awaits its check
	BackupChecking BackupPhase = "Checking"
	BackupGood     BackupPhase = "Good"
	BackupFailed   BackupPhase = "Failed"
)

// Backup is one backup in one store.
type Backup struct {
	// Name is that of Velero's Backup, too.
	Name string `json:"name"`
	// Store holds the backup.
	Store string `json:"store"`
	// Cluster has taken the backup.
	Cluster string `json:"cluster"`
	// Epoch is the sum of the epochs of the application's datasets at that time.
	Epoch int64 `json:"epoch,omitempty"`
	// Phase is Taking, Taken, Checking, Good or Failed. Only a good backup is restored by a run.
	Phase BackupPhase `json:"phase"`
	// Message says what the backup waits for, why it has failed, or why it is retained after ExpiresAt.
	Message string `json:"message,omitempty"`
	// StartedAt is an instant before the backup: it holds what was written until then.
	StartedAt metav1.Time `json:"startedAt"`
	// ChangedAt is when the backup entered its phase.
	ChangedAt metav1.Time `json:"changedAt"`
	// ExpiresAt is when the backup is deleted, unless it is retained.
	ExpiresAt metav1.Time `json:"expiresAt"`
	// CheckedIn is the cluster that restores and checks the backup.
	CheckedIn string `json:"checkedIn,omitempty"`
}

// RestoredBackup is the backup with which a dataset's primary begins an epoch.
type RestoredBackup struct {
	// Name of the backup.
	Name string `json:"name"`
	// Cluster has taken the backup.
	Cluster string `json:"cluster"`
	// StartedAt is an instant before the backup.
	StartedAt metav1.Time `json:"startedAt"`
	// Epoch begins with the backup.
	Epoch int64 `json:"epoch"`
}

// MovesByRestore is true for a dataset that has no copies but backups.
func (d *Dataset) MovesByRestore() bool { return d.Spec.Driver == DriverVelero }

// Restoring is the backup with which the present epoch begins, or nil.
func (s *DatasetStatus) Restoring() *RestoredBackup {
	if s.Restored == nil || s.Restored.Epoch != s.Epoch {
		return nil
	}
	return s.Restored
}

// Deed is the run's action as people call it.
func (s *RecoveryRunSpec) Deed() string {
	if s.Backup != "" {
		return "Restore"
	}
	return string(s.Action)
}

// Leaves is the place from which a run takes primaries. A restore takes them from anywhere.
func (s *RecoveryRunSpec) Leaves() Place {
	if s.Backup != "" {
		return Place{}
	}
	return s.From
}
