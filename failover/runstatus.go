package failover

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/approvals"
	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// This file writes the parts of a run's status that only users read: conditions, approval counts
// and notices.

// Limits of a run's status, so that users and hooks cannot make it too large to write.
const (
	maxRemarks      = 5
	maxWaitingRuns  = 10
	maxNotices      = 64
	maxNoticeLength = 1024
)

// statusReporter reports what a step has decided: the approval counts, the possible next actions, and the notices.
// No decision depends on them.
type statusReporter struct{ *runstate.Step }

func (x statusReporter) Report() {
	run, st := x.Next.Run, x.Status()
	if st.Message == x.Committed.Run.Status.Message {
		st.Message = x.Committed.Run.BareMessage()
	}
	st.Answers, st.WaitingRuns = x.countAnswers(), x.waitingRuns()
	if st.Phase == v1alpha1.RunAborted && (st.Reason == v1alpha1.ReasonSameOrder || st.Reason == snapshot.ReasonOtherRun) {
		st.ConflictingRun = conflictingRun(x.Case)
	}
	x.notices()
	x.conditions()
	if st.Summary = ""; st.Message != "" && (x.InPhase(v1alpha1.RunPaused) || x.InPhase(v1alpha1.RunPreflight) || run.WaitsForPerson()) {
		st.Summary, st.Message = st.Message, st.Message+run.Signpost()
	}
}

// conditions sets the conditions for kubectl wait. A run that waits for no user has none until it ends.
func (x statusReporter) conditions() {
	st := x.Status()
	set := func(kind string, is bool) {
		c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: cmp.Or(st.Reason, string(st.Phase), "Pending"),
			LastTransitionTime: metav1.NewTime(x.Now)}
		if is {
			c.Status = metav1.ConditionTrue
		}
		meta.SetStatusCondition(&st.Conditions, c)
	}
	if waits := x.Next.Run.WaitsForPerson(); waits || len(st.Conditions) > 0 {
		set(v1alpha1.ConditionWaitsForPerson, waits)
	}
	if snapshot.Finished(st.Phase) {
		set(v1alpha1.ConditionFinished, true)
		set(v1alpha1.ConditionSucceeded, x.InPhase(v1alpha1.RunCompleted))
	}
}

// countAnswers counts the approvals of each open request, for the status that is to be committed.
func (x statusReporter) countAnswers() []v1alpha1.RunAnswers {
	var all []v1alpha1.RunAnswers
	for _, q := range x.Next.Run.Questions() {
		answers := answersTo(runstate.NewCase(x.Snapshot, x.Detection, x.Next), q)
		remarks := slices.Compact(slices.Sorted(slices.Values(answers.Discounted)))
		a := v1alpha1.RunAnswers{Step: q.Step, Agreed: answers.By, Remarks: remarks[:min(len(remarks), maxRemarks)]}
		if answers.Rejected != "" {
			a.Agreed, a.Remarks = nil, append(a.Remarks, fmt.Sprintf("user %s has rejected this request, which overrides all approvals", answers.Rejected))
		}
		all = append(all, a)
	}
	return all
}

func answersTo(c *runstate.Case, q v1alpha1.Question) approvals.Approved {
	switch q.Step {
	case snapshot.StepApprove:
		return runstate.CountApprovals(c, q.Loss)
	case snapshot.StepResume:
		return c.CountResumes()
	case v1alpha1.StepAttest:
		cluster, _ := c.Committed.Run.ToAttest("")
		if run := c.Committed.Run; run.Spec.ForPlan() {
			attested, _ := fence.CountAttestations(c.Snapshot, run, cluster, run.CreationTimestamp.Time)
			return attested
		}
		return fence.Attestations(c, cluster)
	}
	return hooks.CountApprovals(c, snapshot.FindStep(&c.Committed.Run.Status, q.Step, ""))
}

func (x statusReporter) waitingRuns() []string {
	st := x.Status()
	if !x.Committed.Run.Spec.ForPlan() || snapshot.Finished(st.Phase) {
		return nil
	}
	var names []string
	look := func(name string) {
		if run := x.FindRun(name); run != nil && len(names) < maxWaitingRuns && run.WaitsForPerson() {
			names = append(names, name)
		}
	}
	for i := range st.Steps {
		look(st.Steps[i].Run)
	}
	for i := range st.Applications {
		look(st.Applications[i].Run)
	}
	return names
}

// notices adds notices to writes that are made anyway.
func (x statusReporter) notices() {
	was, st := &x.Committed.Run.Status, x.Status()
	if len(st.Notices) == 0 && outages.IsNew(x.Committed.Run) && !outages.IsNew(x.Next.Run) {
		x.notify(v1alpha1.NoticeStarted, "", "")
	}
	for _, s := range st.Steps {
		// The engine retries its own steps indefinitely, so only the first failure is notified.
		if s.State != v1alpha1.StepFailed || !s.IsHook() && s.Attempt > 1 {
			continue
		}
		if old := snapshot.FindStep(was, s.Name, s.Dataset); old == nil || old.State != s.State {
			x.notify(v1alpha1.NoticeStepFailed, s.Name, s.Message)
		}
	}
	switch {
	case st.Phase == v1alpha1.RunCompleted:
		x.notify(v1alpha1.NoticeCompleted, "", st.Message)
	case st.Phase == v1alpha1.RunAborted:
		x.notify(v1alpha1.NoticeAborted, "", st.Message)
	case st.Phase == v1alpha1.RunPaused && was.Phase != st.Phase:
		x.notify(v1alpha1.NoticePaused, "", st.Message)
	}
	for _, q := range x.Next.Run.Questions() {
		if old, open := x.Committed.Run.Question(q.Step); q.Unanswered() && (!open || !slices.Equal(old.Agreed, q.Agreed)) {
			x.notify(v1alpha1.NoticeQuestion, q.Step, cmp.Or(q.Text, st.Message))
		}
	}
}

func (x statusReporter) notify(kind v1alpha1.NoticeType, step, text string) {
	st := x.Status()
	n := v1alpha1.RunNotice{Sequence: 1, Type: kind, At: *x.Timestamp(), Step: step, Reason: st.Reason, Text: fmt.Sprintf("%.*s", maxNoticeLength, text)}
	if len(st.Notices) > 0 {
		n.Sequence += st.Notices[len(st.Notices)-1].Sequence
	}
	st.Notices = append(st.Notices[max(0, len(st.Notices)+1-maxNotices):], n)
}

// conflictingRun names the run that an aborted run duplicates, or else its first competitor, or is empty.
func conflictingRun(c *runstate.Case) string {
	run := c.Committed.Run
	rivals := slices.DeleteFunc(slices.Clone(c.Runs), func(r *v1alpha1.RecoveryRun) bool {
		return r == run || snapshot.Finished(r.Status.Phase) || !run.Spec.Rivals(&r.Spec)
	})
	if len(rivals) == 0 {
		return ""
	}
	return slices.MinFunc(rivals, func(a, b *v1alpha1.RecoveryRun) int {
		return cmp.Or(snapshot.TrueFirst(run.Spec.Repeats(&a.Spec), run.Spec.Repeats(&b.Spec)),
			snapshot.TrueFirst(outages.HasChanged(c.Snapshot, a), outages.HasChanged(c.Snapshot, b)), outages.ByArrival(a, b))
	}).Name
}
