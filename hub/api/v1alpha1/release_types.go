package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// AnnotationReleaseRequest on a staged Placement asks the hub to release a revision. Its value is a JSON object with a
// unique "id", and optionally a "revision" number and "skipUnavailable".
const AnnotationReleaseRequest = "tripod.dev/release-request"

// Conditions of a staged Placement.
const (
	// ConditionReleased is True if every cluster is assigned the current templates, and no release is in progress.
	ConditionReleased = "Released"
	// ConditionReconciling tells tools that use kstatus to wait for the release.
	ConditionReconciling = "Reconciling"
	// ConditionStalled tells tools that use kstatus that the current templates will not be released.
	ConditionStalled = "Stalled"
)

// Reasons of the condition Released on which clients act.
const (
	ReasonCollectingChanges = "CollectingChanges"
	ReasonRevisionRefused   = "RevisionRefused"
)

// AnnotationCreatedBy names the tripodctl command that created an object.
const AnnotationCreatedBy = "tripod.dev/created-by"

// AnnotationSkipRelease with the value "true" on a Secret lets its changes reach the clusters without a release, and keeps
// rollbacks from restoring it. On a Secret that is already staged, it takes effect when it has been released itself.
const AnnotationSkipRelease = "tripod.dev/skip-release"

// AnnotationSkipServiceChecks with the value "true" on a Service lets a release take its pods or ports away.
const AnnotationSkipServiceChecks = "tripod.dev/skip-service-checks"

// ReleaseTrigger is Automatic or Manual.
// +kubebuilder:validation:Enum=Automatic;Manual
type ReleaseTrigger string

// What starts a release.
const (
	ReleaseAutomatic ReleaseTrigger = "Automatic"
	ReleaseManual    ReleaseTrigger = "Manual"
)

// ReleasePolicy says how changes of a Placement's templates and overrides reach its clusters.
//
// +kubebuilder:validation:XValidation:rule="!has(self.workloads) || has(self.pods)",message="workloads requires pods"
type ReleasePolicy struct {
	// Trigger is Automatic to release every new revision, or Manual to wait for `tripodctl release start`.
	// +kubebuilder:default=Automatic
	Trigger ReleaseTrigger `json:"trigger,omitempty"`
	// CenterOrder lists the data centers that are updated first. The others follow in alphabetical order.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=63
	// +listType=atomic
	CenterOrder []string `json:"centerOrder,omitempty"`
	// DebounceSeconds is how long the templates must stay unchanged before the hub stores them as a revision, so that
	// one revision contains all objects of a Helm upgrade.
	// +kubebuilder:default=5
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	DebounceSeconds int32 `json:"debounceSeconds,omitempty"`
	// MinHealthySeconds is how long the updated clusters must stay healthy before the next stage starts.
	// +kubebuilder:default=15
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=604800
	MinHealthySeconds int32 `json:"minHealthySeconds,omitempty"`
	// ProgressDeadlineSeconds is how long the updated clusters may be unhealthy in total during one stage, including
	// their rollout. After this time, the release fails and is rolled back.
	// +kubebuilder:default=240
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=86400
	ProgressDeadlineSeconds int32 `json:"progressDeadlineSeconds,omitempty"`
	// Pods makes the agents update the pods of Deployments and StatefulSets, so that each pod is drained before it stops.
	// A change of a ConfigMap or Secret then also replaces the pods that use it. A ReleaseOrder requires this field.
	Pods *PodUpdatePolicy `json:"pods,omitempty"`
	// Workloads overrides pods.minAvailablePercent for single workloads.
	// +kubebuilder:validation:MaxItems=100
	// +listType=map
	// +listMapKey=kind
	// +listMapKey=name
	Workloads []WorkloadUpdatePolicy `json:"workloads,omitempty"`
}

// ReleasePhase is the state of a release or of one of its stages. Later versions may add values.
type ReleasePhase string

// Phases of releases and stages.
const (
	ReleasePending     ReleasePhase = "Pending"
	ReleaseProgressing ReleasePhase = "Progressing"
	ReleasePaused      ReleasePhase = "Paused"
	ReleaseSucceeded   ReleasePhase = "Succeeded"
	ReleaseFailed      ReleasePhase = "Failed"
	ReleaseAborted     ReleasePhase = "Aborted"
	ReleaseSkipped     ReleasePhase = "Skipped"
)

// BlockedReleases says which releases an error in a Placement's spec prevents.
type BlockedReleases string

// Values of status.blockedReleases.
const (
	// BlockedNewChanges means that stored revisions can still be released and rolled back.
	BlockedNewChanges BlockedReleases = "NewChanges"
	// BlockedAll includes rollbacks.
	BlockedAll BlockedReleases = "All"
)

// ReleaseStatus shows a staged Placement's revisions, and its current or last release.
type ReleaseStatus struct {
	// Phase is Progressing, Paused, Succeeded, Failed or Aborted. A failed or aborted release has been rolled back.
	// It is Halted if a ReleaseOrder ended without completing or rolling back, and another order must continue.
	Phase ReleasePhase `json:"phase"`
	// Message explains the phase.
	Message string `json:"message,omitempty"`
	// TargetRevision is the revision of the current or last release.
	TargetRevision int64 `json:"targetRevision"`
	// StableRevision is the revision of the last successful release. A failed release is rolled back to it.
	StableRevision int64 `json:"stableRevision"`
	// PreviousRevision is the revision that was stable before stableRevision.
	PreviousRevision int64 `json:"previousRevision,omitempty"`
	// LatestRevision is the revision that most recently matched the templates in the hub.
	LatestRevision int64 `json:"latestRevision"`
	// SkipUnavailable is true if the release does not wait for clusters that are disconnected or under maintenance.
	SkipUnavailable bool `json:"skipUnavailable,omitempty"`
	// ObservedRequest is the ID of the last request in the annotation tripod.dev/release-request that the hub has handled.
	ObservedRequest string `json:"observedRequest,omitempty"`
	// Clusters lists the revision that each cluster is assigned.
	Clusters []ClusterRevision `json:"clusters,omitempty"`
	// Stages lists the stages of the current or last release, in order.
	Stages []ReleaseStage `json:"stages,omitempty"`
	// Revisions lists the stored revisions, oldest first.
	Revisions []PlacementRevision `json:"revisions,omitempty"`
	// Excluded lists the objects that have run unstaged or under another Placement, as KIND.GROUP/NAME with a revision
	// number. The revisions up to that number neither restore nor delete the object.
	Excluded map[string]int64 `json:"excluded,omitempty"`
	// Order is the ReleaseOrder that assigns the revisions, until it has finished.
	Order *ReleaseOrderReference `json:"order,omitempty"`
	// MinRevision is the oldest revision that can run after the last migration that was a point of no return.
	MinRevision int64 `json:"minRevision,omitempty"`
	// Pods is the version of spec.release.pods that the clusters receive.
	Pods *PodUpdatePolicy `json:"pods,omitempty"`
	// Workloads is the version of spec.release.workloads that the clusters receive.
	Workloads []WorkloadUpdatePolicy `json:"workloads,omitempty"`
	// Retained lists the former revisions of which clusters still have objects, in the order in which they were replaced.
	Retained []RetainedRevision `json:"retained,omitempty"`
	// PendingRollbacks lists the connected clusters that have not been healthy since a stopped release was rolled back.
	PendingRollbacks []PendingRollback `json:"pendingRollbacks,omitempty"`
	// RestoredSecrets names the first Secrets that the last rollback has returned to earlier values.
	RestoredSecrets []string `json:"restoredSecrets,omitempty"`
}

// RetainedState is Serving, Draining or Canary.
type RetainedState string

// Values of RetainedState.
const (
	// RetainedServing means that the revision's workloads serve until their replacements are healthy.
	RetainedServing RetainedState = "Serving"
	// RetainedDraining means that the revision's workloads are being taken out of their Services.
	RetainedDraining RetainedState = "Draining"
	// RetainedCanary means that only some pods ran the revision. The objects that they use stay until they are gone.
	RetainedCanary RetainedState = "Canary"
)

// RetainedRevision keeps objects in a cluster although the cluster's new revision does not contain them.
type RetainedRevision struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Revision is the number of the former revision.
	Revision int64 `json:"revision"`
	// State is Serving until the new revision's workloads are healthy, and then Draining. It is Canary if only some pods
	// ran the revision.
	State RetainedState `json:"state"`
}

// PendingRollback is a cluster whose rollback has not been verified.
type PendingRollback struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Message says what is not healthy.
	Message string `json:"message,omitempty"`
	// Overdue is true after progressDeadlineSeconds.
	Overdue bool `json:"overdue,omitempty"`
}

// ReleaseOrderReference identifies a ReleaseOrder.
type ReleaseOrderReference struct {
	// Namespace is the order's namespace.
	Namespace string `json:"namespace"`
	// Name is the order's name.
	Name string `json:"name"`
	// UID distinguishes the order from others of the same name.
	UID types.UID `json:"uid"`
}

// ClusterRevision assigns a revision to a cluster.
type ClusterRevision struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Revision is the number of the revision from which the cluster's objects are rendered.
	Revision int64 `json:"revision"`
	// Candidate is set while a ReleaseOrder runs another revision in some of the cluster's pods.
	Candidate *CandidateRevision `json:"candidate,omitempty"`
}

// ReleaseStage is a group of clusters that are updated together.
type ReleaseStage struct {
	// Name identifies the stage. The stage of a data center has the name of that center.
	Name string `json:"name"`
	// Clusters lists the clusters of the stage.
	Clusters []string `json:"clusters,omitempty"`
	// Phase is Pending, Progressing, Succeeded, Failed, Aborted, or Skipped if no cluster was available for a health check.
	Phase ReleasePhase `json:"phase"`
	// StartedAt is when the stage's clusters were assigned the target revision.
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
}

// PlacementRevision describes an immutable copy of a Placement's templates and overrides.
type PlacementRevision struct {
	// Number identifies the revision within the Placement.
	Number int64 `json:"number"`
	// Digest is the SHA-256 hash of the stored revision. The content is salted, so the hash reveals nothing about Secrets.
	Digest string `json:"digest"`
	// CreatedAt is when the hub stored the revision.
	CreatedAt metav1.Time `json:"createdAt"`
	// Phase is the phase of the revision's last release, or Pending if it has had none.
	Phase ReleasePhase `json:"phase"`
	// Changes names the first objects that differ from the revision that was stable at createdAt.
	Changes string `json:"changes,omitempty"`
	// Warning describes a change that the health checks of a release cannot verify.
	Warning string `json:"warning,omitempty"`
	// RejectedBy is the approver who rejected a ReleaseOrder for this revision, or for an earlier one with the same content.
	// Only an order with the override BreakGlass can release a rejected revision.
	RejectedBy string `json:"rejectedBy,omitempty"`
}

// InProgress reports whether a release has started and has not ended. It accepts a nil receiver.
func (s *ReleaseStatus) InProgress() bool {
	return s != nil && (s.Phase == ReleaseProgressing || s.Phase == ReleasePaused)
}

// Revision returns the entry of a stored revision, or nil. It accepts a nil receiver.
func (s *ReleaseStatus) Revision(number int64) *PlacementRevision {
	for i := 0; s != nil && i < len(s.Revisions); i++ {
		if s.Revisions[i].Number == number {
			return &s.Revisions[i]
		}
	}
	return nil
}

// AssignedTo returns the number of a cluster's revision, or 0 if it has none. It accepts a nil receiver.
func (s *ReleaseStatus) AssignedTo(cluster string) int64 {
	for i := 0; s != nil && i < len(s.Clusters); i++ {
		if s.Clusters[i].Cluster == cluster {
			return s.Clusters[i].Revision
		}
	}
	return 0
}

// CandidateIn returns a cluster's candidate revision, or nil. It accepts a nil receiver.
func (s *ReleaseStatus) CandidateIn(cluster string) *CandidateRevision {
	for i := 0; s != nil && i < len(s.Clusters); i++ {
		if s.Clusters[i].Cluster == cluster {
			return s.Clusters[i].Candidate
		}
	}
	return nil
}

// RetainedIn returns a cluster's entries of Retained. It accepts a nil receiver.
func (s *ReleaseStatus) RetainedIn(cluster string) (retained []RetainedRevision) {
	for i := 0; s != nil && i < len(s.Retained); i++ {
		if s.Retained[i].Cluster == cluster {
			retained = append(retained, s.Retained[i])
		}
	}
	return retained
}

// RevisionsInUse returns the revisions that clusters have, or can get without another release, in ascending order. It
// accepts a nil receiver.
func (s *ReleaseStatus) RevisionsInUse() []int64 {
	if s == nil {
		return nil
	}
	numbers := []int64{s.StableRevision}
	if s.InProgress() || s.Phase == ReleaseHalted {
		numbers = append(numbers, s.TargetRevision)
	}
	for _, c := range s.Clusters {
		numbers = append(numbers, c.Revision)
		if c.Candidate != nil {
			numbers = append(numbers, c.Candidate.Revision)
		}
	}
	slices.Sort(numbers)
	return slices.Compact(numbers)
}
