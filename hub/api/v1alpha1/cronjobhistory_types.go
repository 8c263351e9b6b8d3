package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConditionOnSchedule is False while a CronJob's due Job cannot start. It is a condition of a CronJobHistory.
const ConditionOnSchedule = "OnSchedule"

const (
	// AnnotationAtMostOnce with the value "true" on a CronJob template makes each of its schedules start in at most
	// one of the Placement's clusters.
	AnnotationAtMostOnce = "tripod.dev/at-most-once"
	// AnnotationReleaseJobs on a CronJob lists, separated by commas, Jobs in unreachable clusters that no longer
	// block the next Job.
	AnnotationReleaseJobs = "tripod.dev/release-jobs"
	// AnnotationUnknownJobTimeout on a CronJob is a duration, such as 30m, after which a Job in an unreachable
	// cluster no longer blocks the next Job.
	AnnotationUnknownJobTimeout = "tripod.dev/unknown-job-timeout"
	// LabelStartGate is "closed" on a CronJob whose Jobs are created suspended, and on such a Job until the hub
	// resumes it. On a resumed Job it is "open".
	LabelStartGate = "tripod.dev/start-gate"
	// AnnotationStartGateApplication names the standby application for which the hub has set LabelStartGate.
	AnnotationStartGateApplication = "tripod.dev/start-gate-application"
)

// CronJobMode says who decides that a scheduled Job starts: AtMostOnce or PerCluster.
// +kubebuilder:validation:Enum=AtMostOnce;PerCluster
type CronJobMode string

// CronJob modes.
const (
	// CronJobsAtMostOnce means that a Job starts only after the hub has recorded its start.
	CronJobsAtMostOnce CronJobMode = "AtMostOnce"
	// CronJobsPerCluster means that each cluster starts Jobs until the hub suspends its CronJob.
	CronJobsPerCluster CronJobMode = "PerCluster"
)

// GatesCronJobs is true if the hub starts the Jobs of the application's CronJobs. s may be nil.
func (s *Standby) GatesCronJobs() bool {
	return s != nil && s.CronJobs == CronJobsAtMostOnce && !slices.Contains(s.Exclude, "cronjobs")
}

// CronJobHistory records which schedules of a CronJob have started in which cluster, and which were missed. The hub
// creates one for each CronJob that starts at most once in the fleet.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=cronjobhistories,singular=cronjobhistory
// +kubebuilder:printcolumn:name="On-Schedule",type=string,JSONPath=`.status.conditions[?(@.type=="OnSchedule")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="OnSchedule")].reason`
// +kubebuilder:printcolumn:name="Last-Job",type=string,JSONPath=`.status.jobs[0].name`
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.status.jobs[0].cluster`
// +kubebuilder:printcolumn:name="State",type=string,JSONPath=`.status.jobs[0].state`
// +kubebuilder:printcolumn:name="Missed",type=integer,JSONPath=`.status.missedCount`
type CronJobHistory struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec identifies the CronJob.
	Spec CronJobHistorySpec `json:"spec"`
	// Status lists the started and the missed schedules.
	Status CronJobHistoryStatus `json:"status,omitempty"`
}

// CronJobHistoryList is a list of CronJobHistories.
//
// +kubebuilder:object:root=true
type CronJobHistoryList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []CronJobHistory `json:"items"`
}

func init() { register(&CronJobHistory{}, &CronJobHistoryList{}) }

// CronJobHistorySpec identifies a CronJob in the history's namespace.
type CronJobHistorySpec struct {
	// CronJob is the CronJob's name.
	// +kubebuilder:validation:MaxLength=253
	CronJob string `json:"cronJob"`
	// Application names the standby application that selects the CronJob. It is empty for a placed CronJob.
	// +kubebuilder:validation:MaxLength=253
	Application string `json:"application,omitempty"`
}

// CronJobHistoryStatus is the hub's record of one CronJob.
type CronJobHistoryStatus struct {
	// DecidedThrough is the time up to which every schedule has been started or skipped. The hub starts only Jobs
	// that are scheduled later.
	DecidedThrough *metav1.Time `json:"decidedThrough,omitempty"`
	// Incarnation identifies the hub that wrote this status. A restored or recovered hub has another incarnation.
	Incarnation int64 `json:"incarnation,omitempty"`
	// Schedule is the CronJob's last observed schedule, with its time zone.
	Schedule string `json:"schedule,omitempty"`
	// Suspended is true if a user has suspended or deleted the CronJob, so that no Job is expected.
	Suspended bool `json:"suspended,omitempty"`
	// Placement names the Placement that deploys the CronJob, if any.
	Placement string `json:"placement,omitempty"`
	// Clusters lists the clusters that had the CronJob when the hub last reached them.
	// +listType=atomic
	Clusters []string `json:"clusters,omitempty"`
	// Jobs lists the unfinished Jobs and the last 10 finished ones, newest first.
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	Jobs []ScheduledJob `json:"jobs,omitempty"`
	// Missed lists the latest ranges of schedules that the hub has not started, newest first.
	// +kubebuilder:validation:MaxItems=20
	// +listType=atomic
	Missed []MissedSchedules `json:"missed,omitempty"`
	// MissedCount is the number of all missed schedules.
	MissedCount int64 `json:"missedCount,omitempty"`
	// LastMissReportTime is when the hub last reported a missed schedule, other than one that the CronJob's
	// concurrency policy skipped for a running Job.
	LastMissReportTime *metav1.Time `json:"lastMissReportTime,omitempty"`
	// Conditions holds OnSchedule.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ScheduledJobState is the state of a ScheduledJob.
// +kubebuilder:validation:Enum=Starting;Running;Unknown;Abandoned;Succeeded;Failed;Deleted
type ScheduledJobState string

// States of a ScheduledJob.
const (
	// JobStarting means that the hub has assigned the schedule to this Job, and is resuming it.
	JobStarting ScheduledJobState = "Starting"
	// JobRunning means that the Job has been resumed and has not finished.
	JobRunning ScheduledJobState = "Running"
	// JobUnknown means that the hub cannot reach the cluster of an unfinished Job.
	JobUnknown ScheduledJobState = "Unknown"
	// JobAbandoned means that a later Job has taken this Job's place. The hub deletes it if it is still unfinished.
	JobAbandoned ScheduledJobState = "Abandoned"
	// JobSucceeded means that the Job has completed.
	JobSucceeded ScheduledJobState = "Succeeded"
	// JobFailed means that the Job has failed.
	JobFailed ScheduledJobState = "Failed"
	// JobDeleted means that the Job was deleted before the hub saw its result.
	JobDeleted ScheduledJobState = "Deleted"
)

// ScheduledJob is the Job to which one schedule is assigned.
type ScheduledJob struct {
	// Name is the Job's name.
	Name string `json:"name"`
	// Cluster is the Job's cluster.
	Cluster string `json:"cluster"`
	// UID is the Job's UID. It is empty in an entry that stands for any Job that the cluster may have started while
	// the hub had no record.
	UID string `json:"uid,omitempty"`
	// ScheduledTime is the time for which the Job was scheduled.
	ScheduledTime metav1.Time `json:"scheduledTime"`
	// State is Starting, Running, Unknown, Abandoned, Succeeded, Failed or Deleted.
	State ScheduledJobState `json:"state"`
	// Since is when the Job entered its state.
	Since metav1.Time `json:"since"`
	// Started is true once the hub has seen the Job resumed.
	Started bool `json:"started,omitempty"`
}

// MissedSchedules is a range of consecutive schedules that were missed for one reason.
type MissedSchedules struct {
	// First is the time of the first schedule.
	First metav1.Time `json:"first"`
	// Last is the time of the last schedule.
	Last metav1.Time `json:"last"`
	// Count is the number of schedules.
	Count int64 `json:"count"`
	// Reason is NotStarted, PreviousJobRunning, PreviousJobUnknown, StartUnconfirmed or NoRecord. With the last two,
	// the Job may have run.
	Reason string `json:"reason"`
}
