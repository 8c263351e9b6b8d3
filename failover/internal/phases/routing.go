package phases

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// routing is the phase in which the routes follow the primary.
type routing struct{ *runstate.Step }

// advance ends when every route is committed, and every target can commit.
func (x routing) advance() {
	if o := runstate.RollbackStarted(x.Case); o != nil {
		x.Apply(o)
		return
	}
	reportTooLate(x.Step)
	if finishRoleChanges(x.Step); !roleChangesFinished(x.Case) {
		return
	}
	writeRoutes(x.Step)
	if !x.openTargets() || !routesCommitted(x.Case) {
		return
	}
	recordRestored(x.Step, "the hub has pointed the traffic routes at the new primary")
	if h := hooks.Next(x.Case, v1alpha1.RunVerifying); h != nil {
		hooks.Run(x.Step, h, snapshot.StepHook+h.Name)
		return
	}
	startVerifying(x.Step, "the hub has pointed the traffic routes at the new primary")
}

// roleChangesFinished is true when the end of every role change is committed.
func roleChangesFinished(c *runstate.Case) bool {
	return !slices.ContainsFunc(c.Committed.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.Committed.Dataset(rd.Name)
		return d != nil && d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetPromoting
	})
}

// routesCommitted is true if every committed route points to the datasets' primaries.
func routesCommitted(c *runstate.Case) bool {
	return !slices.ContainsFunc(c.Committed.Services, func(g *v1alpha1.GlobalService) bool {
		return traffic.Outdated(c.Snapshot, c.Detection, c.Committed.Datasets, g)
	})
}

// writeRoutes writes the routes that do not point to the primaries yet.
func writeRoutes(x *runstate.Step) {
	x.Begin(snapshot.StepRoute, x.Status().Datasets[0].Target, "")
	for i, g := range x.Committed.Services {
		if next := traffic.Route(x.Snapshot, x.Detection, x.Next.Datasets, g); next != nil {
			x.Next.Services[i] = next
		}
		if next := x.Next.Services[i]; next.Status.Epoch != g.Status.Epoch {
			x.Note(snapshot.NoteDecision, g.Name, fmt.Sprintf("host %s now routes to %s", g.Spec.Host, strings.Join(next.Status.Answers, ", ")), 0)
		}
	}
}

// recordRestored records, once, that clients can write again. Hooks that follow do not add to the RTO.
func recordRestored(x *runstate.Step, how string) {
	st := x.Status()
	if st.Timeline.RoutedAt != nil {
		return
	}
	since := x.SinceDown(&st.Datasets[0])
	st.Timeline.RoutedAt = x.Timestamp()
	st.Measured.RouteSeconds = snapshot.FormatSeconds(since - snapshot.SumSeconds(st.Measured.DetectSeconds, st.Measured.FenceSeconds, st.Measured.PromoteSeconds))
	st.Measured.RTOSeconds = snapshot.FormatSeconds(since)
	st.Measured.RPO = fence.DescribeRPO(st)
	x.Milestone(snapshot.MarkRouted, snapshot.NoteResult, x.Committed.Run.Name, how+"; RPO "+st.Measured.RPO, since)
}

// startVerifying ends the routing and begins the verification.
func startVerifying(x *runstate.Step, how string) {
	st := x.Status()
	for i := range st.Datasets {
		st.Datasets[i].Routed = true
		x.Begin(snapshot.StepVerify, st.Datasets[i].Target, st.Datasets[i].Name)
	}
	x.Finish(snapshot.StepRoute, st.Datasets[0].Target, "", how)
	x.Enter(v1alpha1.RunVerifying)
}

// openTargets makes the targets of a switchover wait for their first standby instead of the stopped source. It returns
// true once the targets of any run can commit.
func (x routing) openTargets() bool {
	open, timeline := runstate.AllOpened(x.Case), x.Status().Timeline
	for _, rd := range x.Status().Datasets {
		d := x.Committed.Dataset(rd.Name)
		if d == nil || d.Status.Epoch > rd.Epoch || timeline.OpenedAt != nil || timeline.RoutedAt != nil {
			continue
		}
		awaits := x.awaitsStandby(d)
		if open = open && !awaits; !x.IsPlanned() {
			continue
		}
		if awaits {
			x.attachThirdReplica(d)
		}
		if !x.Succeeded(snapshot.StepOpen, rd.Name) {
			x.Open(d, rd.Target, snapshot.StepOpen, snapshot.Command{Verb: snapshot.VerbSetSyncSet})
		}
	}
	if open {
		x.RecordPauseEnd()
	}
	return open
}

// routeProofTimeout is how long a run waits for Services and gateways. A wait hook can wait longer.
const routeProofTimeout = 30 * time.Second

// routesUnproven delays a routed run until every healthy cluster has proven the new routes. It waits neither for a
// cluster that is unhealthy nor for one that cannot apply its route. After the timeout the blocker is only reported.
func routesUnproven(c *runstate.Case) (blocker *runstate.Blocker, over bool) {
	routedAt := c.Committed.Run.Status.Timeline.RoutedAt
	for _, g := range c.Committed.Services {
		for _, cluster := range g.UnprovenClusters() {
			if routedAt == nil || c.Detection.Classes[cluster] != detection.Healthy {
				continue
			}
			blocker = &runstate.Blocker{Action: runstate.Wait, Reason: snapshot.ReasonRouteUnproven,
				Message: fmt.Sprintf("cluster %s does not serve the new route of %s yet, so its clients may not reach the new primary. See `tripodctl traffic %s`",
					cluster, g.Spec.Host, snapshot.Key(g))}
			if g.RouteIn(cluster).State != v1alpha1.RouteFailed {
				return blocker, c.Now.Sub(routedAt.Time) >= routeProofTimeout
			}
		}
	}
	return blocker, true
}
