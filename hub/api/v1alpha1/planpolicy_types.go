package v1alpha1

import (
	"encoding/json"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"
)

// PlanEnforcement says whether the plan's applications may be moved without the plan.
// +kubebuilder:validation:Enum=Optional;Mandatory
type PlanEnforcement string

// Plan enforcements.
const (
	PlanOptional  PlanEnforcement = "Optional"
	PlanMandatory PlanEnforcement = "Mandatory"
)

// RunOverride bypasses a safeguard for one run.
// +kubebuilder:validation:Enum=BreakGlass
type RunOverride string

const (
	// OverrideBreakGlass lets a run move applications without their mandatory plan.
	OverrideBreakGlass RunOverride = "BreakGlass"
	// VerbBreakGlass on recoveryruns is the permission to request OverrideBreakGlass.
	VerbBreakGlass = "break-glass"
	// VerbMandate on a RecoveryPlan is the permission to create, change or delete it while it is
	// mandatory, and to take an application out of it.
	VerbMandate = "mandate"
	// ReasonPlanRequired ends a run that would bypass a mandatory plan.
	ReasonPlanRequired = "PlanRequired"
	// AnnotationEdits lists the latest changes of a RecoveryPlan's spec as JSON. Only the hub writes it.
	AnnotationEdits = "tripod.dev/edits"
)

// Governs is true if the plan is mandatory for an application.
func (p *RecoveryPlan) Governs(app *Application) bool {
	return p.Spec.Enforcement == PlanMandatory && p.Spec.Applications.Selects(app)
}

// BypassedPlan explains why a requested run may not move app, or is empty if it may.
func (s *RecoveryRunSpec) BypassedPlan(app *Application, plans []*RecoveryPlan) string {
	if s.Action == ActionDrill {
		return ""
	}
	why := ""
	for _, plan := range plans {
		switch {
		case !plan.Governs(app):
		case plan.Name != s.Plan:
			why = fmt.Sprintf("recovery plan %s is mandatory for moving application %s/%s, so add --plan %[1]s", plan.Name, app.Namespace, app.Name)
		case !s.ForPlan() && s.Parent == "" && slices.ContainsFunc(plan.Spec.Hooks, gatesWaves):
			why = fmt.Sprintf("application %[2]s/%[3]s cannot move alone, because its mandatory plan %[1]s has hooks for a whole data center or region. "+
				"Use --plan %[1]s with --from-center or --from-region", plan.Name, app.Namespace, app.Name)
		default:
			return ""
		}
	}
	if why == "" {
		return ""
	}
	return why + ". In an emergency, bypass the plan with --break-glass and --reason"
}

func gatesWaves(h PlanHook) bool {
	return (h.At == "BeforePlan" || h.At == "BeforeWave") && h.Drills != DrillsOnly
}

// PlanEdit is one entry of AnnotationEdits.
// +kubebuilder:object:generate=false
type PlanEdit struct {
	// Generation is the generation that the edit created.
	Generation int64 `json:"generation"`
	// User made the edit.
	User string `json:"user"`
}

// Edits returns the latest changes of the plan, oldest first.
func (p *RecoveryPlan) Edits() []PlanEdit {
	var edits []PlanEdit
	if json.Unmarshal([]byte(p.Annotations[AnnotationEdits]), &edits) != nil {
		return nil
	}
	return edits
}

// RunPlan is a snapshot of the plan that a run follows. Later changes to the RecoveryPlan do not affect it.
type RunPlan struct {
	// Generation is the generation of the plan that was copied.
	Generation int64 `json:"generation"`
	// Spec is the part of the plan that applies to the run. It omits the headers of HTTP hooks,
	// because more users may read a run than its plan.
	// +kubebuilder:validation:Schemaless
	// +kubebuilder:validation:Type=object
	// +kubebuilder:pruning:PreserveUnknownFields
	Spec RecoveryPlanSpec `json:"spec"`
	// Validated is true if the plan was written under the hub's access rules.
	Validated bool `json:"validated,omitempty"`
	// ObservedUID is the UID of the plan when the evidence last recorded its state. It is empty after a deletion.
	ObservedUID types.UID `json:"observedUID,omitempty"`
	// ObservedGeneration is the plan's generation at that time.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
}
