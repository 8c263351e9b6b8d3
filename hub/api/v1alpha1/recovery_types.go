package v1alpha1

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
)

// RecoveryPlan is a runbook for recovering a group of applications. It defines their order, hooks and approvals.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=rplan
// +kubebuilder:printcolumn:name="Use",type=string,JSONPath=`.spec.use`
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
type RecoveryPlan struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the desired state of the RecoveryPlan.
	Spec RecoveryPlanSpec `json:"spec"`
	// Status is the observed state of the RecoveryPlan.
	Status RecoveryPlanStatus `json:"status,omitempty"`
}

// RecoveryPlanList is a list of RecoveryPlans.
//
// +kubebuilder:object:root=true
type RecoveryPlanList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []RecoveryPlan `json:"items"`
}

func init() { register(&RecoveryPlan{}, &RecoveryPlanList{}) }

// RecoveryPlanSpec selects applications and says how they are recovered.
type RecoveryPlanSpec struct {
	// Applications selects the applications that the plan recovers. An empty selector selects all applications.
	Applications ApplicationSelector `json:"applications"`
	// Use is Ordered if the plan runs only on request, or Automatic if the hub also runs it when a center is lost.
	// +kubebuilder:default=Ordered
	Use PlanUse `json:"use,omitempty"`
	// Enforcement set to Mandatory rejects every request to move the plan's applications without this plan. The default
	// is Optional.
	Enforcement PlanEnforcement `json:"enforcement,omitempty"`
	// Waves define the order in which applications are recovered, in addition to each application's spec.dependsOn. The
	// two must not contradict each other. Applications that no wave selects are recovered last.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=name
	Waves []PlanWave `json:"waves,omitempty"`
	// Hooks are actions at particular points of a run. Hooks at the same point run sequentially.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=name
	Hooks []PlanHook `json:"hooks,omitempty"`
	// Approvals says how many approvals each approval gate requires, and who may give them.
	Approvals ApprovalPolicy `json:"approvals,omitempty"`
	// Safety sets the limits beyond which an automatic run requires an approval.
	Safety SafetyPolicy `json:"safety,omitempty"`
}

// ApplicationSelector selects applications in all namespaces that match the labels or are listed by name. An empty
// selector selects all applications.
type ApplicationSelector struct {
	// LabelSelector selects applications by their labels.
	LabelSelector *metav1.LabelSelector `json:"labelSelector,omitempty"`
	// Names selects applications by namespace and name.
	// +kubebuilder:validation:MaxItems=1024
	Names []ApplicationReference `json:"names,omitempty"`
}

// Selects is false for every application if the selector cannot be read.
func (s *ApplicationSelector) Selects(app *Application) bool {
	selector, err := metav1.LabelSelectorAsSelector(s.LabelSelector)
	all := s.LabelSelector == nil && len(s.Names) == 0
	return err == nil && (all || selector.Matches(labels.Set(app.Labels)) ||
		slices.Contains(s.Names, ApplicationReference{Namespace: app.Namespace, Name: app.Name}))
}

// ApprovalPolicy says how many approvals are required, and who may give them.
//
// +kubebuilder:validation:XValidation:rule="!has(self.required) || self.required < 2 || !has(self.expireSeconds) || self.expireSeconds >= 60",message="expireSeconds must be at least 60 when more than one approval is required"
type ApprovalPolicy struct {
	// Required is the number of different users who must approve.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=16
	Required int32 `json:"required,omitempty"`
	// Groups limits approvers to members of these groups. If it is empty, any user with the RBAC permission to create
	// an Approval can approve.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// ServiceAccounts lists the hub service accounts, as NAMESPACE/NAME, whose approvals count like a user's. Anyone
	// who can obtain a token for such an account can give that approval.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=317
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9-]+/[a-z0-9.-]+$`
	// +listType=set
	ServiceAccounts []string `json:"serviceAccounts,omitempty"`
	// ExpireSeconds is how long an approval stays valid. All required approvals must be given within this time. It must
	// be at least 60 if more than one approval is required.
	// +kubebuilder:default=900
	// +kubebuilder:validation:Minimum=1
	ExpireSeconds int32 `json:"expireSeconds,omitempty"`
}

// SafetyPolicy sets the limits beyond which an automatic run requires an approval.
type SafetyPolicy struct {
	// MinVantageCenters is the minimum number of centers whose hub members must confirm that a cluster is lost. With
	// fewer, the failover requires an approval.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	MinVantageCenters int32 `json:"minVantageCenters,omitempty"`
	// MaxLostFraction is the largest fraction of the fleet's clusters that may be lost. If more are lost, the failover
	// requires an approval.
	MaxLostFraction Fraction `json:"maxLostFraction,omitempty"`
	// MinActiveCenters is the minimum number of centers that must have a healthy cluster. With fewer, the failover
	// requires an approval.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=64
	MinActiveCenters int32 `json:"minActiveCenters,omitempty"`
}

// RecoveryPlanStatus says whether a run of the plan would succeed now. The Ready condition names the first blocker.
type RecoveryPlanStatus struct {
	// ObservedGeneration is the generation of the plan that was assessed.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Preflight lists the checks of the plan itself, and the failed checks of its applications.
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	// Conditions contains Ready, which says whether a run would succeed now.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// RecoveryRun is one failover, switchover, failback, drill, maintenance, evacuation or move of slots. A run for a whole site or
// plan creates a child run for each application. Its spec is immutable.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=run
// +kubebuilder:selectablefield:JSONPath=`.spec.application.namespace`
// +kubebuilder:printcolumn:name="Action",type=string,JSONPath=`.spec.action`
// +kubebuilder:printcolumn:name="Parent",type=string,priority=1,JSONPath=`.spec.parent`
// +kubebuilder:printcolumn:name="From",type=string,JSONPath=`.spec.from.cluster`
// +kubebuilder:printcolumn:name="To",type=string,JSONPath=`.spec.to.cluster`
// +kubebuilder:printcolumn:name="Phase",type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name="Reason",type=string,JSONPath=`.status.reason`
// +kubebuilder:printcolumn:name="RTO",type=string,JSONPath=`.status.measured.rtoSeconds`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type RecoveryRun struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec is the request. It is immutable.
	Spec RecoveryRunSpec `json:"spec"`
	// Status is the observed state of the RecoveryRun.
	Status RecoveryRunStatus `json:"status,omitempty"`
}

// RecoveryRunList is a list of RecoveryRuns.
//
// +kubebuilder:object:root=true
type RecoveryRunList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []RecoveryRun `json:"items"`
}

func init() { register(&RecoveryRun{}, &RecoveryRunList{}) }

// Action is what a run does.
// +kubebuilder:validation:Enum=Failover;Switchover;Failback;Drill;Maintenance;MoveSlots;Evacuate
type Action string

// Actions of a run.
const (
	ActionFailover   Action = "Failover"
	ActionSwitchover Action = "Switchover"
	ActionFailback   Action = "Failback"
	ActionDrill      Action = "Drill"
)

// Planned is true for the actions that move the role away from a healthy primary. They stop its writes first, and can
// roll back to it.
func (a Action) Planned() bool { return a == ActionSwitchover || a == ActionFailback }

// Place names a site: a cluster, a center or a region.
type Place struct {
	// Region is the name of a region.
	// +kubebuilder:validation:MaxLength=63
	Region string `json:"region,omitempty"`
	// Center is the name of a center.
	// +kubebuilder:validation:MaxLength=63
	Center string `json:"center,omitempty"`
	// Cluster is the name of a cluster.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster,omitempty"`
}

// Name is the most specific name of the site.
func (p Place) Name() string { return cmp.Or(p.Cluster, p.Center, p.Region) }

// RecoveryRunSpec is the request for one run. It is immutable.
//
// +kubebuilder:validation:XValidation:rule="has(self.application) && size(self.application.name) > 0 || [has(self.from.cluster), has(self.from.center), has(self.from.region)].exists(x, x) || has(self.plan) && size(self.plan) > 0 && self.action in ['Drill', 'Failback'] || has(self.parent)",message="a run requires an application, or a cluster, center or region in from; a Drill or Failback may name only a plan instead"
// +kubebuilder:validation:XValidation:rule="!has(self.pauseLimitSeconds) || self.action in ['Switchover', 'Failback', 'Maintenance', 'MoveSlots']",message="pauseLimitSeconds limits the write pause of a Switchover, Failback or MoveSlots: remove it for other actions"
// +kubebuilder:validation:XValidation:rule="!has(self.insteadOf) || self.action == 'Failover' && has(self.application) && size(self.application.name) > 0",message="insteadOf is only allowed for the Failover of one application: set both, or remove insteadOf"
// +kubebuilder:validation:XValidation:rule="!has(self.backup) || self.action in ['Failover', 'Drill'] && has(self.application) && !has(self.insteadOf) && has(self.to.cluster) && has(self.from.cluster) && self.from.cluster == self.to.cluster && !has(self.from.center) && !has(self.from.region)",message="backup is only allowed for the Failover or Drill of one application, with the restoring cluster in both from and to: use tripodctl restore"
// +kubebuilder:validation:XValidation:rule="!has(self.restoredDatabase) || self.action == 'Failover' && has(self.application) && !has(self.insteadOf) && !has(self.backup) && has(self.to.cluster) && has(self.from.cluster) && self.from.cluster == self.to.cluster && !has(self.from.center) && !has(self.from.region)",message="restoredDatabase is only allowed for the Failover of one application, with the restore's cluster in both from and to: use tripodctl restore replace"
// +kubebuilder:validation:XValidation:rule="self.action != 'Maintenance' || !has(self.application) && !has(self.from.region) && (has(self.from.center) ? !has(self.from.cluster) && !has(self.to.cluster) && has(self.to.center) && self.to.center == self.from.center : has(self.from.cluster) && has(self.to.cluster) && self.to.cluster == self.from.cluster)",message="a Maintenance must name one center or one cluster in both from and to, and no application: use tripodctl maintenance start"
// +kubebuilder:validation:XValidation:rule="self.action == 'MoveSlots' ? has(self.slots) && has(self.application) && has(self.from.cluster) && has(self.to.cluster) && self.from.cluster == self.to.cluster : !has(self.slots)",message="slots is only allowed for the action MoveSlots, which also needs a cell as its application and the same cluster in from and to: use tripodctl cells move"
// +kubebuilder:validation:XValidation:rule="self.action == 'Evacuate' ? !has(self.application) && has(self.from.region) && !has(self.from.center) && !has(self.from.cluster) && has(self.to.region) && self.to.region == self.from.region : !has(self.regionLoss)",message="an Evacuate must name one region in both from and to, and only it can have a regionLoss: use tripodctl region"
// +kubebuilder:validation:XValidation:rule="!has(self.returnOf) || self.action == 'Switchover' && has(self.application)",message="returnOf is only allowed for the Switchover of one application: remove it"
// +kubebuilder:validation:XValidation:rule="!has(self.override) || has(self.reason) && size(self.reason.trim()) > 0",message="a break-glass request needs a reason"
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a run's spec is immutable: start another run"
type RecoveryRunSpec struct {
	// Plan is the RecoveryPlan whose waves, hooks and approvals the run uses.
	// +kubebuilder:validation:MaxLength=253
	Plan string `json:"plan,omitempty"`
	// Application is the application to move. Without it, the run moves all applications that are active in the site
	// named by from, limited to the plan's applications if a plan is set.
	// +optional
	Application ApplicationReference `json:"application,omitzero"`
	// Parent is the run that created this one. Only the hub sets it.
	// +kubebuilder:validation:MaxLength=253
	Parent string `json:"parent,omitempty"`
	// ParentUID distinguishes the parent from other runs of the same name.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=63
	ParentUID types.UID `json:"parentUID,omitempty"`
	// Action is Failover, Switchover, Failback, Drill, Maintenance, MoveSlots or Evacuate.
	Action Action `json:"action"`
	// From is the site to move away from. It is empty in a drill or failback of a whole plan.
	From Place `json:"from"`
	// To is the site that takes over. If it is empty, the hub chooses. In a Maintenance it must equal from, so that an
	// older hub member that does not know this action moves nothing.
	To Place `json:"to"`
	// Backup names a backup to restore. A Failover stops the application wherever it runs, and restores the backup in
	// the target cluster. A Drill restores it there without affecting the application. The fields from and to must be
	// equal, so that an older hub member that does not know this field moves nothing.
	// +kubebuilder:validation:MaxLength=63
	Backup string `json:"backup,omitempty"`
	// RestoredDatabase names a point-in-time restore in the cluster of a standby. A Failover copies it to that standby's
	// volume, waits for an approval, and promotes it instead of the standby. The fields from and to must both name that
	// cluster, so that an older hub member that does not know this field moves nothing.
	RestoredDatabase *RestoredDatabase `json:"restoredDatabase,omitempty"`
	// Slots lists the moves of the action MoveSlots. The application is the source cell of the first move. The fields from
	// and to must name the same cluster, so that an older hub member that does not know this action moves nothing.
	Slots *SlotMoves `json:"slots,omitempty"`
	// RegionLoss is the signed statement on which an Evacuate fails over. Only the hub sets it.
	RegionLoss *RegionLoss `json:"regionLoss,omitempty"`
	// PauseLimitSeconds is how long a switchover or a move of slots may block writes before it automatically rolls back to the source. The
	// default is 10.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	PauseLimitSeconds int32 `json:"pauseLimitSeconds,omitempty"`
	// Requester is the authenticated user who requested the run. It is empty if the hub started the run automatically.
	// +kubebuilder:validation:MaxLength=253
	Requester string `json:"requester,omitempty"`
	// Impersonator is the user who requested the run by impersonating the requester. The hub sets both fields, and
	// neither user can approve the run.
	// +kubebuilder:validation:MaxLength=253
	Impersonator string `json:"impersonator,omitempty"`
	// InsteadOf names a failover of the same application whose target cannot take over. This run fences that target
	// too, and then promotes another replica or the original primary. It may also name a run that has moved the primary
	// and is waiting at a later step. That run then ends.
	// +kubebuilder:validation:MaxLength=253
	InsteadOf string `json:"insteadOf,omitempty"`
	// ReturnOf names the planned move that this switchover reverses, because the application did not serve after it. Such
	// a switchover is cancelled if the application serves before it starts, and is never reversed itself.
	// +kubebuilder:validation:MaxLength=253
	ReturnOf string `json:"returnOf,omitempty"`
	// Reason says why the run was requested. The evidence records it.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
	// ChangeNumber identifies the change or incident ticket. The evidence records it.
	// +kubebuilder:validation:MaxLength=128
	ChangeNumber string `json:"changeNumber,omitempty"`
	// Override set to BreakGlass moves applications without their mandatory plan. It requires a reason and the RBAC
	// verb break-glass on recoveryruns.
	Override RunOverride `json:"override,omitempty"`
}

// ForPlan is true for a run that creates a child run for each application.
func (s *RecoveryRunSpec) ForPlan() bool { return s.Application.Name == "" }

// OrderedBy is true for the run's requester and its impersonator.
func (s *RecoveryRunSpec) OrderedBy(name string) bool {
	return name != "" && (name == s.Requester || name == s.Impersonator)
}

// FieldRunNamespace selects runs by the namespace of their application.
const FieldRunNamespace = "spec.application.namespace"
