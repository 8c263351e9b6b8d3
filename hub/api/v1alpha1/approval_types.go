package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// StepAbort is what an Approval with the decision Reject names as its step to
// abort a run that is under way.
const StepAbort = "abort"

// StepAttest is the step of an Approval by which a person swears that a cluster is
// without power. Two of them prove that its primaries have stopped.
const StepAttest = "attest-stopped"

// Decision is Approve or Reject.
// +kubebuilder:validation:Enum=Approve;Reject
type Decision string

// Decisions.
const (
	DecisionApprove Decision = "Approve"
	DecisionReject  Decision = "Reject"
)

// Approval is a person's word on a run. The server stamps who.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Run",type=string,JSONPath=`.spec.run`
// +kubebuilder:printcolumn:name="Decision",type=string,JSONPath=`.spec.decision`
// +kubebuilder:printcolumn:name="By",type=string,JSONPath=`.spec.approver`
type Approval struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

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

// ApprovalSpec never changes.
//
// +kubebuilder:validation:XValidation:rule="(has(self.step) && self.step == 'attest-stopped') == has(self.poweredOff)",message="step attest-stopped names in poweredOff the cluster that is without power, and no other step does: use tripodctl attest RUN"
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="an approval never changes"
type ApprovalSpec struct {
	// Run is the name of the RecoveryRun.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Run string `json:"run"`
	// RunUID is the run for which the word counts: no later run of the same name follows
	// it. The server stamps it; a client that gives it is refused if the run is another one.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=63
	RunUID types.UID `json:"runUID,omitempty"`
	// Step is the question or the word, as `tripodctl run` names it; approve if absent.
	// +kubebuilder:validation:MaxLength=253
	Step string `json:"step,omitempty"`
	// Decision is Approve or Reject; pause and abort take Reject.
	Decision Decision `json:"decision"`
	// Comment says why, for the evidence.
	// +kubebuilder:validation:MaxLength=1024
	Comment string `json:"comment,omitempty"`
	// AcceptLoss must cover the loss that the run shows.
	AcceptLoss *AcceptedLoss `json:"acceptLoss,omitempty"`
	// PoweredOff is the cluster of which the approver swears that every machine of it
	// is without power, and stays so until the hub is reached from there. Only step
	// attest-stopped has it.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	PoweredOff string `json:"poweredOff,omitempty"`
	// Approver is stamped by the server's admission; what a client writes
	// here is overwritten.
	// +kubebuilder:validation:MaxLength=253
	Approver string `json:"approver,omitempty"`
	// ApproverGroups are stamped by the server, like Approver.
	// +kubebuilder:validation:MaxItems=64
	ApproverGroups []string `json:"approverGroups,omitempty"`
}

// AcceptedLoss is the most an approver accepts to lose.
type AcceptedLoss struct {
	// Seconds of acknowledged writes that may be lost.
	// +kubebuilder:validation:Minimum=0
	Seconds int64 `json:"seconds"`
	// Extent is Unknown to accept a loss that nothing bounds.
	Extent LossExtent `json:"extent,omitempty"`
}
