package failover

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Bounds of what a journal tells, so that people and hooks cannot make it too large to write.
const (
	mostRemarks     = 5
	mostWaitingRuns = 10
	mostNotices     = 64
	longestNotice   = 1024
)

// herald tells what a step has decided: the count of each question, who can do what next, and
// the notices. No decision rests on any of them.
type herald struct{ *step }

func (x herald) announce() {
	run, st := x.now.Run, x.status()
	if st.Message == x.was.Run.Status.Message {
		st.Message = x.was.Run.BareMessage()
	}
	st.Answers, st.WaitingRuns = x.answers(), x.waitingRuns()
	if st.Phase == v1alpha1.RunAborted && (st.Reason == v1alpha1.ReasonSameOrder || st.Reason == ReasonOtherRun) {
		st.ConflictingRun = x.conflictingRun()
	}
	x.notices()
	x.conditions()
	if st.Summary = ""; st.Message != "" && (x.in(v1alpha1.RunPaused) || x.in(v1alpha1.RunPreflight) || run.WaitsForPerson()) {
		st.Summary, st.Message = st.Message, st.Message+run.Signpost()
	}
}

// conditions are for kubectl wait. A run that waits for no person has none until its end.
func (x herald) conditions() {
	st := x.status()
	set := func(kind string, is bool) {
		c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: cmp.Or(st.Reason, string(st.Phase), "Pending"), LastTransitionTime: metav1.NewTime(x.Now)}
		if is {
			c.Status = metav1.ConditionTrue
		}
		meta.SetStatusCondition(&st.Conditions, c)
	}
	if waits := x.now.Run.WaitsForPerson(); waits || len(st.Conditions) > 0 {
		set(v1alpha1.ConditionWaitsForPerson, waits)
	}
	if Finished(st.Phase) {
		set(v1alpha1.ConditionFinished, true)
		set(v1alpha1.ConditionSucceeded, x.in(v1alpha1.RunCompleted))
	}
}

// answers counts the questions of the run as it is to be committed.
func (x herald) answers() []v1alpha1.RunAnswers {
	var all []v1alpha1.RunAnswers
	for _, q := range x.now.Run.Questions() {
		said := newCase(x.Snapshot, x.det, x.now).saidTo(q)
		remarks := slices.Compact(slices.Sorted(slices.Values(said.Discounted)))
		a := v1alpha1.RunAnswers{Step: q.Step, Agreed: said.By, Remarks: remarks[:min(len(remarks), mostRemarks)]}
		if said.Rejected != "" {
			a.Agreed, a.Remarks = nil, append(a.Remarks, "the no of "+said.Rejected+" stands")
		}
		all = append(all, a)
	}
	return all
}

func (c *Case) saidTo(q v1alpha1.Question) Approved {
	switch q.Step {
	case stepApprove:
		return c.course.approved(q.Loss)
	case stepResume:
		return c.resumers()
	case v1alpha1.StepAttest:
		cluster, _ := c.was.Run.ToAttest("")
		return c.proofs.attested(cluster)
	}
	return c.answersTo(journalled(&c.was.Run.Status, q.Step, ""))
}

func (x herald) waitingRuns() []string {
	st := x.status()
	if !x.was.Run.Spec.ForPlan() || Finished(st.Phase) {
		return nil
	}
	var names []string
	look := func(name string) {
		if run := x.run(name); run != nil && len(names) < mostWaitingRuns && run.WaitsForPerson() {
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

// notices ride in writes that are made anyway.
func (x herald) notices() {
	was, st := &x.was.Run.Status, x.status()
	if len(st.Notices) == 0 && untouched(x.was.Run) && !untouched(x.now.Run) {
		x.notify(v1alpha1.NoticeStarted, "", "")
	}
	for _, s := range st.Steps {
		// The engine's own steps are tried without end: only their first failure is news.
		if s.State != v1alpha1.StepFailed || !s.IsHook() && s.Attempt > 1 {
			continue
		}
		if old := journalled(was, s.Name, s.Dataset); old == nil || old.State != s.State {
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
	for _, q := range x.now.Run.Questions() {
		if old, open := x.was.Run.Question(q.Step); q.Unanswered() && (!open || !slices.Equal(old.Agreed, q.Agreed)) {
			x.notify(v1alpha1.NoticeQuestion, q.Step, cmp.Or(q.Text, st.Message))
		}
	}
}

func (x herald) notify(kind v1alpha1.NoticeType, step, text string) {
	st := x.status()
	n := v1alpha1.RunNotice{Sequence: 1, Type: kind, At: *x.mark(), Step: step, Reason: st.Reason, Text: fmt.Sprintf("%.*s", longestNotice, text)}
	if len(st.Notices) > 0 {
		n.Sequence += st.Notices[len(st.Notices)-1].Sequence
	}
	st.Notices = append(st.Notices[max(0, len(st.Notices)+1-mostNotices):], n)
}

// conflictingRun names the run that the aborted one repeats, else its first rival, or is empty.
func (c *Case) conflictingRun() string {
	run := c.was.Run
	rivals := slices.DeleteFunc(slices.Clone(c.Runs), func(r *v1alpha1.RecoveryRun) bool {
		return r == run || Finished(r.Status.Phase) || !run.Spec.Rivals(&r.Spec)
	})
	if len(rivals) == 0 {
		return ""
	}
	return slices.MinFunc(rivals, func(a, b *v1alpha1.RecoveryRun) int {
		return cmp.Or(first(run.Spec.Repeats(&a.Spec), run.Spec.Repeats(&b.Spec)), first(c.rank().changed(a), c.rank().changed(b)), earlier(a, b))
	}).Name
}
