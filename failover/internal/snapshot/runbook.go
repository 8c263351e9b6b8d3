package snapshot

import (
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Matcher is a compiled application selector. The zero value selects all applications.
type Matcher struct {
	labels labels.Selector
	names  map[types.NamespacedName]bool
}

func NewMatcher(s v1alpha1.ApplicationSelector) (Matcher, error) {
	m := Matcher{}
	if s.LabelSelector == nil && len(s.Names) == 0 {
		return m, nil
	}
	m.names = make(map[types.NamespacedName]bool, len(s.Names))
	for _, ref := range s.Names {
		m.names[ApplicationKey(ref)] = true
	}
	if s.LabelSelector != nil {
		selector, err := metav1.LabelSelectorAsSelector(s.LabelSelector)
		if err != nil {
			return m, fmt.Errorf("label selector: %w", err)
		}
		m.labels = selector
	}
	return m, nil
}

func (m Matcher) Selects(app *v1alpha1.Application) bool {
	if m.names == nil {
		return true
	}
	return m.names[Key(app)] || m.labels != nil && m.labels.Matches(labels.Set(app.Labels))
}

// Runbook is a parsed plan: which applications it selects, and in which wave.
type Runbook struct {
	Applications Matcher
	Waves        []v1alpha1.RunWave
	matchers     []Matcher
}

// restWave is the wave of the applications that no other wave selects.
const restWave = "rest"

// ParsePlan parses a plan. A nil plan has one wave with all applications.
func ParsePlan(plan *v1alpha1.RecoveryPlan) (Runbook, *Refusal) {
	b := Runbook{}
	if plan == nil {
		b.Waves = []v1alpha1.RunWave{{Name: restWave}}
		return b, nil
	}
	var err error
	if b.Applications, err = NewMatcher(plan.Spec.Applications); err != nil {
		return b, &Refusal{ReasonPlanSelector, fmt.Sprintf("plan %s has an invalid selector in spec.applications: %v", plan.Name, err)}
	}
	for _, w := range plan.Spec.Waves {
		m, err := NewMatcher(w.Applications)
		if err != nil {
			return b, &Refusal{ReasonPlanSelector, fmt.Sprintf("plan %s has an invalid selector in wave %s: %v", plan.Name, w.Name, err)}
		}
		b.matchers = append(b.matchers, m)
		b.Waves = append(b.Waves, v1alpha1.RunWave{Name: w.Name, Parallelism: w.Parallelism})
	}
	b.Waves = append(b.Waves, v1alpha1.RunWave{Name: restWave})
	return b, nil
}

func (b Runbook) WaveOf(app *v1alpha1.Application) int32 {
	for i, m := range b.matchers {
		if m.Selects(app) {
			return int32(i)
		}
	}
	return int32(len(b.Waves) - 1)
}

// automaticPlan is a plan that the engine runs automatically.
type automaticPlan struct {
	*v1alpha1.RecoveryPlan
	Matcher
}

// automaticPlans omits the plans whose selectors are invalid.
func automaticPlans(plans []*v1alpha1.RecoveryPlan) []automaticPlan {
	var out []automaticPlan
	for _, plan := range plans {
		if plan.Spec.Use != v1alpha1.PlanAutomatic {
			continue
		}
		if runbook, problem := ParsePlan(plan); problem == nil {
			out = append(out, automaticPlan{plan, runbook.Applications})
		}
	}
	return out
}

// AutomaticPlanFor returns the first automatic plan that selects an application, or nil.
func AutomaticPlanFor(s *Snapshot, app *v1alpha1.Application) *v1alpha1.RecoveryPlan {
	for _, plan := range s.Index().Automatic {
		if plan.Selects(app) {
			return plan.RecoveryPlan
		}
	}
	return nil
}
