package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// PlanUse says whether the hub may run a plan automatically.
// +kubebuilder:validation:Enum=Ordered;Automatic
type PlanUse string

// Uses of a plan.
const (
	// PlanOrdered means that the plan is used only by runs that a user requests.
	PlanOrdered PlanUse = "Ordered"
	// PlanAutomatic means that the hub also uses the plan when a center is lost. It then starts one run of the plan for
	// the center, instead of one run for each application.
	PlanAutomatic PlanUse = "Automatic"
)

// PlanWave is a group of applications that are recovered together. A wave starts when every application of the earlier
// waves is recovered or stuck. An application that depends on a stuck one waits for it, in any wave.
type PlanWave struct {
	// Name identifies the wave. Hooks refer to it by this name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`
	// Applications selects the plan's applications that belong to this wave. An application that several waves select
	// belongs to the first of them.
	Applications ApplicationSelector `json:"applications"`
	// Parallelism limits how many applications of the wave are recovered at once. Stuck applications do not count. 0
	// means no limit.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=10000
	Parallelism int32 `json:"parallelism,omitempty"`
}

// RunApplicationState is the state of one application in a plan run.
type RunApplicationState string

// States of an application of a plan's run.
const (
	// ApplicationWaiting means that the application has not started yet.
	ApplicationWaiting RunApplicationState = ""
	ApplicationRunning RunApplicationState = "Running"
	// ApplicationStuck means that the application is waiting for an operator or for a component to recover.
	// Applications that do not depend on it continue.
	ApplicationStuck RunApplicationState = "Stuck"
	// ApplicationHeld means that the application depends on one that is stuck or has failed.
	ApplicationHeld      RunApplicationState = "Held"
	ApplicationCompleted RunApplicationState = "Completed"
	ApplicationFailed    RunApplicationState = "Failed"
)

// RunApplication is one application of a plan run. The planned values do not change. The state is updated from the
// application's own run about once a second.
type RunApplication struct {
	// Namespace of the application.
	Namespace string `json:"namespace"`
	// Name of the application.
	Name string `json:"name"`
	// Wave is the index of the application's wave in status.waves.
	Wave int32 `json:"wave,omitempty"`
	// After lists the applications of this run that it depends on, as NAMESPACE/NAME. This includes indirect
	// dependencies through applications that do not move.
	After []string `json:"after,omitempty"`
	// Epoch is the epoch that its change of primary was planned to have.
	Epoch int64 `json:"epoch,omitempty"`
	// Target is the planned target cluster. A different target requires a separate approval.
	Target string `json:"target,omitempty"`
	// NeedsApproval explains why the move requires an approval.
	NeedsApproval string `json:"needsApproval,omitempty"`
	// Loss is the possible data loss of the application's move.
	Loss *LossEstimate `json:"loss,omitempty"`
	// Attempt increases each time an operator retries the application.
	Attempt int32 `json:"attempt,omitempty"`
	// Run is the application's own run.
	Run string `json:"run,omitempty"`
	// State is Running, Stuck, Held, Completed or Failed; absent while the application waits.
	State RunApplicationState `json:"state,omitempty"`
	// Reason is a CamelCase identifier that explains the state.
	Reason string `json:"reason,omitempty"`
	// Message says what the application waits for.
	Message string `json:"message,omitempty"`
}

// Key is NAMESPACE/NAME.
func (a *RunApplication) Key() string { return a.Namespace + "/" + a.Name }

// RunWave is one wave as it was planned.
type RunWave struct {
	// Name of the wave.
	Name string `json:"name"`
	// Parallelism limits how many applications are recovered at once. 0 means no limit.
	Parallelism int32 `json:"parallelism,omitempty"`
}

// RunProgress counts the applications of a plan's run.
type RunProgress struct {
	// Applications is the total number of applications.
	Applications int32 `json:"applications"`
	// Completed counts the applications that have been moved or drilled.
	Completed int32 `json:"completed"`
	// Running counts the applications whose run is in progress.
	Running int32 `json:"running,omitempty"`
	// Waiting counts the applications that have not started yet.
	Waiting int32 `json:"waiting,omitempty"`
	// Stuck counts the applications that are waiting for an operator or for a component to recover.
	Stuck int32 `json:"stuck,omitempty"`
	// Held counts the applications that depend on one that is stuck or has failed.
	Held int32 `json:"held,omitempty"`
	// Failed counts the applications whose run ended without moving them.
	Failed int32 `json:"failed,omitempty"`
	// At is when the states were last written.
	At *metav1.MicroTime `json:"at,omitempty"`
}

// Actions that an Approval names in spec.step to control a run in progress. The run's requester may also use them.
const (
	// StepPause requires the decision Reject. The run starts no new work.
	StepPause = "pause"
	// StepResume requires the decision Approve. A paused run continues.
	StepResume = "resume"
	// StepRetry requires the decision Approve. The run retries what has failed.
	StepRetry = "retry"
)

// RunOrder records an action or approval that a run has applied. Each one is applied once.
type RunOrder struct {
	// Approval is the name of the Approval object.
	Approval string `json:"approval"`
	// Step is pause, resume, retry, or the step of an ask hook.
	Step string `json:"step"`
	// By is the user who created the Approval.
	By string `json:"by"`
	// At is when the run applied it.
	At metav1.MicroTime `json:"at"`
	// UID distinguishes the Approval from later ones of the same name.
	UID types.UID `json:"uid,omitempty"`
}
