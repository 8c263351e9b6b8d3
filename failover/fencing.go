package failover

import (
	"cmp"
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// fencing is the phase in which nobody has the role.
type fencing struct{ *step }

// advance waits, for each dataset, for the proof that its old primary has
// stopped (docs/safety.md#promotion, step 2), and commits the permission to promote.
func (x fencing) advance() {
	if o := foremost(x.obstacles.spread(), x.closed.turnsBack()); o != nil {
		x.heed(o)
		return
	}
	x.refuseAbort()
	x.adopt()
	moves := x.status().Datasets
	if o := x.obstacles.outdated(moves); o != nil {
		x.heed(o)
		return
	}
	ahead := true
	for i := range moves {
		rd := &moves[i]
		d := x.was.dataset(rd.Name)
		if o := x.obstacles.overtaken(d, rd); o != nil {
			x.heed(o)
			return
		}
		switch {
		case d.Status.Phase == v1alpha1.DatasetClosing:
			x.catchUp(d, rd)
			if x.closed.caughtUp(d, rd) {
				x.takeRole(x.now.dataset(rd.Name), rd.Target)
			}
			ahead = false
		case d.Status.Epoch == rd.PreviousEpoch && (d.Status.Phase == v1alpha1.DatasetSteady && !x.planned() || x.instead.inherits(d)):
			x.takeRole(x.now.dataset(rd.Name), rd.Target)
			ahead = false
		case d.Status.Phase == v1alpha1.DatasetFencing:
			ahead = false
			if x.fence(d, rd); !x.in(v1alpha1.RunFencing) {
				return
			}
		}
	}
	if ahead {
		x.enter(v1alpha1.RunPromoting)
		promoting(x).advance()
	}
}

// fence takes what is known about the old primary of one dataset to the journal: the
// proof, or whom to ask for it, or that nothing will prove it by itself.
func (x fencing) fence(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	at, comparing := cmp.Or(rd.FencingRevision, revision(d)), x.compare(d)
	if d.Status.Quorum != nil {
		d = x.now.dataset(d.Name).DeepCopy() // its sync set may have grown by the comparison
	}
	found := x.proofs.stopped(d, rd.PreviousPrimary, at, stepFence)
	if comparing != "" {
		found = finding{asks: found.asks, text: comparing}
	}
	x.learn(d, found)
	if found.proof == v1alpha1.FenceNone && found.reason == "" && found.text == "" {
		return // the old primary is asked; its answer comes before a write would end
	}
	// A later revision than that of the commit counts more renewals, which is
	// the safe side; it is journalled so that it does not move while time is the proof.
	rd.FencingRevision = at
	if found.proof != v1alpha1.FenceNone && lingers(d, rd) {
		earlier := x.proofs.stopped(d, d.Status.Lingers, at, stepEarlier)
		x.learn(d, earlier)
		if found = found.and(earlier, d.Status.Lingers, rd.PreviousPrimary); found.proof != v1alpha1.FenceNone {
			x.finish(stepEarlier, d.Status.Lingers, d.Name, string(earlier.proof)+": "+earlier.text)
			x.now.dataset(d.Name).Status.Lingers = ""
		}
	}
	switch {
	case found.proof != v1alpha1.FenceNone:
		x.proven(d, rd, found.proof, found.text)
	case found.reason == ReasonRefused && x.planned():
		x.returnTo(found.reason, found.text)
	case found.reason != "":
		x.pause(found.reason, found.text)
	default:
		x.wait("", found.text)
	}
}

// proven commits, in one write, the proof and the permission that rests on it.
func (x fencing) proven(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset, proof v1alpha1.FenceProof, text string) {
	since := x.sinceDown(rd)
	next := x.now.dataset(d.Name)
	noteLossless(next)
	x.permit(d, rd.PreviousPrimary, proof)
	next.Status.Failsafe, next.Status.FormerMembers = false, nil
	rd.FenceProof = proof
	st := x.status()
	st.Timeline.FencedAt = x.mark()
	st.Measured.FenceSeconds = seconds(since - parseSeconds(st.Measured.DetectSeconds))
	x.finish(stepFence, rd.PreviousPrimary, d.Name, string(proof)+": "+text)
	x.begin(stepPromote, rd.Target, d.Name)
	x.milestone(MarkFenced, NoteDecision, key(d).String(), fmt.Sprintf("%s is proven stopped at epoch %d by %s: %s", rd.PreviousPrimary, rd.Epoch, proof, text), since)
}

// permit allows the promotion by a proof that former has stopped, and notes what a run that is
// ordered instead must know.
func (x *step) permit(d *v1alpha1.Dataset, former string, proof v1alpha1.FenceProof) {
	next := &x.now.dataset(d.Name).Status
	next.Phase, next.FenceProof, next.UnsettledAfter = v1alpha1.DatasetPromoting, proof, cmp.Or(next.UnsettledAfter, revision(d))
	next.FirstStandby = x.copies().quickStandby(x.det, d)
	if proof == v1alpha1.FenceElapsed && x.copies().failsafe(d) && len(x.copies().withholders(d, former)) == 0 {
		next.Lingers = former
	}
}
