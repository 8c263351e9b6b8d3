package failover

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Reasons why an application is not Ready although a copy could take over: its next loss
// would wait for a person. ReasonManual, ReasonApproval and ReasonBreaker are such, too.
const (
	ReasonTooFewVantages     = "TooFewVantages"
	ReasonDependencyNotReady = "DependencyNotReady"
	ReasonPlanWouldStop      = "PlanWouldStop"
)

// needsPerson is true for the reasons that stop no ordered move.
func needsPerson(reason string) bool {
	return slices.Contains([]string{ReasonManual, ReasonApproval, ReasonBreaker, ReasonTooFewVantages, ReasonDependencyNotReady, ReasonPlanWouldStop}, reason)
}

// outlook asks what would follow if the center of an application's primaries were lost now.
// It asks what the engine would ask then, and no message has a number that jitters.
type outlook struct {
	*Snapshot
	det      Detection
	app      *v1alpha1.Application
	center   string
	datasets []*v1alpha1.Dataset // with their primary in center
}

// unanswered says why the next loss of an application would not be answered by itself, with
// the command that changes that, or is nil.
func (s inspector) unanswered(det Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) *refusal {
	var asked []string
	for _, d := range datasets {
		center := s.centerOf(d.Status.Primary)
		if center == "" || slices.Contains(asked, center) {
			continue
		}
		asked = append(asked, center)
		o := outlook{s.Snapshot, det, app, center, s.planning().leaves(datasets, v1alpha1.Place{Center: center}, v1alpha1.Place{})}
		for _, ask := range []func() *refusal{o.policy, o.plan, o.detection, o.dependencies} {
			if why := ask(); why != nil {
				return why
			}
		}
	}
	return nil
}

// policy asks whether the best target is taken without a person.
func (o outlook) policy() *refusal {
	from := o.datasets[0].Status.Primary
	t, why := choose(o.Snapshot, o.det, o.app, o.datasets, v1alpha1.Place{Center: o.center}, v1alpha1.Place{})
	if why != "" {
		return &refusal{ReasonApproval, fmt.Sprintf("no copy outside center %s could take over: see tripodctl preflight %s", o.center, key(o.app))}
	}
	if t.NeedsApproval == "" {
		return nil
	}
	field := "acrossRegions"
	if t.sameRegion {
		field = "withinRegion"
	}
	change := fmt.Sprintf(`To change that: kubectl -n %s patch tapp %s --type merge -p '{"spec":{"failover":{%q:"Automatic"}}}'`, o.app.Namespace, o.app.Name, field)
	asks := "the loss of " + from + " would wait for an approval: "
	switch {
	case !t.sync:
		return &refusal{ReasonApproval, fmt.Sprintf("%s%s. See tripodctl preflight %s", asks, t.NeedsApproval, key(o.app))}
	case o.response().manual(o.app, from, t.Cluster):
		return &refusal{ReasonManual, fmt.Sprintf("the policy is Manual: the loss of %s would wait for tripodctl failover %s --to %s. %s", from, key(o.app), t.Cluster, change)}
	case t.NeedsApproval == t.held:
		return &refusal{ReasonApproval, fmt.Sprintf("%s%s is held. See tripodctl preflight %s", asks, t.Cluster, key(o.app))}
	}
	return &refusal{ReasonApproval, asks + t.NeedsApproval + ". " + change}
}

// plan asks whether the application's automatic plan would come to a halt.
func (o outlook) plan() *refusal {
	plan := o.planning().automaticPlan(o.app)
	if plan == nil {
		return nil
	}
	stop := func(why string) *refusal {
		return &refusal{ReasonPlanWouldStop, fmt.Sprintf("the loss of center %s would wait for a person: %s. To change that: kubectl edit recoveryplan %s", o.center, why, plan.Name)}
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if !gatesFailover(h) {
			continue
		}
		why := o.HookFaults[HookRef{plan.Name, plan.Generation, h.Name}]
		if site := h.Site(); site.In == v1alpha1.HookActive || site.In == v1alpha1.HookNamed && o.centerOf(site.Cluster) == o.center {
			why = "its " + site.Object + " runs in the center that is lost then"
		}
		if h.Ask != nil {
			why = "it asks a person"
		}
		if why != "" && (h.OfWholePlan() || concerns(h, o.app)) {
			return stop(fmt.Sprintf("hook %s of plan %s would fail: %s", h.Name, plan.Name, why))
		}
	}
	if o.planning().vantages(o.center) < o.Config.VantageCenters {
		return nil // the hub is at fault, not the plan
	}
	if why := o.planning().brokenRule(plan, o.center, o.classThen); why != "" {
		return stop(why)
	}
	return nil
}

func (o outlook) classThen(c Cluster) Class {
	if c.Center == o.center {
		return Lost
	}
	return o.det.Classes[c.Name]
}

// detection asks whether the loss would be confirmed, and be the only one.
func (o outlook) detection() *refusal {
	if n := o.planning().vantages(o.center); n < o.Config.VantageCenters && o.Fleet.Watching > o.Config.VantageAge {
		return &refusal{ReasonTooFewVantages, fmt.Sprintf("hub members of %d other centers must confirm the loss of %s, and those of %d report: bring members back or add some, see tripodctl hub status",
			o.Config.VantageCenters, o.center, n)}
	}
	breaker := func(why string) *refusal {
		return &refusal{ReasonBreaker, fmt.Sprintf("%s: the loss of %s now would wait for tripodctl failover %s. See tripodctl clusters", why, o.center, key(o.app))}
	}
	if o.det.Breaker != "" {
		return breaker("the breaker is open")
	}
	for _, l := range o.det.Losses {
		if l.Center != o.center && (o.Uptime-l.At < o.Config.BreakerWindow || o.det.Classes[l.Cluster] == Silent) {
			return breaker(fmt.Sprintf("%s was lost, and for %v after that the loss of another center opens the breaker", l.Cluster, o.Config.BreakerWindow))
		}
	}
	return nil
}

// dependencies asks whether the application would wait for another one that is not Ready.
func (o outlook) dependencies() *refusal {
	if len(o.app.Spec.DependsOn) == 0 {
		return nil
	}
	first := func(name types.NamespacedName) bool {
		here := func(d *v1alpha1.Dataset) bool { return o.centerOf(d.Status.Primary) == o.center }
		return slices.ContainsFunc(o.datasetsOf(o.application(name)), here) || o.response().unrecovered(o.det, name) != ""
	}
	for _, dep := range o.graph().nearest(key(o.app), first) {
		if meta.IsStatusConditionFalse(o.application(dep).Status.Conditions, v1alpha1.ConditionReady) {
			return &refusal{ReasonDependencyNotReady, fmt.Sprintf("after the loss of %s it would wait for %s, which is not Ready: see tripodctl preflight %[2]s", o.center, dep)}
		}
	}
	return nil
}
