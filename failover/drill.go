package failover

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A drill promotes and probes a copy of a standby's data apart from production:
//
//	Preflight → Drilling (DRILL_START) → Cleaning (DRILL_STOP) → Completed | Aborted
//
// It changes no dataset, no route and no role, so it is no move: one application
// may have a drill and a move at once, and then the drill gives way. Whatever was
// started is stopped, whatever became of it.

const (
	stepDrill = "drill"
	stepClean = "clean"
)

// Reasons of a drill's end.
const (
	ReasonGivesWay    = "GivesWay"
	ReasonDrillFailed = "DrillFailed"
)

// The hooks that belong to drills run in the order of a move, around the promotion of the copy.
var (
	beforeDrill = append([]v1alpha1.HookPoint{"BeforeRun", "BeforeClose"}, points(v1alpha1.RunClosing, v1alpha1.RunPromoting)...)
	afterDrill  = points(v1alpha1.RunPromoting, v1alpha1.RunCompleted)
)

// rehearsal has the phases of a drill.
type rehearsal struct{ *step }

func (x rehearsal) advance() {
	switch x.was.Run.Status.Phase {
	case v1alpha1.RunPending, v1alpha1.RunPreflight:
		x.drillPreflight()
	case v1alpha1.RunDrilling:
		x.drilling()
	case v1alpha1.RunCleaning:
		x.cleaning()
	}
}

// drillPreflight chooses whose copy is drilled. Nothing has been started yet.
func (x rehearsal) drillPreflight() {
	if o := x.obstacles.withdrawn(); o != nil {
		x.heed(o)
		return
	}
	if why := x.claim.givesWay(); why != "" {
		x.abort(ReasonGivesWay, why+": nothing was started")
		return
	}
	target, why := x.course.rehearsed()
	if why != "" {
		x.abort(ReasonNoTarget, why)
		return
	}
	if o := x.obstacles.parentPaused(); o != nil {
		x.heed(o)
		return
	}
	x.enter(v1alpha1.RunDrilling)
	for _, d := range x.was.Datasets {
		x.status().Datasets = append(x.status().Datasets, v1alpha1.RunDataset{Name: d.Name, PreviousPrimary: d.Status.Primary,
			Target: target, PreviousEpoch: d.Status.Epoch, Epoch: d.Status.Epoch})
		x.begin(stepDrill, target, d.Name)
	}
	x.note(NoteDecision, target, "a copy of its data is promoted and probed apart from production", 0)
	x.hooking.skipInDrill()
}

// rehearsed is the standby that is drilled: the ordered one, or the first whose
// copies run.
func (c course) rehearsed() (string, string) {
	if len(c.was.Datasets) == 0 {
		return "", "the application has no dataset: there is no data to drill with"
	}
	ordered, why := c.was.Run.Spec.To.Cluster, ""
	for _, m := range c.was.Datasets[0].Spec.Members {
		if ordered != "" && m.Cluster != ordered {
			continue
		}
		reason := c.undrillable(m.Cluster)
		if reason == "" {
			return m.Cluster, ""
		}
		why += fmt.Sprintf("%s: %s; ", m.Cluster, reason)
	}
	if why == "" {
		why = ordered + ": holds no copy; "
	}
	return "", "no standby can be drilled: " + why + "start the drill again when one streams"
}

// undrillable says why the copies of a cluster cannot be drilled, or is empty.
func (c course) undrillable(cluster string) string {
	if class := c.det.Classes[cluster]; class != Healthy {
		return "is " + orUnknown(class)
	}
	for _, d := range c.was.Datasets {
		o, ok := c.copies().fresh(d, cluster)
		switch {
		case member(d, cluster) == nil:
			return "holds no copy of dataset " + d.Name
		case d.Status.Primary == cluster:
			return "is the primary of dataset " + d.Name + ", which a drill leaves alone"
		case !ok || o.State != v1alpha1.StateStreaming:
			return "its copy of dataset " + d.Name + " does not stream"
		}
	}
	return ""
}

// drilling waits for the answer of every copy. One try each: a copy that cannot be
// drilled is the result. Who is lost is not waited for, and whose agent died is
// Unreachable as soon as its session, or its part as the active replica, has ended.
func (x rehearsal) drilling() {
	if by := x.abortedBy(); by != "" {
		x.clean(ReasonAborted, "aborted by "+by)
		return
	}
	if why := x.claim.givesWay(); why != "" {
		x.clean(ReasonGivesWay, why)
		return
	}
	if h := x.dueAt(beforeDrill); h != nil {
		x.hooking.do(h, hookStep+h.Name)
		return
	}
	all := true
	for i := range x.status().Datasets {
		rd := &x.status().Datasets[i]
		d := x.was.dataset(rd.Name)
		if d == nil {
			x.clean(ReasonOvertaken, "dataset "+rd.Name+" is gone")
			return
		}
		if x.succeeded(stepDrill, rd.Name) {
			continue
		}
		all = false
		if class := x.det.Classes[rd.Target]; class == Lost || class == "" {
			x.clean(ReasonDrillFailed, fmt.Sprintf("%s, where the copy of dataset %s is drilled, is %s", rd.Target, rd.Name, orUnknown(class)))
			return
		}
		x.ask(stepDrill, Command{Cluster: rd.Target, Dataset: key(d), Verb: VerbDrillStart, Epoch: rd.Epoch, Primary: d.Status.Primary, Bound: x.Config.Drill})
		result, done := x.answer(stepDrill, rd.Name)
		switch {
		case !done:
		case result.Outcome == Done:
			text := fmt.Sprintf("%s; in %v", result.Message, result.Elapsed.Round(time.Millisecond))
			rd.PromotionMillis = cmp.Or(result.Promotion, result.Elapsed).Milliseconds()
			x.finish(stepDrill, rd.Target, rd.Name, text)
			x.note(NoteResult, rd.Target, text, 0)
		default:
			x.clean(ReasonDrillFailed, fmt.Sprintf("the copy of dataset %s at %s could not be drilled: %s %s", rd.Name, rd.Target, result.Outcome, result.Message))
			return
		}
	}
	if h := x.dueAt(afterDrill); all && h != nil {
		x.hooking.do(h, hookStep+h.Name)
	} else if all {
		x.clean("", "")
	}
}

// clean begins the end; a reason says why the drill counts for nothing.
func (x rehearsal) clean(reason, message string) {
	x.enter(v1alpha1.RunCleaning)
	x.wait(reason, message)
	if reason != "" {
		x.note(NoteDecision, x.was.Run.Name, "ends: "+reason+": "+message, 0)
	}
	x.commands = nil
	for _, rd := range x.status().Datasets {
		x.begin(stepClean, rd.Target, rd.Name)
	}
}

// cleaning ends the run when nothing is left. A cluster that cannot be asked is
// asked again when it is back.
func (x rehearsal) cleaning() {
	all := true
	for i := range x.status().Datasets {
		rd := &x.status().Datasets[i]
		if x.succeeded(stepClean, rd.Name) {
			continue
		}
		d := x.was.dataset(rd.Name)
		if d == nil {
			continue // nobody can be asked for a dataset that is gone: the agent removes what is left of it
		}
		all = false
		x.ask(stepClean, Command{Cluster: rd.Target, Dataset: key(d), Verb: VerbDrillStop, Epoch: rd.Epoch, Primary: d.Status.Primary})
		result, done := x.answer(stepClean, rd.Name)
		if done && (result.Outcome == Done || result.Outcome == Refused) {
			x.finish(stepClean, rd.Target, rd.Name, string(result.Outcome)+": "+result.Message)
			x.note(NoteResult, rd.Target, "cleaned: "+result.Message, 0)
		}
	}
	if !all {
		return
	}
	if reason, message := x.status().Reason, x.status().Message; reason != "" {
		x.abort(reason, message+"; nothing of the drill is left")
		return
	}
	x.estimateRTO()
	x.complete()
	x.hooking.tellFailedHooks()
}

// lastDrill sums up the newest drill of an application.
func (s ranking) lastDrill(app *v1alpha1.Application) *v1alpha1.LastDrill {
	var last *v1alpha1.RecoveryRun
	for _, r := range s.indexed().runsOf[key(app)] {
		if r.Spec.Action == v1alpha1.ActionDrill && r.Spec.Backup == "" {
			last = later(last, r)
		}
	}
	if last == nil {
		return app.Status.LastDrill
	}
	st := last.Status
	out := &v1alpha1.LastDrill{Name: last.Name, Phase: string(st.Phase), Reason: st.Reason, Result: st.Message, FinishedAt: st.Timeline.FinishedAt}
	if st.Measured != nil {
		out.EstimatedRTOSeconds = st.Measured.EstimatedRTOSeconds
	}
	var results []string
	for _, rd := range st.Datasets {
		out.Cluster = rd.Target
		if j := journalled(&st, stepDrill, rd.Name); j != nil && j.State == v1alpha1.StepSucceeded {
			results = append(results, rd.Name+": "+j.Message)
		}
	}
	if st.Message == "" {
		out.Result = strings.Join(results, "; ")
	}
	return out
}
