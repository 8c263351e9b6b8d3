package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// StepAbort is the step of an Approval that aborts a run in progress. It requires the decision Reject.
const StepAbort = "abort"

// StepAttest is the step of an Approval in which a user attests that a cluster is powered off. Two attestations count
// as proof that its primaries have stopped.
const StepAttest = "attest-stopped"

// Decision is Approve or Reject.
// +kubebuilder:validation:Enum=Approve;Reject
type Decision string

// Decisions.
const (
	DecisionApprove Decision = "Approve"
	DecisionReject  Decision = "Reject"
)

// Approval records a user's approval or rejection of a run, or an action on it such as pause or abort. The hub records
// who created it.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Run",type=string,JSONPath=`.spec.run`
// +kubebuilder:printcolumn:name="Decision",type=string,JSONPath=`.spec.decision`
// +kubebuilder:printcolumn:name="By",type=string,JSONPath=`.spec.approver`
type Approval struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the decision and the run that it applies to.
	Spec ApprovalSpec `json:"spec"`
}

// ApprovalList is a list of Approvals.
//
// +kubebuilder:object:root=true
type ApprovalList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Approval `json:"items"`
}

func init() { register(&Approval{}, &ApprovalList{}) }

// ApprovalSpec is the content of an Approval. It is immutable.
//
// +kubebuilder:validation:XValidation:rule="(has(self.step) && self.step == 'attest-stopped') == has(self.poweredOff)",message="poweredOff is required for step attest-stopped and not allowed for other steps: use tripodctl attest RUN"
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="an Approval is immutable"
type ApprovalSpec struct {
	// Run is the name of the RecoveryRun. For a ReleaseOrder it is namespaces/NAMESPACE/releaseOrders/NAME, and step
	// names the stage.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Run string `json:"run"`
	// RunUID binds the Approval to one run, so that it does not apply to a later run of the same name. The hub sets it.
	// If a client sets it to another run's UID, the request is rejected.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=63
	RunUID types.UID `json:"runUID,omitempty"`
	// Step is the approval gate being answered, as `tripodctl run` shows it, or an action: pause, resume, retry, abort
	// or end. The default is approve.
	// +kubebuilder:validation:MaxLength=253
	Step string `json:"step,omitempty"`
	// Digest is the status.digest of the ReleaseOrder that the approver has reviewed. It is required for a ReleaseOrder.
	// +kubebuilder:validation:MaxLength=64
	Digest string `json:"digest,omitempty"`
	// Decision is Approve or Reject. The pause and abort actions require Reject.
	Decision Decision `json:"decision"`
	// Comment explains the decision. It is recorded in the run's evidence.
	// +kubebuilder:validation:MaxLength=1024
	Comment string `json:"comment,omitempty"`
	// AcceptLoss is the data loss that the approver accepts. It must be at least the loss that the run reports.
	AcceptLoss *AcceptedLoss `json:"acceptLoss,omitempty"`
	// PoweredOff names the cluster or host that the approver attests is powered off. Every machine of it must be off, and must
	// stay off until the cluster can reach the hub again. For the failover of a whole center or region, it names that site.
	// It is only allowed for step attest-stopped.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	PoweredOff string `json:"poweredOff,omitempty"`
	// Approver is the authenticated user who created the Approval. The hub overwrites any value that a client sets.
	// +kubebuilder:validation:MaxLength=253
	Approver string `json:"approver,omitempty"`
	// ApproverGroups are that user's groups. The hub overwrites any value that a client sets.
	// +kubebuilder:validation:MaxItems=64
	ApproverGroups []string `json:"approverGroups,omitempty"`
}

// AcceptedLoss is the maximum data loss that an approver accepts.
type AcceptedLoss struct {
	// Seconds is how many seconds of acknowledged writes may be lost.
	// +kubebuilder:validation:Minimum=0
	Seconds int64 `json:"seconds"`
	// Extent must be Unknown to accept a loss that has no known upper bound.
	Extent LossExtent `json:"extent,omitempty"`
}
