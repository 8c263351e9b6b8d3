package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Steps of a maintenance, as its journal names them.
const (
	stepSwitchOver      = "switch-over"
	stepReplaceStandbys = "replace-standbys"
	stepMoveLeader      = "move-leader"
	stepScaleUp         = "scale-up"
	stepDrainNames      = "drain-names"
	stepExpireNames     = "wait-for-ttl"
	stepStopWorkloads   = "stop-workloads"

	stepReconnect      = "reconnect"
	stepStartWorkloads = "start-workloads"
	stepCatchUpCopies  = "catch-up-replicas"
	stepSwitchBack     = "switch-back"
	stepRejoinStandbys = "rejoin-standbys"
)

// reasonBlocked is the reason of a drained maintenance whose center or cluster is needed again.
const reasonBlocked = "Blocked"

// maxFindings bounds the blockers and the warnings in a journal.
const maxFindings = 20

type findings = []v1alpha1.MaintenanceFinding

// maintenanceStep has succeeded when check, which may also start work, finds no blocker.
type maintenanceStep struct {
	name  string
	after []string
	check func() findings
	// continuous steps are checked again after they have succeeded.
	continuous bool
	// result is the step's message in the journal and the evidence.
	result string
}

// maintenance is one turn of a maintenance run.
type maintenance struct {
	*step
	place v1alpha1.Place
	// clusters are those in place.
	clusters []string
	// newLeader is the hub member that is to take the leadership, or empty.
	newLeader string
}

// advanceMaintenance moves each maintenance run on by one step.
func (t *turn) advanceMaintenance() {
	for _, run := range t.indexed().maintenances {
		x := &maintenance{step: newStep(t.caseOf(State{}, run)), place: run.Spec.From}
		for _, c := range t.Fleet.Clusters {
			if within(c, x.place) {
				x.clusters = append(x.clusters, c.Name)
			}
		}
		x.advance()
		t.collect(x.step)
		t.out.Create = append(t.out.Create, x.create...)
		t.out.TransferLeadership = cmp.Or(t.out.TransferLeadership, x.newLeader)
	}
}

func (x *maintenance) advance() {
	ends := x.steering.orders(v1alpha1.StepEnd)
	switch by := x.abortedBy(); {
	case x.status().Maintenance == nil:
		x.takeUp()
	case by != "":
		x.stop(by)
	case x.in(v1alpha1.RunRestoring):
		x.restore()
	case len(ends) > 0:
		x.follow(ends[0])
		x.status().Maintenance.EndedBy = ends[0].Spec.Approver
		x.enter(v1alpha1.RunRestoring)
		x.abandonSteps()
		x.report(nil, false, fmt.Sprintf("%s has ended the maintenance of %s", ends[0].Spec.Approver, placeName(x.place)))
	default:
		x.drain()
	}
}

// takeUp begins the maintenance, and records what its end will have to bring back.
func (x *maintenance) takeUp() {
	if o := foremost(x.obstacles.withdrawn(), x.rival(), x.misordered()); o != nil {
		x.heed(o)
		return
	}
	if len(x.clusters) == 0 {
		x.abort(ReasonNothingToDo, fmt.Sprintf("no accepted cluster is in %s: nothing was changed", placeName(x.place)))
		return
	}
	m := &v1alpha1.MaintenanceStatus{}
	for _, app := range x.Applications {
		if inside := x.planning().leaves(x.datasetsOf(app), x.place, v1alpha1.Place{}); len(inside) > 0 {
			m.Applications = append(m.Applications, v1alpha1.MaintenanceOrigin{Namespace: app.Namespace, Name: app.Name, Cluster: inside[0].Status.Primary})
		}
	}
	for _, g := range x.Services {
		if g.Spec.Mode != v1alpha1.AllHealthy && len(g.Status.Active) == 1 && x.inside(g.Status.Active[0]) {
			m.Services = append(m.Services, v1alpha1.MaintenanceOrigin{Namespace: g.Namespace, Name: g.Name, Cluster: g.Status.Active[0]})
		}
	}
	x.status().Maintenance, x.status().Timeline.DetectedAt = m, x.mark()
	x.keepPolicy()
	x.enter(v1alpha1.RunDraining)
	x.note(NoteDecision, x.place.Name(), fmt.Sprintf("maintenance of %s; clusters: %s; applications with a primary there: %d",
		placeName(x.place), strings.Join(x.clusters, ", "), len(m.Applications)), 0)
	x.report(nil, false, placeName(x.place)+" is being drained: do not switch it off yet")
}

// rival ends a maintenance that was requested while another one had begun, or later than another one.
func (x *maintenance) rival() *obstacle {
	for _, other := range x.indexed().maintenances {
		if other != x.was.Run && (other.Status.Maintenance != nil || earlier(other, x.was.Run) < 0) {
			return refusedFor(x.was.Run, other)
		}
	}
	return nil
}

func (x *maintenance) drain() {
	m, name := x.status().Maintenance, placeName(x.place)
	if m.DrainedAt != nil && x.Fleet.Watching <= x.Config.VantageAge {
		return // a new leader does not know yet which hub members are connected
	}
	blockers, done := x.runSteps(x.drainSteps())
	if m.DrainedAt == nil {
		m.Warnings = firstFindings(x.warnings())
	}
	switch {
	case done && m.DrainedAt == nil:
		m.DrainedAt = x.mark()
		x.enter(v1alpha1.RunDrained)
		for _, w := range m.Warnings {
			x.note(NoteObservation, w.Object, w.Message, 0)
		}
		fallthrough
	case done:
		x.report(nil, true, name+" may be switched off. When it is back: "+x.was.Run.EndCommand())
	case m.DrainedAt != nil:
		x.report(blockers, false, name+" was drained, but is not safe to switch off now")
		x.status().Reason = reasonBlocked
	default:
		x.report(blockers, false, name+" is being drained: do not switch it off yet")
	}
}

func (x *maintenance) restore() {
	blockers, done := x.runSteps(x.restoreSteps())
	if !done {
		x.report(blockers, false, placeName(x.place)+" is being restored")
		return
	}
	x.complete()
	x.report(nil, false, placeName(x.place)+" is back in service")
	if r := x.run(stepRunName(x.was.Run, stepSwitchBack)); r != nil && r.Status.Phase == v1alpha1.RunAborted && r.Status.Reason != ReasonNothingToDo {
		x.status().Message += fmt.Sprintf(", but not every primary was switched back: see tripodctl run %s", r.Name)
	}
}

// stop aborts the maintenance once the runs that it has started, which follow the abort, have ended.
func (x *maintenance) stop(by string) {
	if blockers := slices.Concat(x.unfinishedRun(stepSwitchOver), x.unfinishedRun(stepSwitchBack)); len(blockers) > 0 {
		x.report(blockers, false, "aborted by "+by)
		x.status().Reason = ReasonAborting
		return
	}
	message := fmt.Sprintf("aborted by %s: %s is no longer under maintenance, and the primaries stay where they are", by, placeName(x.place))
	x.abandonSteps()
	x.report(nil, false, message)
	x.abort(ReasonAborted, message)
}

// runSteps checks each step whose predecessors are committed. done is true when all steps are
// committed and nothing blocks.
func (x *maintenance) runSteps(steps []maintenanceStep) (blockers findings, done bool) {
	done = true
	for _, s := range steps {
		succeeded := x.succeeded(s.name, "")
		done = done && succeeded
		if succeeded && !s.continuous || slices.ContainsFunc(s.after, func(name string) bool { return !x.succeeded(name, "") }) {
			continue
		}
		x.begin(s.name, "", "")
		found := s.check()
		if len(found) == 0 && !succeeded {
			x.finish(s.name, "", "", s.result)
			x.note(NoteResult, s.name, s.result, 0)
		}
		blockers = append(blockers, found...)
	}
	return blockers, done && len(blockers) == 0
}

func (x *maintenance) abandonSteps() {
	for i := range x.status().Steps {
		if s := &x.status().Steps[i]; s.State == v1alpha1.StepRunning {
			s.State, s.FinishedAt = v1alpha1.StepAbandoned, x.mark()
		}
	}
}

// report writes the blockers, the message and the condition SafeToPowerOff. Each change of the
// condition enters the evidence.
func (x *maintenance) report(blockers findings, safe bool, message string) {
	st := x.status()
	st.Maintenance.Blockers = firstFindings(blockers)
	if len(blockers) > 0 {
		message += fmt.Sprintf("; %s %s", blockers[0].Object, blockers[0].Message)
	}
	if len(blockers) > 1 {
		message += fmt.Sprintf(" (and %d more)", len(blockers)-1)
	}
	x.wait("", message)
	condition := metav1.Condition{Type: v1alpha1.ConditionSafeToPowerOff, Status: metav1.ConditionFalse, Reason: string(st.Phase), LastTransitionTime: metav1.NewTime(x.Now)}
	if safe {
		condition.Status = metav1.ConditionTrue
	}
	meta.SetStatusCondition(&st.Conditions, condition)
	if safe != x.was.Run.SafeToPowerOff() {
		x.note(NoteDecision, x.place.Name(), message, 0)
	}
}

func firstFindings(all findings) findings { return all[:min(len(all), maxFindings)] }

func findingOf(kind string, o metav1.Object, command, format string, args ...any) v1alpha1.MaintenanceFinding {
	name := strings.TrimPrefix(key(o).String(), "/")
	return v1alpha1.MaintenanceFinding{Object: kind + " " + name, Message: fmt.Sprintf(format, args...), Command: command}
}

func (x *maintenance) inside(cluster string) bool { return slices.Contains(x.clusters, cluster) }

// elapsed is the wall time since a step began.
func (x *maintenance) elapsed(step string) time.Duration {
	return x.Now.Sub(journalled(x.status(), step, "").StartedAt.Time)
}

// switchover starts the run of a step, which switches applications over, and blocks until that run has
// ended. The run's name is committed before the run is created.
func (x *maintenance) switchover(step string, from, to v1alpha1.Place, requester string) findings {
	parent := x.was.Run
	run := &v1alpha1.RecoveryRun{Spec: parent.Spec}
	run.Name = stepRunName(parent, step)
	journalled(x.status(), step, "").Run = run.Name
	if x.run(run.Name) != nil {
		return x.unfinishedRun(step)
	}
	if committed := journalled(&parent.Status, step, ""); committed != nil && committed.Run != "" {
		run.Spec.Action, run.Spec.From, run.Spec.To = v1alpha1.ActionSwitchover, from, to
		run.Spec.Parent, run.Spec.ParentUID = parent.Name, parent.UID
		if requester != run.Spec.Requester {
			run.Spec.Requester, run.Spec.Impersonator = requester, ""
		}
		x.create = append(x.create, run)
	}
	return findings{findingOf("RecoveryRun", run, "tripodctl run "+run.Name, "is switching primaries over")}
}

func (x *maintenance) unfinishedRun(step string) findings {
	run := x.run(stepRunName(x.was.Run, step))
	switch {
	case run == nil || Finished(run.Status.Phase):
		return nil
	case len(run.Questions()) > 0:
		return findings{findingOf("RecoveryRun", run, run.WayToAnswer(run.Questions()[0]).Command, "waits for an approval")}
	case run.WaitsForPerson():
		return findings{findingOf("RecoveryRun", run, "tripodctl run "+run.Name, "waits for a person")}
	}
	return findings{findingOf("RecoveryRun", run, "tripodctl run "+run.Name, "is switching primaries over")}
}
