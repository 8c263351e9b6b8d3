package failover

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A switchover returns to its source until the target is committed as Steady.
// Where it stands is what its datasets say:
//
//	Closing    the source has its role still: Steady at the same epoch, reopen
//	Fencing    nobody was granted the epoch: the source is promoted at the next
//	Promoting  the target may have been promoted, and waits for the source with
//	           every write: it is fenced at the next epoch, then the source is
//	           promoted
//	Steady     the target is open: too late

// refuseAbort tells that it is too late where there is a reason to return.
func (x *step) refuseAbort() {
	if reason, _ := x.closed.whyBack(); x.planned() && reason != "" && x.closed.late() {
		x.tooLate()
	}
}

// tooLate tells who asked for an abort that the target is open.
func (x *step) tooLate() {
	by := x.abortedBy()
	if by == "" || !x.planned() {
		return
	}
	run := x.was.Run
	rd := x.status().Datasets[0]
	x.wait(ReasonTooLate, fmt.Sprintf("%s asked for an abort when %s was the primary already: to go back run tripodctl switchover %s/%s --to %s",
		by, rd.Target, run.Spec.Application.Namespace, run.Spec.Application.Name, rd.PreviousPrimary))
}

// returnTo decides to return. Each dataset takes the first step of its return,
// which it takes once: the others wait until the decision is journalled.
func (x *step) returnTo(reason, message string) {
	x.enter(v1alpha1.RunReturning)
	x.wait(reason, message)
	x.note(NoteDecision, x.was.Run.Name, "returns to its source: "+reason+": "+message, 0)
	// What this turn was about to do with another dataset is not done.
	x.commands = nil
	for i, d := range x.was.Datasets {
		x.now.Datasets[i] = d.DeepCopy()
	}
	for i := range x.status().Datasets {
		rd := &x.status().Datasets[i]
		if d := x.was.dataset(rd.Name); d != nil && d.Status.Run == x.was.Run.Name {
			x.leave(d, rd)
		}
	}
}

// unreturned is true while the role change of a dataset is still to be taken back.
func unreturned(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	phase := d.Status.Phase
	return phase == v1alpha1.DatasetClosing || (phase == v1alpha1.DatasetFencing || phase == v1alpha1.DatasetPromoting) && d.Status.Primary == rd.Target
}

// leave takes the role change of a dataset back, which is done once.
func (x *step) leave(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	if !unreturned(d, rd) {
		return
	}
	next := x.now.dataset(d.Name)
	a := rd.PreviousPrimary
	switch d.Status.Phase {
	case v1alpha1.DatasetClosing:
		// The run keeps the dataset until the source writes again.
		next.Status.Phase, next.Status.CatchUp = v1alpha1.DatasetSteady, nil
		next.Status.ReturnedRun, next.Status.ReturnedUID = x.was.Run.Name, x.was.Run.UID
		x.begin(stepReopen, a, d.Name)
	case v1alpha1.DatasetFencing:
		x.note(NoteDecision, key(d).String(), fmt.Sprintf("epoch %d: %s takes the role again, nobody was granted epoch %d", d.Status.Epoch+1, a, d.Status.Epoch), 0)
		advance(next, a)
		x.permit(d, rd.Target, v1alpha1.FenceNotGranted)
		next.Status.CatchUp = nil
		x.begin(stepPromoteBack, a, d.Name)
	case v1alpha1.DatasetPromoting:
		x.takeRole(next, a)
		next.Status.CatchUp = nil
		x.begin(stepFenceBack, rd.Target, d.Name)
	}
}

// returning is the phase in which a switchover goes back.
type returning struct{ *step }

// advance brings every dataset back to its source and then ends the run.
func (x returning) advance() {
	st := x.status()
	all, opened := true, false
	for i := range st.Datasets {
		rd := &st.Datasets[i]
		d := x.was.dataset(rd.Name)
		opened = opened || d != nil && d.Status.Phase == v1alpha1.DatasetSteady && d.Status.Epoch == rd.Epoch && d.Status.Primary == rd.Target
		if d != nil && d.Status.Run == x.was.Run.Name { // else it has arrived, or is another run's
			x.back(d, rd)
			all = false
		}
	}
	switch {
	case !all:
		return
	case opened: // two leaders wrote at once, and the other one's write was first
		x.enter(v1alpha1.RunRouting)
		x.tooLate()
		return
	}
	if st.Reason != ReasonSourceLost {
		x.pauseEnds()
	}
	reason, message := st.Reason, st.Message
	if len(st.Datasets) > 0 {
		message += fmt.Sprintf("; %s is the primary as before", st.Datasets[0].PreviousPrimary)
	}
	x.abort(reason, message)
}

// back takes the next step of one dataset.
func (x returning) back(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	switch {
	case unreturned(d, rd):
		x.leave(d, rd)
	case d.Status.Phase == v1alpha1.DatasetSteady:
		x.reopen(d, rd)
	case d.Status.Phase == v1alpha1.DatasetFencing:
		x.fenceBack(d, rd)
	case d.Status.Phase == v1alpha1.DatasetPromoting:
		x.promoteBack(d, rd)
	}
}

// reopen lets the source write again at its old epoch. A source that is lost or has failed is
// left to the failover that follows; one that returns is opened by Protect.
func (x returning) reopen(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	a := rd.PreviousPrimary
	_, failed := x.failures().failed(d, a)
	lost := failed || x.det.Classes[a] == Lost
	if !lost {
		x.open(d, a, stepReopen, Command{Verb: VerbPromote})
	}
	if result, done := x.answer(stepReopen, d.Name); lost || done && result.Outcome == Done {
		next := &x.now.dataset(d.Name).Status
		next.Run, next.RunUID = "", ""
	}
}

// fenceBack proves that the target, which may have been promoted, has stopped.
func (x returning) fenceBack(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	if rd.ReturnRevision == 0 {
		rd.ReturnRevision = revision(d)
	}
	found := x.proofs.stopped(d, rd.Target, rd.ReturnRevision, stepFenceBack)
	x.learn(d, found)
	if found.proof == v1alpha1.FenceNone {
		return
	}
	x.permit(d, rd.Target, found.proof)
	x.finish(stepFenceBack, rd.Target, d.Name, string(found.proof)+": "+found.text)
	x.begin(stepPromoteBack, rd.PreviousPrimary, d.Name)
	x.note(NoteDecision, key(d).String(), fmt.Sprintf("%s is proven stopped at epoch %d by %s: %s", rd.Target, d.Status.Epoch, found.proof, found.text), 0)
}

// promoteBack makes the source the primary again, at an epoch of its own.
func (x returning) promoteBack(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	a := rd.PreviousPrimary
	x.ask(stepPromoteBack, Command{Cluster: a, Dataset: key(d), Verb: VerbPromote,
		Epoch: d.Status.Epoch, Primary: a, SyncSet: append([]string{a}, firstStandbys(d)...)})
	result, done := x.answer(stepPromoteBack, d.Name)
	if !done || result.Outcome != Done {
		return
	}
	settle(x.now.dataset(d.Name), nil) // the target has done nothing wrong
	text := proofOfService(result)
	x.finish(stepPromoteBack, a, d.Name, text)
	x.note(NoteResult, a, text, 0)
}
