package v1alpha1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// ConditionDrillOnSchedule is False while a scheduled drill is overdue. It is absent without spec.drills.
const ConditionDrillOnSchedule = "DrillOnSchedule"

// DrillSchedule makes the hub drill an application regularly.
type DrillSchedule struct {
	// Schedule is a five-field cron expression, or @hourly, @daily, @weekly or @monthly. Times are in UTC, and must be
	// at least one hour apart.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=128
	Schedule string `json:"schedule"`
	// Cluster is the cluster whose replica is drilled. The default is the first replica that is streaming.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
	// GraceSeconds is how long after its scheduled time a drill must have succeeded.
	// +kubebuilder:default=86400
	// +kubebuilder:validation:Minimum=1
	GraceSeconds int32 `json:"graceSeconds,omitempty"`
}

// DrillScheduleStatus is the progress of a DrillSchedule.
type DrillScheduleStatus struct {
	// Schedule is the schedule from which NextTime was computed.
	Schedule string `json:"schedule"`
	// NextTime is when the next drill is to start.
	NextTime metav1.Time `json:"nextTime"`
	// DueSince is the earliest scheduled time after which no drill has succeeded.
	DueSince *metav1.Time `json:"dueSince,omitempty"`
}
