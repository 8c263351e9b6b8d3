package switchboard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/traffic"
	"tripod.dev/tripod/failover/traffic/probe"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	writesAtOnce = 8
	writeTimeout = 5 * time.Second
)

// reporter owns status.silent, status.cutOff, status.clusters and the conditions Switched and Answering for one term.
// It writes only when one of them changes, so that a DNS route that is applied promptly costs no write.
type reporter struct {
	board  *Board
	queue  queue
	lanes  []*lane
	prober *probe.Prober
	// unproven maps a service to its value of the type unproven.
	unproven sync.Map
}

func (b *Board) newReporter() *reporter {
	return &reporter{board: b, queue: newQueue("status"), prober: probe.New(b.config.Probes)}
}

func (r *reporter) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	services := r.board.services
	running.Go(func() { work(ctx, r.queue, writesAtOnce, r.report) })
	running.Go(func() {
		r.prober.Run(ctx, services.all, func(g *v1alpha1.GlobalService) { r.queue.Add(keyOf(g)) })
	})
	return services.follow(ctx, func(g *v1alpha1.GlobalService) {
		r.queue.Add(keyOf(g))
		for _, namesake := range services.namesakes(g) {
			r.queue.Add(keyOf(namesake))
		}
	}, func() {})
}

// report brings one service's status up to date, and is false if it is to be tried again.
func (r *reporter) report(ctx context.Context, service string) bool {
	g := r.board.services.get(service)
	if g == nil {
		r.unproven.Delete(service)
		return true
	}
	next := g.DeepCopy()
	set := func(c metav1.Condition) bool {
		c.ObservedGeneration = g.Generation
		return meta.SetStatusCondition(&next.Status.Conditions, c)
	}
	// The reports on a route that is on its way are written together, unless other clusters depend on them.
	next.Status.Clusters = r.clusterReports(g)
	changed := !sameBackends(g.Status.Clusters, next.Status.Clusters)
	if switched, known := r.switched(next); known {
		switched.Type = v1alpha1.ConditionSwitched
		changed = set(switched) || !equality.Semantic.DeepEqual(g.Status.Clusters, next.Status.Clusters)
	}
	finding := r.prober.Finding(g)
	next.Status.Silent, next.Status.CutOff = finding.Silent, finding.CutOff
	if answering, present := finding.Condition(); present {
		changed = set(answering) || changed
	} else if !finding.Pending {
		changed = meta.RemoveStatusCondition(&next.Status.Conditions, v1alpha1.ConditionAnswering) || changed
	}
	if !changed && slices.Equal(g.Status.Silent, next.Status.Silent) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	err := r.board.config.WriteStatus(ctx, next)
	if err == nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return true // the watch brings the other writer's change
	}
	if !errors.Is(err, context.Canceled) {
		r.board.config.Log.Warn("could not write a global service's status", "service", service, "error", err)
	}
	return false
}

// switched is the condition Switched; unknown while a driver has only just been given the route.
func (r *reporter) switched(g *v1alpha1.GlobalService) (c metav1.Condition, known bool) {
	drivers := r.board.config.Drivers
	if faults := drivers.Unknown(g); len(faults) > 0 {
		return notSwitched("UnknownDriver", faults...), true
	}
	if faults := drivers.Unservable(g); len(faults) > 0 {
		return notSwitched("Unservable", faults...), true
	}
	if owner := r.owner(g); owner != "" {
		return notSwitched("HostTaken",
			fmt.Sprintf("this GlobalService receives no traffic, because the older GlobalService %s already uses the host %s. "+
				"Delete one of the two, or change its spec.host", owner, g.Spec.Host)), true
	}
	var off []string
	failed, slow, waiting := r.clusterProgress(g)
	route := traffic.RouteOf(g)
	for _, l := range r.lanes {
		p, _ := l.progressOf(route.Service)
		switch behind := time.Since(p.behindSince); {
		case !drivers.Carries(l.Name, g):
		case errors.Is(p.err, traffic.ErrOff):
			off = append(off, fmt.Sprintf("traffic driver %s does not publish this route, because %v", l.Name, p.err))
		case p.err != nil:
			failed = append(failed, fmt.Sprintf("traffic driver %s could not apply the current route, and the hub will retry: %.300s", l.Name, p.err))
		case p.has(route):
		case !p.behindSince.IsZero() && behind >= slowAfter:
			slow = append(slow, fmt.Sprintf(
				"traffic may still follow the previous route, because traffic driver %s has not applied the route within %v. The hub is still waiting", l.Name, slowAfter))
		default:
			waiting = true
			r.queue.AddAfter(route.Service, slowAfter/4)
		}
	}
	switch {
	case len(failed) > 0:
		return notSwitched("DriverFailed", append(failed, slow...)...), true
	case len(slow) > 0:
		return notSwitched("DriverSlow", slow...), true
	case len(off) > 0:
		return metav1.Condition{Status: metav1.ConditionUnknown, Reason: "DriverOff", Message: strings.Join(off, "; ")}, !waiting
	}
	return metav1.Condition{Status: metav1.ConditionTrue, Reason: "Switched", Message: "every traffic driver of this GlobalService has applied the " +
		"current route"}, !waiting
}

func notSwitched(reason string, faults ...string) metav1.Condition {
	const most = 8
	return metav1.Condition{Status: metav1.ConditionFalse, Reason: reason, Message: strings.Join(faults[:min(len(faults), most)], "; ")}
}

// owner is the oldest other service that has the host of g in one of its drivers, or empty.
func (r *reporter) owner(g *v1alpha1.GlobalService) string {
	drivers := r.board.config.Drivers
	oldest := traffic.Widest(g)
	for _, other := range r.board.services.namesakes(g) {
		shared := slices.ContainsFunc(drivers, func(e traffic.Entry) bool { return drivers.Carries(e.Name, g) && drivers.Carries(e.Name, other) })
		if route := traffic.Widest(other); shared && route.Older(oldest) {
			oldest = route
		}
	}
	if oldest.Service == keyOf(g) {
		return ""
	}
	return oldest.Service
}
