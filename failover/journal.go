package failover

import (
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// journal is where the decisions of one step become changes: of the run, its datasets
// and names, with the commands and notes beside them. Its methods act and answer nothing.
type journal struct {
	of       *Case
	now      State
	commands []Command
	hooks    []HookCall
	besides  []Beside
	notes    []Note
	create   []*v1alpha1.RecoveryRun
}

// drop takes back what this step wanted.
func (j *journal) drop() { j.now, j.commands, j.notes = j.of.was.copy(), nil, nil }

func (j *journal) status() *v1alpha1.RecoveryRunStatus { return &j.now.Run.Status }

// in is true while nothing that was decided has taken the run out of a phase.
func (j *journal) in(phase v1alpha1.RunPhase) bool { return j.status().Phase == phase }

func (j *journal) mark() *metav1.MicroTime {
	t := metav1.NewMicroTime(j.of.Now)
	return &t
}

func (j *journal) note(kind NoteKind, subject, text string, since time.Duration) {
	j.notes = append(j.notes, Note{Run: j.now.Run.Name, Kind: kind, Subject: subject, Text: text, SinceHeard: since})
}

// milestone notes a fact that the measurement rests on.
func (j *journal) milestone(mark Mark, kind NoteKind, subject, text string, since time.Duration) {
	j.note(kind, subject, text, since)
	j.notes[len(j.notes)-1].Mark = mark
}

// enter changes the phase; the reason and message of the old one are gone.
func (j *journal) enter(phase v1alpha1.RunPhase) {
	st := j.status()
	st.Phase, st.Reason, st.Message, st.ResumePhase = phase, "", "", ""
	j.note(NoteDecision, j.now.Run.Name, "phase "+string(phase), 0)
}

func (j *journal) wait(reason, message string) {
	j.status().Reason, j.status().Message = reason, message
}

func (j *journal) pause(reason, message string) {
	st := j.status()
	if st.Phase != v1alpha1.RunPaused {
		st.ResumePhase, st.Timeline.PausedAt = st.Phase, j.mark()
		if st.Phase == v1alpha1.RunPending {
			st.ResumePhase = v1alpha1.RunPreflight
		}
		j.note(NoteDecision, j.now.Run.Name, "paused: "+reason+": "+message, 0)
	}
	st.Phase, st.Reason, st.Message = v1alpha1.RunPaused, reason, message
}

// resume goes on where the run was paused. What agents answered before no longer counts.
// A hook that was under way keeps its attempt, and so its key and its answer.
func (j *journal) resume(why string) {
	phase := j.status().ResumePhase
	if phase == "" {
		phase = v1alpha1.RunFencing
	}
	j.enter(phase)
	j.note(NoteDecision, j.now.Run.Name, "resumed: "+why, 0)
	for i := range j.status().Steps {
		s := &j.status().Steps[i]
		if s.State == v1alpha1.StepRunning && !s.IsHook() {
			s.Attempt++
		}
	}
}

func (j *journal) abort(reason, message string) {
	j.enter(v1alpha1.RunAborted)
	j.wait(reason, message)
	j.status().Timeline.FinishedAt = j.mark()
	j.note(NoteDecision, j.now.Run.Name, "aborted: "+reason+": "+message, 0)
}

func (j *journal) complete() {
	j.enter(v1alpha1.RunCompleted)
	j.status().Timeline.FinishedAt = j.mark()
}

// begin journals a step; the next turn, which finds it committed, carries it out.
func (j *journal) begin(name, cluster, dataset string) {
	st := j.status()
	if journalled(st, name, dataset) == nil {
		st.Steps = append(st.Steps, v1alpha1.RunStep{Name: name, Cluster: cluster, Dataset: dataset,
			Attempt: 1, State: v1alpha1.StepRunning, StartedAt: *j.mark()})
	}
}

// finish ends a step, which may never have been begun in this journal.
func (j *journal) finish(name, cluster, dataset, message string) {
	j.begin(name, cluster, dataset)
	s := journalled(j.status(), name, dataset)
	if s.State != v1alpha1.StepSucceeded {
		s.State, s.Message, s.FinishedAt = v1alpha1.StepSucceeded, message, j.mark()
	}
}

// fail has a step that was begun tried again after a pause.
func (j *journal) fail(name, dataset, message string) {
	s := journalled(j.status(), name, dataset)
	s.State, s.Message, s.FinishedAt = v1alpha1.StepFailed, message, j.mark()
}

// again begins the next attempt of a step that has failed, when its pause is over.
func (j *journal) again(failed *v1alpha1.RunStep, pause time.Duration) {
	if failed.FinishedAt == nil || j.of.Now.Sub(failed.FinishedAt.Time) >= pause {
		s := journalled(j.status(), failed.Name, failed.Dataset)
		s.State, s.Attempt, s.FinishedAt = v1alpha1.StepRunning, s.Attempt+1, nil
	}
}

// ask has an agent carry out a step, whose answer Case.answer finds: it journals the
// step, commands it when that is committed, and tries it again after a pause when it has
// failed.
func (j *journal) ask(name string, c Command) {
	was := &j.of.was
	committed := journalled(&was.Run.Status, name, c.Dataset.Name)
	if committed == nil {
		j.begin(name, c.Cluster, c.Dataset.Name)
		return
	}
	if committed.State == v1alpha1.StepFailed {
		j.again(committed, j.of.pace(committed))
		return
	}
	c.Run, c.Step, c.Attempt = was.Run.Name, name+"."+c.Dataset.Name, committed.Attempt
	c.ID = j.of.attemptID(name, committed)
	if c.Bound == 0 {
		c.Bound = j.of.Config.Directive
	}
	c.Revision = revision(was.dataset(c.Dataset.Name))
	result, done := j.of.Results[c.ID]
	if !done {
		j.commands = append(j.commands, c)
		return
	}
	// On the way back there is nothing else to go to: who refuses is asked again. A
	// directive of a leader that is none any more may have overtaken this one.
	back := name == stepFenceBack || name == stepPromoteBack
	if result.Outcome == Failed || result.Outcome == Unreachable || result.Outcome == Refused && back {
		message := string(result.Outcome) + ": " + result.Message
		j.fail(name, c.Dataset.Name, message)
		j.note(NoteResult, c.Cluster, c.ID+" "+message, 0)
	}
}

// adopt journals the datasets that the run moves, where that is not committed.
func (j *journal) adopt() {
	st := j.status()
	if len(st.Datasets) > 0 {
		return
	}
	st.Datasets = j.of.course.moves()
	if st.Measured == nil {
		st.Measured = &v1alpha1.Measured{}
	}
	st.Automatic = j.of.unasked()
	j.decided()
}

// decided marks that the run is decided upon, once: what it moves is in its journal.
func (j *journal) decided() {
	st := j.status()
	if st.Timeline.DetectedAt != nil || len(st.Datasets) == 0 {
		return
	}
	since := j.of.sinceHeard(st.Datasets[0].PreviousPrimary, 0)
	for _, rd := range st.Datasets {
		if j.of.det.Classes[rd.PreviousPrimary] == Healthy {
			since = 0 // nothing had to be detected; the source is heard again and again until it is fenced
		}
	}
	for _, d := range j.of.was.Datasets {
		if d.Status.Primary == st.Datasets[0].PreviousPrimary {
			since = max(since, j.of.unavailableFor(d))
		}
	}
	st.Timeline.DetectedAt = j.mark()
	heard := metav1.NewMicroTime(j.of.Now.Add(-since))
	st.Timeline.LastHeard = &heard
	st.Measured = &v1alpha1.Measured{DetectSeconds: seconds(since)}
	j.milestone(MarkDetected, NoteDecision, j.of.was.Run.Spec.From.Cluster, "the run is decided upon", since)
}

// follow journals that an order was followed.
func (j *journal) follow(a *v1alpha1.Approval) {
	j.status().Orders = append(j.status().Orders, v1alpha1.RunOrder{Approval: a.Name, UID: a.UID, Step: a.Spec.Step, By: a.Spec.Approver, At: *j.mark()})
	said := "ordered"
	if strings.HasPrefix(a.Spec.Step, hookStep) {
		said = "said " + string(a.Spec.Decision) + " to"
	}
	j.note(NoteApproval, a.Spec.Approver, fmt.Sprintf("%s %s: %s", said, a.Spec.Step, orNoComment(a.Spec.Comment)), 0)
}

// takeRole is the decision that moves a role: the next epoch with target as the coming
// primary. From that commit on no grant names the dataset to the old one.
func (j *journal) takeRole(d *v1alpha1.Dataset, target string) {
	j.note(NoteDecision, key(d).String(), fmt.Sprintf("epoch %d: primary moves from %s to %s", d.Status.Epoch+1, d.Status.Primary, target),
		j.of.sinceHeard(d.Status.Primary, 0))
	if j.of.traits(d).FromBackup {
		j.commitBackup(d, target)
	}
	j.recordFailure(d)
	j.recordOutage(d)
	advance(d, target)
	d.Status.Phase = v1alpha1.DatasetFencing
	d.Status.Run, d.Status.RunUID = j.of.was.Run.Name, j.of.was.Run.UID
	d.Status.FenceProof = v1alpha1.FenceNone
}

// advance is the only place where an epoch grows.
func advance(d *v1alpha1.Dataset, target string) {
	d.Status.PreviousPrimary, d.Status.Primary = d.Status.Primary, target
	d.Status.Epoch++
	d.Status.ReturnedRun, d.Status.ReturnedUID = "", ""
}

// ban closes a dataset for writing, so that a switchover's target can catch up.
func (j *journal) ban(d *v1alpha1.Dataset, target string) {
	j.note(NoteDecision, key(d).String(), fmt.Sprintf("%s is closed for writing at epoch %d, so that %s can take over", d.Status.Primary, d.Status.Epoch, target), 0)
	if d.Status.ReturnedRun == j.of.was.Run.Name { // an earlier run of this name
		d.Status.ReturnedRun, d.Status.ReturnedUID = "", ""
	}
	d.Status.Phase = v1alpha1.DatasetClosing
	d.Status.Run, d.Status.RunUID = j.of.was.Run.Name, j.of.was.Run.UID
	d.Status.CatchUp = &v1alpha1.CatchUp{Target: target}
}
