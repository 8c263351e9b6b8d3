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

// TerminalWay is the method of access to a pod.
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

// TerminalPolicy controls who can open terminals in pods through the gateway. In a cluster that a policy covers, each
// session must match a rule. Policies are evaluated in order of name, and the first matching rule applies.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Clusters",type=string,JSONPath=`.spec.clusters`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type TerminalPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec lists the clusters that the policy covers, and its rules.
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

// NamePattern is a name in which * matches any text.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:Pattern=`^[a-z0-9*][-a-z0-9.*]*$`
type NamePattern string

// TerminalPolicySpec lists the clusters that a policy covers, and its rules.
type TerminalPolicySpec struct {
	// Clusters lists the clusters that the policy covers. * matches any text. The default is all clusters.
	// +kubebuilder:validation:MaxItems=512
	// +listType=set
	Clusters []NamePattern `json:"clusters,omitempty"`
	// Rules grant access. A policy without rules grants none.
	// +kubebuilder:validation:MaxItems=32
	// +listType=map
	// +listMapKey=name
	Rules []TerminalRule `json:"rules,omitempty"`
}

// TerminalRule grants users access to pods.
//
// +kubebuilder:validation:XValidation:rule="has(self.users) || has(self.groups)",message="set users or groups; use the group system:authenticated to match all users"
// +kubebuilder:validation:XValidation:rule="!has(self.programs) || !has(self.ways) || self.ways.all(w, w == 'Exec')",message="programs only applies to Exec: put the other ways in a rule without programs"
// +kubebuilder:validation:XValidation:rule="!has(self.runAs) || !has(self.ways) || !('Tunnel' in self.ways)",message="runAs cannot be used with Tunnel, which always runs as the requesting user: put Tunnel in a rule without runAs"
type TerminalRule struct {
	// Name identifies the rule in TerminalSessions and in the audit log.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Users lists the hub users that the rule applies to.
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Users []string `json:"users,omitempty"`
	// Groups lists the hub groups that the rule applies to.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// Namespaces limits the rule to these namespaces. * matches any text. The default is all namespaces.
	// +kubebuilder:validation:MaxItems=256
	// +listType=set
	Namespaces []NamePattern `json:"namespaces,omitempty"`
	// Pods limits the rule to pods with these names. * matches any text. The default is all pods.
	// +kubebuilder:validation:MaxItems=64
	// +listType=set
	Pods []NamePattern `json:"pods,omitempty"`
	// Ways lists the allowed access methods: Exec, Attach, Debug (an ephemeral container) and Tunnel (port-forward and
	// other connections, whose content is not recorded). The default is Exec only.
	// +kubebuilder:validation:MaxItems=4
	// +listType=set
	Ways []TerminalWay `json:"ways,omitempty"`
	// Programs lists the commands that Exec may start. By default any command is allowed.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	Programs []TerminalProgram `json:"programs,omitempty"`
	// Images lists the images that Debug may start. * matches any text. By default any image is allowed.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=512
	// +listType=set
	Images []string `json:"images,omitempty"`
	// RunAs is the user that the cluster's RBAC authorizes instead of the requesting user. The requesting user then
	// needs no exec permission in the cluster.
	RunAs *TerminalIdentity `json:"runAs,omitempty"`
	// MaxDuration is the time after which a session is ended. The default is 1h.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="must be a duration between 1s and 24h, such as 30m"
	MaxDuration *metav1.Duration `json:"maxDuration,omitempty"`
	// Approval requires a second user to approve each session.
	Approval *TerminalApproval `json:"approval,omitempty"`
	// Unrecorded says whether a session may start or continue when the hub cannot record it. The default is Denied.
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
	// Command is the executable, exactly as it must be typed, followed by one pattern for each argument. In an
	// argument, * matches any text without a slash, except ".." and a leading dash. A shell, or another command that
	// starts commands, must match literally and gets no input.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=1024
	// +listType=atomic
	Command []string `json:"command"`
	// MoreArguments says whether additional arguments are allowed. The default is Denied.
	MoreArguments Permission `json:"moreArguments,omitempty"`
	// Input says whether the command may read the user's input. The default is Denied.
	Input Permission `json:"input,omitempty"`
}

// TerminalIdentity is a user in a cluster.
type TerminalIdentity struct {
	// User is the user name that the gateway presents to the cluster.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!-~]+$`
	// +kubebuilder:validation:XValidation:rule="!self.startsWith('system:')",message="names that start with system: are reserved by Kubernetes: choose another name, and bind a role to it"
	User string `json:"user"`
}

// TerminalApproval says who must approve a session.
type TerminalApproval struct {
	// Groups limits approvers to members of these groups. Approvers also need the permission to create
	// terminalsessions/approve.
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// ValidFor is how long a request waits for approval, and how long an unused approval stays valid. The default is
	// 15m.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('24h')",message="must be a duration between 1s and 24h, such as 15m"
	ValidFor *metav1.Duration `json:"validFor,omitempty"`
}

// TerminalSession records one user's session in a pod under a TerminalPolicy. The hub creates and updates it.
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

	// Spec holds the user's request and the settings of the matching rule.
	Spec TerminalSessionSpec `json:"spec"`
	// Status is the state of the session. It is not a subresource, because viewers may read every status subresource.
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

// TerminalSessionSpec is a request for a terminal. The gateway limits its size.
type TerminalSessionSpec struct {
	// User is the hub user who requested the session.
	User string `json:"user"`
	// Impersonator is the user who made the request by impersonating that user.
	Impersonator string `json:"impersonator,omitempty"`
	// As is the rule's runAs user.
	As string `json:"as,omitempty"`
	// Cluster is the pod's cluster.
	Cluster string `json:"cluster"`
	// Namespace is the pod's namespace.
	Namespace string `json:"namespace,omitempty"`
	// Pod is the pod's name. It is absent for a Tunnel to something other than a pod.
	Pod string `json:"pod,omitempty"`
	// Container is the container's name. It is absent if the request uses the pod's only container.
	Container string `json:"container,omitempty"`
	// Way is Exec, Attach, Debug or Tunnel.
	Way TerminalWay `json:"way"`
	// Command is the executable and its arguments.
	// +listType=atomic
	Command []string `json:"command,omitempty"`
	// Image is the image of a new ephemeral container.
	Image string `json:"image,omitempty"`
	// Debugger is that container as JSON, without its name.
	Debugger string `json:"debugger,omitempty"`
	// Path is the method and the URL of a Tunnel.
	Path string `json:"path,omitempty"`
	// Input is true if the command reads the user's input.
	Input bool `json:"input,omitempty"`
	// TTY is true if the command has a terminal.
	TTY bool `json:"tty,omitempty"`
	// PipedInput is the rule's pipedInput setting, for a session that has input but no terminal.
	PipedInput PipedInput `json:"pipedInput,omitempty"`
	// Policy is the TerminalPolicy that contains the matching rule.
	Policy string `json:"policy"`
	// Rule is the name of the matching rule.
	Rule string `json:"rule"`
	// MaxDuration is the time after which the session is ended.
	MaxDuration metav1.Duration `json:"maxDuration"`
	// Approval is the rule's approval requirement.
	Approval *TerminalApproval `json:"approval,omitempty"`
}

// TerminalPhase is the state of a session.
// +kubebuilder:validation:Enum=Pending;Approved;Running;Ended
type TerminalPhase string

// Phases.
const (
	TerminalPending  TerminalPhase = "Pending"
	TerminalApproved TerminalPhase = "Approved"
	TerminalRunning  TerminalPhase = "Running"
	TerminalEnded    TerminalPhase = "Ended"
)

// TerminalSessionStatus is the state of a session.
type TerminalSessionStatus struct {
	// Phase is Pending (waiting for approval), Approved (not used yet), Running or Ended.
	Phase TerminalPhase `json:"phase,omitempty"`
	// Approver is the user who approved the session.
	Approver string `json:"approver,omitempty"`
	// ApprovedAt is when the session was approved.
	ApprovedAt *metav1.Time `json:"approvedAt,omitempty"`
	// Member is the hub member that serves the session and keeps its recording.
	Member string `json:"member,omitempty"`
	// StartedAt is when the request was forwarded to the cluster.
	StartedAt *metav1.Time `json:"startedAt,omitempty"`
	// EndedAt is when the session ended.
	EndedAt *metav1.Time `json:"endedAt,omitempty"`
	// EndedBy is the user who ended or rejected the session.
	EndedBy string `json:"endedBy,omitempty"`
	// Reason says why the session ended.
	Reason string `json:"reason,omitempty"`
	// Recording identifies the recording. It is set when the session has ended.
	Recording *TerminalRecording `json:"recording,omitempty"`
	// Unrecorded explains why the recording is missing or incomplete.
	Unrecorded string `json:"unrecorded,omitempty"`
}

// TerminalRecording identifies the content of a recording.
type TerminalRecording struct {
	// Bytes is the size of the recording.
	Bytes int64 `json:"bytes"`
	// Digest is "sha256:" and the hash in hexadecimal.
	Digest string `json:"digest"`
}

// TerminalWord is the body of a request to approve or end a session.
// +kubebuilder:object:generate=false
type TerminalWord struct {
	// Reason is written to the audit log, and shown to the user whose session is ended.
	Reason string `json:"reason,omitempty"`
}
