package runstate

import (
	"fmt"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Journal collects the changes of one step: to the run, its datasets and its services, with the commands
// and evidence notes. Decisions read the Case instead.
type Journal struct {
	input    *Case
	Next     State
	Commands []snapshot.Command
	Hooks    []snapshot.HookCall
	Besides  []snapshot.Beside
	Notes    []snapshot.Note
	Create   []*v1alpha1.RecoveryRun
}

// Discard discards this step's changes.
func (j *Journal) Discard() { j.Next, j.Commands, j.Notes = j.input.Committed.deepCopy(), nil, nil }

func (j *Journal) Status() *v1alpha1.RecoveryRunStatus { return &j.Next.Run.Status }

// InPhase is true while the step's changes leave the run in a phase.
func (j *Journal) InPhase(phase v1alpha1.RunPhase) bool { return j.Status().Phase == phase }

func (j *Journal) Timestamp() *metav1.MicroTime {
	t := metav1.NewMicroTime(j.input.Now)
	return &t
}

func (j *Journal) Note(kind snapshot.NoteKind, subject, text string, since time.Duration) {
	j.Notes = append(j.Notes, snapshot.Note{Run: j.Next.Run.Name, Kind: kind, Subject: subject, Text: text, SinceHeard: since})
}

// Milestone adds a note that the measurement of RTO and RPO uses.
func (j *Journal) Milestone(mark snapshot.Mark, kind snapshot.NoteKind, subject, text string, since time.Duration) {
	j.Note(kind, subject, text, since)
	j.Notes[len(j.Notes)-1].Mark = mark
}

// Enter changes the phase, and clears the reason and message.
func (j *Journal) Enter(phase v1alpha1.RunPhase) {
	st := j.Status()
	st.Phase, st.Reason, st.Message, st.ResumePhase = phase, "", "", ""
	j.Note(snapshot.NoteDecision, j.Next.Run.Name, "the run entered the phase "+string(phase), 0)
}

func (j *Journal) Wait(reason, message string) {
	j.Status().Reason, j.Status().Message = reason, message
}

func (j *Journal) Pause(reason, message string) {
	st := j.Status()
	if st.Phase != v1alpha1.RunPaused {
		st.ResumePhase, st.Timeline.PausedAt = st.Phase, j.Timestamp()
		if st.Phase == v1alpha1.RunPending {
			st.ResumePhase = v1alpha1.RunPreflight
		}
		j.Note(snapshot.NoteDecision, j.Next.Run.Name, describeDecision("the run was paused", reason, message), 0)
	}
	st.Phase, st.Reason, st.Message = v1alpha1.RunPaused, reason, message
}

// Resume continues where the run was paused. Earlier results from agents no longer count. A running hook
// keeps its attempt, and therefore its key and its result.
func (j *Journal) Resume(why string) {
	phase := j.Status().ResumePhase
	if phase == "" {
		phase = v1alpha1.RunFencing
	}
	j.Enter(phase)
	j.Note(snapshot.NoteDecision, j.Next.Run.Name, "the run was resumed ("+why+")", 0)
	for i := range j.Status().Steps {
		s := &j.Status().Steps[i]
		if s.State == v1alpha1.StepRunning && !s.IsHook() {
			s.Attempt++
		}
	}
}

func (j *Journal) Abort(reason, message string) {
	j.Enter(v1alpha1.RunAborted)
	j.Wait(reason, message)
	j.Status().Timeline.FinishedAt = j.Timestamp()
	j.Note(snapshot.NoteDecision, j.Next.Run.Name, describeDecision("the run ended without completing", reason, message), 0)
}

// describeDecision returns the note for a run that stops. The message of a user's pause or abort already states the outcome.
func describeDecision(outcome, reason, message string) string {
	if reason == snapshot.ReasonPausedByPerson || reason == snapshot.ReasonAborted {
		return message + " (reason " + reason + ")"
	}
	return outcome + " (reason " + reason + "): " + message
}

func (j *Journal) Complete() {
	j.Enter(v1alpha1.RunCompleted)
	j.Status().Timeline.FinishedAt = j.Timestamp()
}

// Begin records a step. The next turn, which finds it committed, carries it out.
func (j *Journal) Begin(name, cluster, dataset string) {
	st := j.Status()
	if snapshot.FindStep(st, name, dataset) == nil {
		st.Steps = append(st.Steps, v1alpha1.RunStep{Name: name, Cluster: cluster, Dataset: dataset,
			Attempt: 1, State: v1alpha1.StepRunning, StartedAt: *j.Timestamp()})
	}
}

// Finish ends a step, even one that this journal has not recorded yet.
func (j *Journal) Finish(name, cluster, dataset, message string) {
	j.Begin(name, cluster, dataset)
	s := snapshot.FindStep(j.Status(), name, dataset)
	if s.State != v1alpha1.StepSucceeded {
		s.State, s.Message, s.FinishedAt = v1alpha1.StepSucceeded, message, j.Timestamp()
	}
}

// Fail marks a started step to be retried after a delay.
func (j *Journal) Fail(name, dataset, message string) {
	s := snapshot.FindStep(j.Status(), name, dataset)
	s.State, s.Message, s.FinishedAt = v1alpha1.StepFailed, message, j.Timestamp()
}

// Retry starts the next attempt of a failed step once the delay has passed.
func (j *Journal) Retry(failed *v1alpha1.RunStep, pause time.Duration) {
	if failed.FinishedAt == nil || j.input.Now.Sub(failed.FinishedAt.Time) >= pause {
		s := snapshot.FindStep(j.Status(), failed.Name, failed.Dataset)
		s.State, s.Attempt, s.FinishedAt = v1alpha1.StepRunning, s.Attempt+1, nil
	}
}

// JournaledAttempts is how many attempts of a step are always recorded. After them, the command is repeated without a
// write for as long as its error stays the same.
const JournaledAttempts = 10

// Send has an agent carry out a step. It records the step, sends the command once the record is committed,
// and retries after a delay if the command fails.
func (j *Journal) Send(name string, c snapshot.Command) {
	was := &j.input.Committed
	committed := snapshot.FindStep(&was.Run.Status, name, c.Dataset.Name)
	if committed == nil {
		j.Begin(name, c.Cluster, c.Dataset.Name)
		return
	}
	if committed.State == v1alpha1.StepFailed {
		if j.input.Detection.Connected(c.Cluster) { // otherwise the attempt would fail, and only add to the journal
			j.Retry(committed, j.input.retryDelay(committed))
		}
		return
	}
	c.Run, c.Step, c.Attempt = was.Run.Name, name+"."+c.Dataset.Name, committed.Attempt
	c.ID = j.input.AttemptID(name, committed)
	if c.Bound == 0 {
		c.Bound = j.input.Config.Directive
	}
	c.Revision = snapshot.Revision(was.Dataset(c.Dataset.Name))
	result, done := j.input.Results[c.ID]
	if !done {
		j.Commands = append(j.Commands, c)
		return
	}
	// A rollback has no alternative, so a refused command is retried. A command from a deposed leader may
	// have overtaken this one. A refused storage fence is retried too, so that the other proofs remain possible.
	retried := name == snapshot.StepFenceBack || name == snapshot.StepPromoteBack || c.Verb == snapshot.VerbFencePeer
	if result.Outcome == snapshot.Failed || result.Outcome == snapshot.Unreachable || result.Outcome == snapshot.Refused && retried {
		message := string(result.Outcome) + ": " + result.Message
		if committed.Attempt > JournaledAttempts && message == committed.Message {
			c.Every = j.input.retryDelay(committed)
			j.Commands = append(j.Commands, c)
			return
		}
		j.Fail(name, c.Dataset.Name, message)
		j.Note(snapshot.NoteResult, c.Cluster, c.ID+" "+message, 0)
	}
}

// RecordMoves records the datasets that the run moves, if that is not committed yet.
func (j *Journal) RecordMoves() {
	st := j.Status()
	if len(st.Datasets) > 0 {
		return
	}
	st.Datasets = moves(j.input)
	if st.Measured == nil {
		st.Measured = &v1alpha1.Measured{}
	}
	st.Automatic = j.input.IsAutomatic()
	j.NoteDecision()
}

// NoteDecision notes once that the run is decided: its journal lists what it moves.
func (j *Journal) NoteDecision() {
	st := j.Status()
	if st.Timeline.DetectedAt != nil || len(st.Datasets) == 0 {
		return
	}
	since := j.input.SinceRenewal(st.Datasets[0].PreviousPrimary, 0)
	for _, rd := range st.Datasets {
		if j.input.Detection.Classes[rd.PreviousPrimary] == detection.Healthy {
			since = 0 // no outage had to be detected, and the source keeps renewing its lease until it is fenced
		}
	}
	for _, d := range j.input.Committed.Datasets {
		if d.Status.Primary == st.Datasets[0].PreviousPrimary {
			since = max(since, j.input.unavailableFor(d))
		}
	}
	if j.input.IsPlanned() {
		if lasted, cutOff := outages.CutOff(j.input.Snapshot, j.input.Committed.App, st.Datasets[0].PreviousPrimary); cutOff {
			since, st.Timeline.OutageStartedAt = lasted, new(metav1.NewMicroTime(j.input.Now.Add(-lasted)))
		}
	}
	st.Timeline.DetectedAt = j.Timestamp()
	connected := metav1.NewMicroTime(j.input.Now.Add(-since))
	st.Timeline.LastHeard = &connected
	st.Measured = &v1alpha1.Measured{DetectSeconds: snapshot.FormatSeconds(since)}
	j.Milestone(snapshot.MarkDetected, snapshot.NoteDecision, j.input.Committed.Run.Spec.From.Cluster, "the hub decided to start the run", since)
}

// RecordAction records that a user's action was applied.
func (j *Journal) RecordAction(a *v1alpha1.Approval) {
	j.Status().Orders = append(j.Status().Orders, v1alpha1.RunOrder{Approval: a.Name, UID: a.UID, Step: a.Spec.Step, By: a.Spec.Approver, At: *j.Timestamp()})
	answers := "requested the action"
	if strings.HasPrefix(a.Spec.Step, snapshot.StepHook) {
		answers = "answered " + string(a.Spec.Decision) + " to"
	}
	j.Note(snapshot.NoteApproval, a.Spec.Approver, fmt.Sprintf("the user %s %q (%s)", answers, a.Spec.Step, snapshot.OrNoComment(a.Spec.Comment)), 0)
}
