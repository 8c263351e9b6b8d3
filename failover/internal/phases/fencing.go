package phases

import (
	"cmp"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/fence"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// fencing is the phase in which no replica has the primary role.
type fencing struct{ *runstate.Step }

// advance waits, for each dataset, for the proof that its old primary has
// stopped (docs/safety.md#promotion, step 2), and commits the permission to promote.
func (x fencing) advance() {
	if o := runstate.FirstBlocker(runstate.OutageSpread(x.Case), runstate.RollbackBlocker(x.Case)); o != nil {
		x.Apply(o)
		return
	}
	refuseAbort(x.Step)
	x.RecordMoves()
	moves := x.Status().Datasets
	if o := runstate.DecisionOutdated(x.Case, moves); o != nil {
		x.Apply(o)
		return
	}
	ahead := true
	for i := range moves {
		rd := &moves[i]
		d := x.Committed.Dataset(rd.Name)
		if o := runstate.Overtaken(x.Case, d, rd); o != nil {
			x.Apply(o)
			return
		}
		switch {
		case d.Status.Phase == v1alpha1.DatasetClosing:
			catchUp(x.Step, d, rd)
			if runstate.CaughtUp(x.Case, d, rd) {
				x.RevokeRole(x.Next.Dataset(rd.Name), rd.Target)
			}
			ahead = false
		case d.Status.Epoch == rd.PreviousEpoch && (d.Status.Phase == v1alpha1.DatasetSteady && !x.IsPlanned() || runstate.Inherits(x.Case, d)):
			x.RevokeRole(x.Next.Dataset(rd.Name), rd.Target)
			ahead = false
		case d.Status.Phase == v1alpha1.DatasetFencing:
			ahead = false
			if x.fence(d, rd); !x.InPhase(v1alpha1.RunFencing) {
				return
			}
		}
	}
	if ahead {
		x.Enter(v1alpha1.RunPromoting)
		promoting(x).advance()
	}
}

// fence records what is known about one dataset's old primary: the proof that it has stopped, the commands
// that could prove it, or that no automatic proof is possible.
func (x fencing) fence(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) {
	rd.AwaitsAttestation, rd.AwaitsHost = "", false
	at, comparing := cmp.Or(rd.FencingRevision, snapshot.Revision(d)), x.compare(d)
	if d.Status.Quorum != nil {
		d = x.Next.Dataset(d.Name).DeepCopy() // the comparison may have extended the sync set
	}
	found := fence.Prove(x.Case, d, rd.PreviousPrimary, at, snapshot.StepFence)
	if comparing != "" {
		found = fence.Result{Requests: found.Requests, Text: comparing}
	}
	fence.Record(x.Step, d, found)
	if found.Proof == v1alpha1.FenceNone && found.Reason == "" && found.Text == "" {
		return // the fence command's result would arrive before a status write could finish
	}
	// A revision later than the commit's counts more renewals, which is safe. It is recorded so that it
	// stays fixed while the run waits for the lease to expire.
	rd.FencingRevision = at
	if found.Proof != v1alpha1.FenceNone && runstate.EarlierPrimaryMayRun(d, rd) {
		earlier := fence.Prove(x.Case, d, d.Status.Lingers, at, snapshot.StepEarlier)
		fence.Record(x.Step, d, earlier)
		if found = found.Combine(earlier, d.Status.Lingers, rd.PreviousPrimary); found.Proof != v1alpha1.FenceNone {
			x.Finish(snapshot.StepEarlier, d.Status.Lingers, d.Name, string(earlier.Proof)+": "+earlier.Text)
			x.Next.Dataset(d.Name).Status.Lingers = ""
		}
	}
	rd.AwaitsAttestation, rd.AwaitsHost = found.AwaitedAttestation(), found.Host != ""
	switch {
	case found.Proof != v1alpha1.FenceNone:
		x.proven(d, rd, found.Proof, found.Text)
	case found.Reason == snapshot.ReasonRefused && x.IsPlanned():
		x.StartRollback(found.Reason, found.Text)
	case found.Reason != "":
		x.Pause(found.Reason, found.Text)
	default:
		x.Wait("", found.Text)
	}
}

// stopsFeeds is true if the primary that is about to be promoted can lack transactions that a change feed has sent.
// A commit that bypassed synchronous replication does not count, because a change feed sends only what a standby has.
func (x fencing) stopsFeeds(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset) bool {
	if d.Status.PromotingRestore() != nil || x.Status().MayHaveLost(d, *rd, x.DeclaredLost(rd.PreviousPrimary)) {
		return true
	}
	if x.IsPlanned() {
		return false
	}
	source := traffic.UnsafeFeedSource(x.Snapshot, d, rd.Target)
	if source != "" {
		x.Note(snapshot.NoteDecision, snapshot.Key(d).String(), fmt.Sprintf("the change feeds stop, because their consumers may have read "+
			"unacknowledged transactions from the replica in cluster %s, which the new primary may lack", source), 0)
	}
	return source != ""
}

// proven commits the proof and the permission to promote in one write.
func (x fencing) proven(d *v1alpha1.Dataset, rd *v1alpha1.RunDataset, proof v1alpha1.FenceProof, text string) {
	x.RecordLastCommit()
	since := x.SinceDown(rd)
	next := x.Next.Dataset(d.Name)
	if proof != v1alpha1.FenceAttested { // after a false attestation, the old primary has acknowledged more
		replicas.NoteLossless(next)
	}
	if x.stopsFeeds(next, rd) {
		next.Status.LastLoss = &v1alpha1.LossyEpoch{Epoch: next.Status.Epoch, At: metav1.NewTime(x.Now.Truncate(time.Second))}
	}
	x.PermitPromotion(d, rd.PreviousPrimary, proof)
	next.Status.Failsafe, next.Status.FormerMembers = false, nil
	rd.FenceProof = proof
	st := x.Status()
	st.Timeline.FencedAt = x.Timestamp()
	st.Measured.FenceSeconds = snapshot.FormatSeconds(since - snapshot.ParseSeconds(st.Measured.DetectSeconds))
	x.Finish(snapshot.StepFence, rd.PreviousPrimary, d.Name, string(proof)+": "+text)
	x.Begin(snapshot.StepPromote, rd.Target, d.Name)
	x.Milestone(snapshot.MarkFenced, snapshot.NoteDecision, snapshot.Key(d).String(),
		fmt.Sprintf("the old primary in cluster %s has stopped: %s (proof %s, failover epoch %d)", rd.PreviousPrimary, text, proof, rd.Epoch), since)
}
