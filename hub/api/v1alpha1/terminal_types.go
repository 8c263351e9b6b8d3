package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Subresources of a TerminalSession, which every hub member serves.
const (
	// SubresourceLog is the recording, as asciicast v2.
	SubresourceLog = "log"
	// SubresourceApprove and SubresourceEnd are posted to, with a TerminalWord or nothing.
	SubresourceApprove = "approve"
	SubresourceEnd     = "end"
)

// CauseTerminalApproval is the cause in the refusal of a terminal that waits for approval.
// Its message is the name of the TerminalSession.
const CauseTerminalApproval metav1.CauseType = "TerminalApprovalNeeded"

// Annotations of the audit events of a terminal session.
const (
	AnnotationTerminalSession = "terminal.tripod.dev/session"
	// AnnotationTerminalStage is begin, output or end.
	AnnotationTerminalStage = "terminal.tripod.dev/stage"
	// AnnotationTerminalDigest is of the first AnnotationTerminalBytes bytes of the recording.
	AnnotationTerminalBytes  = "terminal.tripod.dev/bytes"
	AnnotationTerminalDigest = "terminal.tripod.dev/digest"
)

// TerminalWay is how a person gets into a pod.
// +kubebuilder:validation:Enum=Exec;Attach;Debug;Tunnel
type TerminalWay string

// Ways.
const (
	WayExec   TerminalWay = "Exec"
	WayAttach TerminalWay = "Attach"
	// WayDebug adds an ephemeral container, and attaches to it.
	WayDebug TerminalWay = "Debug"
	// WayTunnel is port-forward, and every other connection whose content the hub cannot read.
	WayTunnel TerminalWay = "Tunnel"
)

// Permission is Allowed or Denied.
// +kubebuilder:validation:Enum=Allowed;Denied
type Permission string

// Permissions.
const (
	PermissionAllowed Permission = "Allowed"
	PermissionDenied  Permission = "Denied"
)

// TerminalPolicy says who gets into pods through the gateway. In a cluster that a policy
// governs, a terminal needs a rule. The first rule that fits counts; policies are read in
// order of name.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Clusters",type=string,JSONPath=`.spec.clusters`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type TerminalPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec says which clusters are governed, and by which rules.
	Spec TerminalPolicySpec `json:"spec"`
}

// TerminalPolicyList is a list of TerminalPolicies.
//
// +kubebuilder:object:root=true
type TerminalPolicyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TerminalPolicy `json:"items"`
}

func init() { register(&TerminalPolicy{}, &TerminalPolicyList{}) }

// NamePattern is a name in which * stands for any text.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:Pattern=`^[a-z0-9*][-a-z0-9.*]*$`
type NamePattern string

// TerminalPolicySpec is what a TerminalPolicy wants.
type TerminalPolicySpec struct {
	// Clusters are governed by this policy; * stands for any text. All clusters if absent.
	// +kubebuilder:validation:MaxItems=512
	// +listType=set
	Clusters []NamePattern `json:"clusters,omitempty"`
	// Rules let people in. Without rules the policy lets nobody in.
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	Rules []TerminalRule `json:"rules,omitempty"`
}

// TerminalRule lets some people into some pods.
//
// +kubebuilder:validation:XValidation:rule="has(self.users) || has(self.groups)",message="name users or groups; the group system:authenticated is everybody"
// +kubebuilder:validation:XValidation:rule="!has(self.programs) || !has(self.ways) || self.ways.all(w, w == 'Exec')",message="only Exec names its program: give the other ways a rule without programs"
// +kubebuilder:validation:XValidation:rule="!has(self.runAs) || !has(self.ways) || !('Tunnel' in self.ways)",message="a Tunnel is always opened in the person's own name: give it a rule without runAs"
type TerminalRule struct {
	// Name stands in sessions and in the audit log.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Users are let in, by their names in the hub.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Users []string `json:"users,omitempty"`
	// Groups are let in, by their names in the hub.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// Namespaces limit the rule; * stands for any text. All if absent.
	// +kubebuilder:validation:MaxItems=256
	// +listType=set
	Namespaces []NamePattern `json:"namespaces,omitempty"`
	// Pods limit the rule by name; * stands for any text. All if absent.
	// +kubebuilder:validation:MaxItems=64
	// +listType=set
	Pods []NamePattern `json:"pods,omitempty"`
	// Ways are Exec, Attach, Debug (an ephemeral container) and Tunnel (port-forward and
	// other connections, whose content is not recorded). Exec alone if absent.
	// +kubebuilder:validation:MaxItems=4
	// +listType=set
	Ways []TerminalWay `json:"ways,omitempty"`
	// Programs are all that Exec may start. Any program if absent.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Programs []TerminalProgram `json:"programs,omitempty"`
	// Images are all that Debug may start; * stands for any text. Any image if absent.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=512
	// +listType=set
	Images []string `json:"images,omitempty"`
	// RunAs is the user that the cluster's RBAC judges instead of the person, who then
	// needs no right to exec in the cluster itself.
	RunAs *TerminalIdentity `json:"runAs,omitempty"`
	// MaxDuration ends a session; 1h if absent.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="write a time between 1s and 24h, such as 30m"
	MaxDuration *metav1.Duration `json:"maxDuration,omitempty"`
	// Approval makes each session wait for a second person.
	Approval *TerminalApproval `json:"approval,omitempty"`
	// Unrecorded says whether a session begins and goes on when the hub cannot record it;
	// Denied if absent.
	Unrecorded Permission `json:"unrecorded,omitempty"`
	// PipedInput applies to input without a terminal, as in kubectl exec -i and kubectl cp. It is
	// Recorded, which is the default, Counted, which records only its size, or Denied.
	PipedInput PipedInput `json:"pipedInput,omitempty"`
}

// PipedInput says what the hub does with input that comes without a terminal.
// +kubebuilder:validation:Enum=Recorded;Counted;Denied
type PipedInput string

// Treatments of piped input.
const (
	PipedInputRecorded PipedInput = "Recorded"
	PipedInputCounted  PipedInput = "Counted"
	PipedInputDenied   PipedInput = "Denied"
)

// TerminalProgram is one command line that Exec may start.
type TerminalProgram struct {
	// Command is the program, as it must be typed, and one pattern for each argument. In an
	// argument * stands for any text without a slash, but not for ".." or a leading dash.
	// A shell or another program that starts programs fits only letter for letter, without input.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Command []string `json:"command"`
	// MoreArguments says whether any further arguments may follow; Denied if absent.
	MoreArguments Permission `json:"moreArguments,omitempty"`
	// Input says whether the program may read what the person types; Denied if absent.
	Input Permission `json:"input,omitempty"`
}

// TerminalIdentity is a user in a cluster.
type TerminalIdentity struct {
	// User is the name that the cluster is told.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!-~]+$`
	// +kubebuilder:validation:XValidation:rule="!self.startsWith('system:')",message="names that begin with system: are the cluster's own: choose another, and bind a role to it"
	User string `json:"user"`
}

// TerminalApproval says whose word a session needs.
type TerminalApproval struct {
	// Groups limit the approvers, who also need create on terminalsessions/approve.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// ValidFor is how long a request waits for approval, and an approval for its use; 15m if absent.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="write a time between 1s and 24h, such as 15m"
	ValidFor *metav1.Duration `json:"validFor,omitempty"`
}

// TerminalSession is one stay of a person in a pod under a TerminalPolicy. The hub writes it.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="User",type=string,JSONPath=`.spec.user`
// +kubebuilder:printcolumn:name="Cluster",type=string,JSONPath=`.spec.cluster`
// +kubebuilder:printcolumn:name="Namespace",type=string,JSONPath=`.spec.namespace`
// +kubebuilder:printcolumn:name="Pod",type=string,JSONPath=`.spec.pod`
// +kubebuilder:printcolumn:name="Way",type=string,JSONPath=`.spec.way`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type TerminalSession struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is what the person asked for, and the terms of the rule that fits.
	Spec TerminalSessionSpec `json:"spec"`
	// Status is how far the session is. It is no subresource, because viewers may read every status.
	Status TerminalSessionStatus `json:"status,omitempty"`
}

// TerminalSessionList is a list of TerminalSessions.
//
// +kubebuilder:object:root=true
type TerminalSessionList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []TerminalSession `json:"items"`
}

func init() { register(&TerminalSession{}, &TerminalSessionList{}) }

// TerminalSessionSpec is a request for a terminal. The gateway bounds its size.
type TerminalSessionSpec struct {
	// User is the person's name in the hub.
	User string `json:"user"`
	// Impersonator has asked in the user's name.
	Impersonator string `json:"impersonator,omitempty"`
	// As is the rule's runAs user.
	As string `json:"as,omitempty"`
	// Cluster has the pod.
	Cluster string `json:"cluster"`
	// Namespace has the pod.
	Namespace string `json:"namespace,omitempty"`
	// Pod is absent for a Tunnel to something else.
	Pod string `json:"pod,omitempty"`
	// Container is absent for the pod's only container.
	Container string `json:"container,omitempty"`
	// Way is Exec, Attach, Debug or Tunnel.
	Way TerminalWay `json:"way"`
	// Command is the program and its arguments.
	// +listType=atomic
	Command []string `json:"command,omitempty"`
	// Image is that of a new ephemeral container.
	Image string `json:"image,omitempty"`
	// Debugger is that container as JSON, without its name.
	Debugger string `json:"debugger,omitempty"`
	// Path is the method and the URL of a Tunnel.
	Path string `json:"path,omitempty"`
	// Input is true if the program reads what the person types.
	Input bool `json:"input,omitempty"`
	// TTY is true if the program has a terminal.
	TTY bool `json:"tty,omitempty"`
	// PipedInput is the rule's, in a session that has input and no terminal.
	PipedInput PipedInput `json:"pipedInput,omitempty"`
	// Policy has the rule.
	Policy string `json:"policy"`
	// Rule fits the request.
	Rule string `json:"rule"`
	// MaxDuration ends the session.
	MaxDuration metav1.Duration `json:"maxDuration"`
	// Approval is the rule's.
	Approval *TerminalApproval `json:"approval,omitempty"`
}

// TerminalPhase is how far a session is.
// +kubebuilder:validation:Enum=Pending;Approved;Running;Ended
type TerminalPhase string

// Phases.
const (
	TerminalPending  TerminalPhase = "Pending"
	TerminalApproved TerminalPhase = "Approved"
	TerminalRunning  TerminalPhase = "Running"
	TerminalEnded    TerminalPhase = "Ended"
)

// TerminalSessionStatus is what became of a request.
type TerminalSessionStatus struct {
	// Phase is Pending (for approval), Approved (and not used yet), Running or Ended.
	Phase TerminalPhase `json:"phase,omitempty"`
	// Approver is the second person.
	Approver string `json:"approver,omitempty"`
	// ApprovedAt is when the approver agreed.
	ApprovedAt *metav1.Time `json:"approvedAt,omitempty"`
	// Member is the hub member that serves the session and keeps its recording.
	Member string `json:"member,omitempty"`
	// StartedAt is when the request went to the cluster.
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// EndedAt is when the session became Ended.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
	// EndedBy is the person who has ended or rejected the session.
	EndedBy string `json:"endedBy,omitempty"`
	// Reason says why the session ended.
	Reason string `json:"reason,omitempty"`
	// Recording is known when the session has ended.
	Recording *TerminalRecording `json:"recording,omitempty"`
	// Unrecorded says why the recording, or its end, is missing.
	Unrecorded string `json:"unrecorded,omitempty"`
}

// TerminalRecording identifies the text of a recording.
type TerminalRecording struct {
	// Bytes is its length.
	Bytes int64 `json:"bytes"`
	// Digest is "sha256:" and the hash in hexadecimal.
	Digest string `json:"digest"`
}

// TerminalWord is the body of a request to approve or end a session.
// +kubebuilder:object:generate=false
type TerminalWord struct {
	// Reason goes into the audit log, and to the person whose session ends.
	Reason string `json:"reason,omitempty"`
}
