package failover

import (
	"fmt"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// toll is what a promotion loses, when the old primary is proven stopped: what was
// acknowledged by then is all that ever will be.
type toll struct {
	// found is the loss, as far as it was not known before, and grown is it when it is
	// more than was accepted.
	found, grown *v1alpha1.LossEstimate
	// question holds the promotion back until the greater loss is accepted, or is empty.
	question string
	accepted string // what was, or empty
}

// stepLoss is the record that more is lost than was accepted.
const stepLoss = "loss"

// lost bounds what the coming primary lacks, when the old one, whose role ended with the
// commit at revision, is proven stopped now.
func (c prover) lost(d *v1alpha1.Dataset, cluster string, revision int64) v1alpha1.LossEstimate {
	target := d.Status.Primary
	if c.traits(d).FromBackup {
		return c.backups().lost(d)
	}
	if d.Status.UnsettledAfter > 0 {
		return c.lostUnsettled(d, cluster)
	}
	if inSyncSet(d, target) {
		return v1alpha1.LossEstimate{}
	}
	since := c.sinceHeard(cluster, revision)
	lacks, known := c.estimate().lag(d, target)
	o, seen := c.Observed[Copy{key(d), target}]
	trailed := seen && o.Held != nil
	if trailed {
		lacks, known = *o.Held+c.Config.transit(), true
	}
	switch outlives := c.estimate().outlives(d, cluster); {
	case !trailed && outlives != "" && since > c.Config.leaseBound():
		return unknown(outlives + fmt.Sprintf("; that was for %v after it was last heard with its role", since.Round(time.Second)))
	case !known:
		return unknown(fmt.Sprintf("%s may have gone on writing after that was accepted, and %s does not tell how far it is behind", cluster, target))
	case outlives == "":
		// Its newest renewal, whatever that named: of the older ones of a cluster that is
		// heard again the book may say that they are a little older than they are.
		_, silent := c.Fence(cluster, 0)
		lacks -= max(0, silent-c.Config.leaseBound())
	}
	return v1alpha1.LossEstimate{Possible: true, Seconds: max(0, ceil(lacks))}
}

// rpo is the loss in words: what was found when the old primaries were proven stopped,
// as far as that bounds it, and what was accepted before. A sync target holds every
// acknowledged write.
func rpo(st *v1alpha1.RecoveryRunStatus) string {
	l := st.Loss
	worst, possible := st.PossibleLoss()
	if !possible {
		return "0" + leftOpen(st)
	}
	if worst >= unknownLoss {
		return "unknown, accepted by approval"
	}
	return fmt.Sprintf("at most %d s (%d bytes when last observed); %s accepted by approval", worst, l.Bytes, extent(l))
}

// leftOpen is what the old primaries left open about what they had acknowledged. In an
// orderly change the target has everything, whoever waited for it.
func leftOpen(st *v1alpha1.RecoveryRunStatus) string {
	for _, rd := range st.Datasets {
		if rd.Unenforced != "" && st.Timeline.ClosingAt == nil {
			return " of what had waited for the sync set; " + rd.Unenforced
		}
	}
	return ""
}

// tollOf says what a promotion of d loses now, and whether more than was accepted
// (invariant I2). revision is that of the fence.
func (c prover) tollOf(d *v1alpha1.Dataset, cluster string, revision int64) toll {
	st, run, target := c.was.Run.Status, c.was.Run, d.Status.Primary
	if c.planned() || st.Loss == nil && inSyncSet(d, target) && d.Status.UnsettledAfter == 0 && !c.traits(d).FromBackup {
		return toll{}
	}
	if compared(d) {
		return toll{found: &v1alpha1.LossEstimate{}}
	}
	if st.Loss == nil { // the journal was made up from the dataset: no loss is known to be accepted
		st.Loss = &v1alpha1.LossEstimate{}
	}
	if asked := journalled(&st, stepLoss, d.Name); asked != nil { // it is what it was: the old primary had stopped
		if CountApprovals(c.Snapshot, c.planning().policyOf(run), run.Name, stepResume, &run.Spec, asked.StartedAt.Time, st.Loss).Enough {
			return toll{accepted: asked.Message}
		}
		return toll{question: c.moreLost(d, st.Loss, asked.Message)}
	}
	loss := c.lost(d, cluster, revision)
	if d.Status.Quorum != nil && !st.Loss.Possible { // an estimate does not stand in for the comparison
		loss.Seconds = max(1, loss.Seconds)
	}
	if st.Loss.Extent == v1alpha1.LossUnknown || loss.Seconds <= st.Loss.Seconds {
		return toll{found: &loss}
	}
	grown, found := loss, extent(&loss)
	if loss.Message != "" {
		found = loss.Message
	}
	grown.Bytes = st.Loss.Bytes
	grown.Message = fmt.Sprintf("the loss at %s is %s, and not within the %s that were accepted: %s goes without what %s acknowledged until it stopped", target, found, extent(st.Loss), target, cluster)
	return toll{found: &loss, grown: &grown, question: c.moreLost(d, &grown, grown.Message)}
}

func (c prover) moreLost(d *v1alpha1.Dataset, loss *v1alpha1.LossEstimate, text string) string {
	accept := fmt.Sprint(loss.Seconds)
	if loss.Extent == v1alpha1.LossUnknown {
		accept = extent(loss)
	}
	return fmt.Sprintf("dataset %s: %s%s --accept-loss %s", key(d), text, c.resumeHint(), accept)
}

// pay journals what a promotion loses, for RPO and for people to accept.
func (j *journal) pay(d *v1alpha1.Dataset, t toll) {
	st := j.status()
	if t.accepted != "" {
		j.finish(stepLoss, d.Status.Primary, d.Name, t.accepted+"; accepted")
	}
	if t.found != nil && t.found.Extent != v1alpha1.LossUnknown { // nothing bounds an unknown one
		for i := range st.Datasets {
			if rd := &st.Datasets[i]; rd.Name == d.Name {
				rd.LossSeconds = &t.found.Seconds
				j.note(NoteObservation, key(d).String(), fmt.Sprintf("%s lacks at most what %s acknowledged in %d s", rd.Target, rd.PreviousPrimary, t.found.Seconds), 0)
			}
		}
	}
	if t.grown != nil {
		j.begin(stepLoss, d.Status.Primary, d.Name)
		journalled(st, stepLoss, d.Name).Message = t.grown.Message
		st.Loss = t.grown
	}
}
