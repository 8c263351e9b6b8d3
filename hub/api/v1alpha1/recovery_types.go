package v1alpha1

import (
	"cmp"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
)

// RecoveryPlan is the runbook, written ahead.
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

	Spec   RecoveryPlanSpec   `json:"spec"`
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
	// Applications that the plan recovers; all if empty.
	Applications ApplicationSelector `json:"applications"`
	// Use says whether the engine uses the plan by itself when a center is lost.
	// +kubebuilder:default=Ordered
	Use PlanUse `json:"use,omitempty"`
	// Enforcement Mandatory refuses every requested move of the plan's applications that does not
	// use the plan. The default is Optional.
	Enforcement PlanEnforcement `json:"enforcement,omitempty"`
	// Waves order the applications beside spec.dependsOn of each, which may not
	// contradict them. What no wave selects comes last.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=name
	Waves []PlanWave `json:"waves,omitempty"`
	// Hooks of one point run one after the other.
	// +kubebuilder:validation:MaxItems=64
	// +listType=map
	// +listMapKey=name
	Hooks []PlanHook `json:"hooks,omitempty"`
	// Approvals says how many people must agree to a question, and who they are.
	Approvals ApprovalPolicy `json:"approvals,omitempty"`
	// Safety bounds what an automatic run does without a person.
	Safety SafetyPolicy `json:"safety,omitempty"`
}

// ApplicationSelector selects applications in all namespaces: those that have the
// labels or are named. An empty one selects all.
type ApplicationSelector struct {
	// LabelSelector selects applications by their labels.
	LabelSelector *metav1.LabelSelector `json:"labelSelector,omitempty"`
	// Names selects applications one by one.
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

// ApprovalPolicy says how many people must agree, and who they are.
//
// +kubebuilder:validation:XValidation:rule="!has(self.required) || self.required < 2 || !has(self.expireSeconds) || self.expireSeconds >= 60",message="more than one person must agree within expireSeconds: give them 60 or more"
type ApprovalPolicy struct {
	// Required is how many different people must agree.
	// +kubebuilder:default=1
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=16
	Required int32 `json:"required,omitempty"`
	// Groups of which an approver must be in one; empty means anyone whom
	// RBAC lets create an Approval.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=set
	Groups []string `json:"groups,omitempty"`
	// ServiceAccounts of the hub, as NAMESPACE/NAME, whose approval counts as a person's.
	// Everybody who can get a token of such an account can give that approval.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=317
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9-]+/[a-z0-9.-]+$`
	// +listType=set
	ServiceAccounts []string `json:"serviceAccounts,omitempty"`
	// ExpireSeconds is how long an approval counts: all that are required must be made
	// within it, so where more than one is, people need a minute.
	// +kubebuilder:default=900
	// +kubebuilder:validation:Minimum=1
	ExpireSeconds int32 `json:"expireSeconds,omitempty"`
}

// SafetyPolicy bounds what happens without a person.
type SafetyPolicy struct {
	// MinVantageCenters whose hub members confirm a loss; with fewer a person decides.
	// +kubebuilder:default=2
	// +kubebuilder:validation:Minimum=1
	MinVantageCenters int32 `json:"minVantageCenters,omitempty"`
	// MaxLostFraction of the fleet's clusters that may be lost; with more a person
	// decides.
	MaxLostFraction Fraction `json:"maxLostFraction,omitempty"`
	// MinActiveCenters with a healthy cluster; with fewer a person decides.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=64
	MinActiveCenters int32 `json:"minActiveCenters,omitempty"`
}

// RecoveryPlanStatus says whether a run of the plan would succeed now. The condition
// Ready names what would stop it first.
type RecoveryPlanStatus struct {
	// ObservedGeneration is the generation of the plan that was assessed.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Preflight are the checks of the whole plan, and of applications those that fail.
	Preflight []PreflightCheck `json:"preflight,omitempty"`
	// Conditions has Ready: whether a run would succeed now.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// RecoveryRun is one execution for one application, or for all of a place or a
// plan, which then makes a run for each; its spec never changes.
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

	Spec   RecoveryRunSpec   `json:"spec"`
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
// +kubebuilder:validation:Enum=Failover;Switchover;Failback;Drill;Maintenance
type Action string

// Actions of a run.
const (
	ActionFailover   Action = "Failover"
	ActionSwitchover Action = "Switchover"
	ActionFailback   Action = "Failback"
	ActionDrill      Action = "Drill"
)

// Planned is true for the actions that move the role away from a healthy primary:
// they close it for writing, and can return to it.
func (a Action) Planned() bool { return a == ActionSwitchover || a == ActionFailback }

// Place names a cluster, a center or a region.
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

// Name is the most exact name of the place.
func (p Place) Name() string { return cmp.Or(p.Cluster, p.Center, p.Region) }

// RecoveryRunSpec orders one run.
//
// +kubebuilder:validation:XValidation:rule="has(self.application) && size(self.application.name) > 0 || [has(self.from.cluster), has(self.from.center), has(self.from.region)].exists(x, x) || has(self.plan) && size(self.plan) > 0 && self.action in ['Drill', 'Failback'] || has(self.parent)",message="a run without an application is for a whole place: name its cluster, center or region in from, or the plan of a Drill or Failback"
// +kubebuilder:validation:XValidation:rule="!has(self.pauseLimitSeconds) || self.action in ['Switchover', 'Failback', 'Maintenance']",message="pauseLimitSeconds bounds the write pause of a Switchover or Failback: leave it out of other actions"
// +kubebuilder:validation:XValidation:rule="!has(self.insteadOf) || self.action == 'Failover' && has(self.application) && size(self.application.name) > 0",message="insteadOf is for the Failover of one application: name it, and order another action without"
// +kubebuilder:validation:XValidation:rule="!has(self.backup) || self.action in ['Failover', 'Drill'] && has(self.application) && !has(self.insteadOf) && has(self.to.cluster) && has(self.from.cluster) && self.from.cluster == self.to.cluster && !has(self.from.center) && !has(self.from.region)",message="backup is for the Failover or Drill of one application, with the cluster that restores in both from and to: tripodctl restore writes it so"
// +kubebuilder:validation:XValidation:rule="self.action != 'Maintenance' || !has(self.application) && !has(self.from.region) && (has(self.from.center) ? !has(self.from.cluster) && !has(self.to.cluster) && has(self.to.center) && self.to.center == self.from.center : has(self.from.cluster) && has(self.to.cluster) && self.to.cluster == self.from.cluster)",message="a Maintenance names one center or one cluster, in both from and to, and no application: tripodctl maintenance start writes it so"
// +kubebuilder:validation:XValidation:rule="!has(self.override) || has(self.reason) && size(self.reason.trim()) > 0",message="a break-glass request needs a reason"
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a run's spec never changes: start another run"
type RecoveryRunSpec struct {
	// Plan is the RecoveryPlan whose waves, hooks and approvals the run uses.
	// +kubebuilder:validation:MaxLength=253
	Plan string `json:"plan,omitempty"`
	// Application that moves; without one every application that is active in
	// From does, those that Plan selects if it is named.
	// +optional
	Application ApplicationReference `json:"application,omitzero"`
	// Parent is the run that ordered this one. Only the hub sets it.
	// +kubebuilder:validation:MaxLength=253
	Parent string `json:"parent,omitempty"`
	// ParentUID tells Parent from other runs of its name.
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:MaxLength=63
	ParentUID types.UID `json:"parentUID,omitempty"`
	// Action is Failover, Switchover, Failback, Drill or Maintenance.
	Action Action `json:"action"`
	// From is the place that is left; empty in the drill or failback of a whole plan.
	From Place `json:"from"`
	// To is the place that takes over; empty lets the engine choose. In a Maintenance it must
	// equal From, so that a hub member that does not know this action finds nothing to move.
	To Place `json:"to"`
	// Backup makes a run a restore. A Failover stops the application wherever it runs, and begins
	// in To with this backup; a Drill restores it there beside the application. From must equal
	// To, so that a hub member that does not know this field finds nothing to move.
	// +kubebuilder:validation:MaxLength=63
	Backup string `json:"backup,omitempty"`
	// PauseLimitSeconds is the longest that a switchover may keep writes closed
	// before it returns to the source by itself; 10 if absent.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=3600
	PauseLimitSeconds int32 `json:"pauseLimitSeconds,omitempty"`
	// Requester is the authenticated user, or empty for the engine itself.
	// +kubebuilder:validation:MaxLength=253
	Requester string `json:"requester,omitempty"`
	// Impersonator has ordered the run in Requester's name. The server stamps both, and
	// neither can approve.
	// +kubebuilder:validation:MaxLength=253
	Impersonator string `json:"impersonator,omitempty"`
	// InsteadOf is a failover of the same application whose target cannot take over:
	// this run proves that the target has stopped, too, and takes the role to another
	// copy, or back. It may also name a run that has moved the role and waits for a later
	// step, which then ends.
	// +kubebuilder:validation:MaxLength=253
	InsteadOf string `json:"insteadOf,omitempty"`
	// Reason says why the run was requested. The evidence records it.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
	// ChangeNumber identifies the change or incident ticket. The evidence records it.
	// +kubebuilder:validation:MaxLength=128
	ChangeNumber string `json:"changeNumber,omitempty"`
	// Override BreakGlass moves applications without their mandatory plan. It requires a reason
	// and the verb break-glass on recoveryruns.
	Override RunOverride `json:"override,omitempty"`
}

// ForPlan is true for a run that makes a run for each application.
func (s *RecoveryRunSpec) ForPlan() bool { return s.Application.Name == "" }

// OrderedBy is true for each name under which the run was ordered.
func (s *RecoveryRunSpec) OrderedBy(name string) bool {
	return name != "" && (name == s.Requester || name == s.Impersonator)
}

// FieldRunNamespace selects runs by the namespace of their application.
const FieldRunNamespace = "spec.application.namespace"
