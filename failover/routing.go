package failover

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// routing is the phase in which names follow the role.
type routing struct{ *step }

// advance ends when every route is committed, and a switchover's target open.
func (x routing) advance() {
	if o := x.closed.overruled(); o != nil {
		x.heed(o)
		return
	}
	x.tooLate()
	if x.settleAll(); !x.settled() {
		return
	}
	x.route()
	x.openTargets()
	if !x.leads() || !x.closed.opens() {
		return
	}
	x.restored("routes are committed")
	if h := x.dueHook(v1alpha1.RunVerifying); h != nil {
		x.hooking.do(h, hookStep+h.Name)
		return
	}
	x.verify("routes are committed")
}

// settled is true when the end of every role change is committed.
func (c *Case) settled() bool {
	return !slices.ContainsFunc(c.was.Run.Status.Datasets, func(rd v1alpha1.RunDataset) bool {
		d := c.was.dataset(rd.Name)
		return d != nil && d.Status.Epoch == rd.Epoch && d.Status.Phase == v1alpha1.DatasetPromoting
	})
}

// leads is true when every name leads where the datasets are, as that is committed.
func (c *Case) leads() bool {
	return !slices.ContainsFunc(c.was.Services, func(g *v1alpha1.GlobalService) bool { return Route(c.Snapshot, c.det, c.was.Datasets, g) != nil })
}

// route writes the names' answers; a name already routed is left as it is.
func (x *step) route() {
	x.begin(stepRoute, x.status().Datasets[0].Target, "")
	for i, g := range x.was.Services {
		if next := Route(x.Snapshot, x.det, x.now.Datasets, g); next != nil {
			x.now.Services[i] = next
			x.note(NoteDecision, g.Name, fmt.Sprintf("%s now leads to %s", g.Spec.Host, strings.Join(next.Status.Answers, ", ")), 0)
		}
	}
}

// restored records, once, that clients can write again. Hooks that follow do not add to the RTO.
func (x *step) restored(how string) {
	st := x.status()
	if st.Timeline.RoutedAt != nil {
		return
	}
	since := x.sinceDown(&st.Datasets[0])
	st.Timeline.RoutedAt = x.mark()
	st.Measured.RouteSeconds = seconds(since - total(st.Measured.DetectSeconds, st.Measured.FenceSeconds, st.Measured.PromoteSeconds))
	st.Measured.RTOSeconds = seconds(since)
	st.Measured.RPO = rpo(st)
	x.milestone(MarkRouted, NoteResult, x.was.Run.Name, how+"; RPO "+st.Measured.RPO, since)
}

// verify ends the routing and begins the verification.
func (x *step) verify(how string) {
	st := x.status()
	for i := range st.Datasets {
		st.Datasets[i].Routed = true
		x.begin(stepVerify, st.Datasets[i].Target, st.Datasets[i].Name)
	}
	x.finish(stepRoute, st.Datasets[0].Target, "", how)
	x.enter(v1alpha1.RunVerifying)
}

// openTargets has the targets of a switchover wait for the source no longer.
func (x routing) openTargets() {
	if !x.planned() {
		return
	}
	for _, rd := range x.status().Datasets {
		d := x.was.dataset(rd.Name)
		if d != nil && d.Status.Epoch <= rd.Epoch && !x.succeeded(stepOpen, rd.Name) {
			x.open(d, rd.Target, stepOpen, Command{Verb: VerbSetSyncSet})
		}
	}
	if x.closed.opens() {
		x.pauseEnds()
	}
}
