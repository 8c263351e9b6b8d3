package order

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement/internal/release"
)

// checkHealth describes an updated cluster that is not ready, and one that has missed its deadline. It covers the
// clusters of earlier steps too, because a fault may appear late.
func (e *evaluation) checkHealth() (unready, overdue *cause) {
	for i, a := range e.apps {
		policy := *a.Placement.Spec.Release
		if e.before.Phase == v1alpha1.ReleasePaused { // A pause can last for days, so occasional scaling must not add up to a rollback.
			e.timers.deadlines[i].RestartIfRecovered(policy, e.now)
		}
		c, rest := e.timers.deadlines[i].Observe(a.healthAfter(inEffect), policy, e.now)
		if c == nil {
			continue
		}
		unready = cmp.Or(unready, working("application %s is not ready in cluster %s yet. %s", a.spec.Name, c.Name, c.Unhealthy))
		if rest > 0 {
			e.requeueAfter(rest)
		} else if overdue == nil {
			overdue = because(v1alpha1.ReasonReleaseUnhealthy, "application %s was still unhealthy in cluster %s after %d seconds. %s",
				a.spec.Name, c.Name, release.DeadlineSeconds(policy), c.Unhealthy)
		}
	}
	return unready, overdue
}

// availableIn returns the health of an update's available clusters.
func (a *application) availableIn(step *v1alpha1.ReleaseStep) (clusters []release.Cluster) {
	for _, name := range step.Clusters {
		if c := a.cluster(name); c.Unavailable == "" {
			clusters = append(clusters, a.health(*c))
		}
	}
	return clusters
}

// markReady sets readyAt of the running update, which starts its checks.
func (e *evaluation) markReady() {
	step := currentStep(e.order)
	if !inEffect(step) || step.ReadyAt != nil {
		return
	}
	clusters := e.apps.named(step.Application).availableIn(step)
	if len(clusters) > 0 && !slices.ContainsFunc(clusters, func(c release.Cluster) bool { return c.Unhealthy != "" }) {
		step.ReadyAt = e.timestamp()
	}
}

func (e *evaluation) evaluateUpdate(step *v1alpha1.ReleaseStep, checks analysis, unready *cause) *cause {
	a, interruption := e.apps.named(step.Application), unready
	for _, name := range step.Clusters {
		interruption = cmp.Or(outageOf(e.order, *a.cluster(name)), interruption)
	}
	if interruption != nil {
		e.timers.soakingSince = time.Time{}
		return interruption
	}
	if len(a.availableIn(step)) == 0 {
		e.timers.soakingSince = time.Time{}
		e.setStep(step, v1alpha1.ReleaseSkipped, "none of the step's clusters was available, so the update was not verified")
		return nil
	}
	e.timers.soakingSince = cmp.Or(e.timers.soakingSince, e.now)
	soak := ptr.Deref(stageOf(e.order, step).SoakSeconds, a.Placement.Spec.Release.MinHealthySeconds)
	if rest := time.Duration(soak)*time.Second - e.now.Sub(e.timers.soakingSince); rest > 0 {
		e.requeueAfter(rest)
		return working("application %s is ready in step %s, and must stay healthy for %d seconds", a.spec.Name, step.Name, soak)
	}
	if waiting := checks.complete(step); waiting != nil {
		return waiting
	}
	var verified []string
	for _, c := range a.availableIn(step) {
		verified = append(verified, c.Name)
	}
	e.setStep(step, v1alpha1.ReleaseSucceeded, "the application is healthy in these clusters: "+strings.Join(verified, ", "))
	return nil
}
