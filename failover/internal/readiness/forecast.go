package readiness

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/automatic"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/planning"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/targets"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// needsUser is true for the reasons that do not block a requested move.
func needsUser(reason string) bool {
	return slices.Contains([]string{snapshot.ReasonManual, snapshot.ReasonApproval, snapshot.ReasonBreaker,
		snapshot.ReasonTooFewVantages, snapshot.ReasonDependencyNotReady, snapshot.ReasonPlanWouldStop}, reason)
}

// forecast predicts what the engine would do if the center of an application's primaries were lost now. Its
// messages contain no numbers that change often.
type forecast struct {
	*snapshot.Snapshot
	detection detection.Detection
	app       *v1alpha1.Application
	center    string
	datasets  []*v1alpha1.Dataset // those with their primary in center
}

// whyNotAutomatic explains why an application's next outage would not fail over automatically, with
// the command that changes that, or is nil.
func whyNotAutomatic(s *snapshot.Snapshot, det detection.Detection, app *v1alpha1.Application, datasets []*v1alpha1.Dataset) *snapshot.Refusal {
	var asked []string
	for _, d := range datasets {
		center := s.CenterOf(d.Status.Primary)
		if center == "" || slices.Contains(asked, center) {
			continue
		}
		asked = append(asked, center)
		o := forecast{s, det, app, center, planning.LeavingDatasets(s, datasets, v1alpha1.Place{Center: center}, v1alpha1.Place{})}
		for _, ask := range []func() *snapshot.Refusal{o.policy, o.plan, o.confirmation, o.dependencies} {
			if why := ask(); why != nil {
				return why
			}
		}
	}
	return nil
}

// policy checks whether the best target needs no approval.
func (o forecast) policy() *snapshot.Refusal {
	from := o.datasets[0].Status.Primary
	t, why := targets.ChooseBetween(o.Snapshot, o.detection, o.app, o.datasets, v1alpha1.Place{Center: o.center}, v1alpha1.Place{})
	if why != "" {
		return &snapshot.Refusal{Reason: snapshot.ReasonApproval,
			Message: fmt.Sprintf("if data center %s were lost, no replica elsewhere could take over. See tripodctl preflight %s", o.center, snapshot.Key(o.app))}
	}
	if t.NeedsApproval == "" {
		return nil
	}
	field := "acrossRegions"
	if t.SameRegion {
		field = "withinRegion"
	}
	change := fmt.Sprintf(`To make the failover automatic: kubectl -n %s patch tapp %s --type merge -p '{"spec":{"failover":{%q:"Automatic"}}}'`,
		o.app.Namespace, o.app.Name, field)
	asks := fmt.Sprintf("if cluster %s were lost, the failover would wait for an approval, because ", from)
	switch {
	case !t.Sync:
		return &snapshot.Refusal{Reason: snapshot.ReasonApproval,
			Message: fmt.Sprintf("%s%s. See tripodctl preflight %s", asks, t.NeedsApproval, snapshot.Key(o.app))}
	case automatic.IsManual(o.Snapshot, o.app, from, t.Cluster):
		return &snapshot.Refusal{Reason: snapshot.ReasonManual,
			Message: fmt.Sprintf("if cluster %s were lost, an operator would have to run tripodctl failover %s --to %s, because the failover policy is Manual. %s",
				from, snapshot.Key(o.app), t.Cluster, change)}
	case t.NeedsApproval == t.Held:
		return &snapshot.Refusal{Reason: snapshot.ReasonApproval,
			Message: fmt.Sprintf("%scluster %s is temporarily excluded from automatic failover. See tripodctl preflight %s",
				asks, t.Cluster, snapshot.Key(o.app))}
	}
	return &snapshot.Refusal{Reason: snapshot.ReasonApproval, Message: asks + t.NeedsApproval + ". " + change}
}

// plan checks whether the application's automatic plan would stop.
func (o forecast) plan() *snapshot.Refusal {
	plan := snapshot.AutomaticPlanFor(o.Snapshot, o.app)
	if plan == nil {
		return nil
	}
	stop := func(why string) *snapshot.Refusal {
		return &snapshot.Refusal{Reason: snapshot.ReasonPlanWouldStop,
			Message: fmt.Sprintf("if data center %s were lost, the failover would wait for an operator, because %s. To change the plan: kubectl edit recoveryplan %s",
				o.center, why, plan.Name)}
	}
	for i := range plan.Spec.Hooks {
		h := &plan.Spec.Hooks[i]
		if !GatesFailover(h) {
			continue
		}
		why := o.HookFaults[snapshot.HookRef{Plan: plan.Name, Generation: plan.Generation, Hook: h.Name}]
		if site := h.Site(); site.In == v1alpha1.HookActive || site.In == v1alpha1.HookNamed && o.CenterOf(site.Cluster) == o.center {
			why = fmt.Sprintf("the hook's %s runs in that same data center", site.Object)
		}
		if h.Ask != nil {
			why = "the hook requires an approval"
		}
		if why != "" && (h.OfWholePlan() || planning.HookApplies(h, o.app)) {
			return stop(fmt.Sprintf("hook %s of plan %s would stop the run (%s)", h.Name, plan.Name, why))
		}
	}
	if planning.ReportingCenters(o.Snapshot, o.center) < o.Config.VantageCenters {
		return nil // the hub is at fault, not the plan
	}
	if why := planning.ViolatedRule(o.Snapshot, plan, o.center, o.classThen); why != "" {
		return stop(why)
	}
	return nil
}

func (o forecast) classThen(c detection.Cluster) detection.Class {
	if c.Center == o.center {
		return detection.Lost
	}
	return o.detection.Classes[c.Name]
}

// confirmation checks whether the outage would be confirmed, and would be the only one.
func (o forecast) confirmation() *snapshot.Refusal {
	if n := planning.ReportingCenters(o.Snapshot, o.center); n < o.Config.VantageCenters && o.Fleet.Watching > o.Config.VantageAge {
		return &snapshot.Refusal{Reason: snapshot.ReasonTooFewVantages, Message: fmt.Sprintf(
			"if data center %s were lost, no automatic failover would start. The hub could confirm the outage from only %d of the required %d other data centers. "+
				"Restore or add hub members (see tripodctl hub status)",
			o.center, n, o.Config.VantageCenters)}
	}
	breaker := func(why string) *snapshot.Refusal {
		return &snapshot.Refusal{Reason: snapshot.ReasonBreaker,
			Message: fmt.Sprintf("%s. If data center %s were lost now, an operator would have to run tripodctl failover %s. See tripodctl clusters",
				why, o.center, snapshot.Key(o.app))}
	}
	if o.detection.Breaker != "" {
		return breaker("automatic failover is suspended, because clusters in several data centers were lost at about the same time")
	}
	for _, l := range o.detection.Losses {
		if l.Center != o.center && (o.Uptime-l.At < o.Config.BreakerWindow || o.detection.Classes[l.Cluster] == detection.Silent) {
			return breaker(fmt.Sprintf("cluster %s was lost recently, and losing a second data center within %v would suspend automatic failover",
				l.Cluster, o.Config.BreakerWindow))
		}
	}
	return nil
}

// dependencies checks whether the application would wait for a dependency that is not Ready.
func (o forecast) dependencies() *snapshot.Refusal {
	if len(o.app.Spec.DependsOn) == 0 {
		return nil
	}
	first := func(name types.NamespacedName) bool {
		here := func(d *v1alpha1.Dataset) bool { return o.CenterOf(d.Status.Primary) == o.center }
		return slices.ContainsFunc(o.DatasetsOf(o.FindApplication(name)), here) || automatic.WhyNotRecovered(o.Snapshot, o.detection, name) != ""
	}
	for _, dep := range o.Graph().Nearest(snapshot.Key(o.app), first) {
		if meta.IsStatusConditionFalse(o.FindApplication(dep).Status.Conditions, v1alpha1.ConditionReady) {
			return &snapshot.Refusal{Reason: snapshot.ReasonDependencyNotReady,
				Message: fmt.Sprintf("if data center %s were lost, this application's failover would wait for its dependency %s, which is not ready to fail over. "+
					"See tripodctl preflight %[2]s",
					o.center, dep)}
		}
	}
	return nil
}
