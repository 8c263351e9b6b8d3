package v1alpha1

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ServingResult says whether an application served its clients after a move: Serving, NotServing or NotMeasured.
type ServingResult string

// Serving results. An empty result means NotMeasured.
const (
	ResultServing     ServingResult = "Serving"
	ResultNotServing  ServingResult = "NotServing"
	ResultNotMeasured ServingResult = "NotMeasured"
)

// NotServingPolicy says what follows a planned move after which the application does not serve: Stay or Return.
// +kubebuilder:validation:Enum=Stay;Return
type NotServingPolicy string

// Policies for an application that does not serve. An empty policy means Stay.
const (
	NotServingStay   NotServingPolicy = "Stay"
	NotServingReturn NotServingPolicy = "Return"
)

// OutageSource says what has shown an outage: Probe or Dataset.
type OutageSource string

// Sources of outages.
const (
	OutageOfProbe   OutageSource = "Probe"
	OutageOfDataset OutageSource = "Dataset"
)

// Outage is a period in which an application did not serve its clients.
type Outage struct {
	// StartedAt is when the application was last known to serve.
	StartedAt metav1.MicroTime `json:"startedAt"`
	// EndedAt is when it served again. It is absent while the outage lasts.
	EndedAt *metav1.MicroTime `json:"endedAt,omitempty"`
	// Source is Probe if the application's probe measured the outage. Without such a probe, it is Dataset if a primary was
	// unavailable and no move ended the outage.
	Source OutageSource `json:"source"`
}

// Duration is the length of the outage, or its length until now if it has not ended.
func (o Outage) Duration(now time.Time) time.Duration {
	if o.EndedAt != nil {
		now = o.EndedAt.Time
	}
	return now.Sub(o.StartedAt.Time)
}

// MergeOutages returns the outages of both lists in the order of their start. For an outage that is in both, the entry of
// newer is used.
func MergeOutages(older, newer []Outage) []Outage {
	byStart := func(a, b Outage) int { return a.StartedAt.Compare(b.StartedAt.Time) }
	all := slices.Concat(newer, older)
	slices.SortStableFunc(all, byStart)
	return slices.CompactFunc(all, func(a, b Outage) bool { return byStart(a, b) == 0 })
}

// ApplicationHistory keeps the objectives and outages of the Application with the same name for the compliance report.
// The hub creates it after the application's first move, drill or outage, and keeps it when the Application is deleted.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:path=applicationhistories,singular=applicationhistory
type ApplicationHistory struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the record. Only the hub writes it.
	Spec ApplicationHistorySpec `json:"spec"`
}

// ApplicationHistoryList is a list of ApplicationHistories.
//
// +kubebuilder:object:root=true
type ApplicationHistoryList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []ApplicationHistory `json:"items"`
}

func init() { register(&ApplicationHistory{}, &ApplicationHistoryList{}) }

// ApplicationHistorySpec is the hub's record of one application.
type ApplicationHistorySpec struct {
	// Labels are the Application's latest labels, to which the report's selector applies.
	Labels map[string]string `json:"labels,omitempty"`
	// Objectives are the Application's latest objectives.
	Objectives Objectives `json:"objectives,omitempty"`
	// Outages lists the outages that have ended, the oldest first. Beyond 1,000, the hub drops the shortest.
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Outages []Outage `json:"outages,omitempty"`
}
