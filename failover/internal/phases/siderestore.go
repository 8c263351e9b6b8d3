package phases

import (
	"fmt"
	"strings"
	"time"

	"tripod.dev/tripod/failover/internal/backups"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A drill that names a backup restores it beside the application, into a separate namespace that remains:
//
//	Preflight → AwaitingApproval → Drilling → Completed or Aborted
//
// Users recover data from before a mistake this way. The run stops nothing and moves no role, so it needs
// no fence and does not interact with moves. It requires an approval, because it copies data to another
// location.

// sideRestore implements the phases of a restore beside the application.
type sideRestore struct{ *runstate.Step }

func (x sideRestore) advance() {
	run := x.Committed.Run
	b, why := sideRestoreBackup(x.Case)
	switch by := x.AbortedBy(); {
	case by != "" && run.Changed():
		x.Abort(snapshot.ReasonAborted, fmt.Sprintf(
			"the restore was aborted by %s. The data restored so far is kept in the namespace with the label tripod.dev/restored=%s", by, run.Spec.Backup))
	case by != "":
		x.Apply(runstate.AbortedBeforeStart(x.Case))
	case run.Changed():
		x.restore(b)
	case why != "":
		x.Abort(snapshot.ReasonNoTarget, fmt.Sprintf("the restore was cancelled, because %s. Nothing was changed", why))
	case run.Status.Phase != v1alpha1.RunAwaitingApproval:
		x.RecordRequest()
		x.Enter(v1alpha1.RunAwaitingApproval)
		x.Status().Timeline.AwaitingSince = x.Timestamp()
		x.Wait(snapshot.ReasonApproval, fmt.Sprintf(
			"the restore needs an approval. Backup %s from %s will then be restored in cluster %s, alongside the application, which keeps running",
			b.Name, b.StartedAt.UTC().Format(time.RFC3339), run.Spec.To.Cluster))
		x.Begin(snapshot.StepApprove, "", "")
	default:
		x.await(b)
	}
}

// sideRestoreBackup returns the backup that the run names, or the reason why its target cannot restore
// it.
func sideRestoreBackup(c *runstate.Case) (backups.Stored, string) {
	spec := c.Committed.Run.Spec
	// Admission has authorized the requester only for the members of the datasets.
	if len(c.Committed.Datasets) == 0 || snapshot.Member(c.Committed.Datasets[0], spec.To.Cluster) == nil {
		return backups.Stored{}, fmt.Sprintf("cluster %s is not listed in spec.members of the application's first dataset", spec.To.Cluster)
	}
	return backups.Choose(c.Snapshot, c.Committed.Datasets[0], spec.To.Cluster, spec.Backup)
}

func (x sideRestore) await(b backups.Stored) {
	switch attested := runstate.CountApprovals(x.Case, nil); {
	case attested.Rejected != "":
		x.Abort(snapshot.ReasonRejected, "the restore was rejected by "+attested.Rejected)
	case attested.Enough:
		for _, by := range attested.By {
			x.Note(snapshot.NoteApproval, by, "the user approved the restore", 0)
		}
		x.Status().Timeline.ApprovedAt = x.Timestamp()
		x.Finish(snapshot.StepApprove, "", "", "approved by "+strings.Join(attested.By, ", "))
		x.Enter(v1alpha1.RunDrilling)
		x.Begin(snapshot.StepRestore, x.Committed.Run.Spec.To.Cluster, "")
		x.Note(snapshot.NoteDecision, x.Committed.Run.Spec.To.Cluster,
			fmt.Sprintf("the run restores backup %s from store %s; the backup was verified in cluster %s", b.Name, b.Store, b.CheckedIn), 0)
	}
}

// restore repeats the request until the restore has ended. b is empty while the store is unreachable.
func (x sideRestore) restore(b backups.Stored) {
	run := x.Committed.Run
	attempt := snapshot.FindStep(&run.Status, snapshot.StepRestore, "")
	switch result, done := x.Result(snapshot.StepRestore, ""); {
	case attempt == nil: // an older leader has started the run as an ordinary drill
		x.Abort(snapshot.ReasonOvertaken,
			"nothing was restored, because a hub member with an older version started this run as a drill. Upgrade every hub member, and request the restore again")
	case attempt.State == v1alpha1.StepFailed:
		x.Retry(attempt, x.Config.Retry)
	case !done && b.Backup != nil:
		x.Besides = append(x.Besides, snapshot.Beside{ID: x.AttemptID(snapshot.StepRestore, attempt), Run: run.Name,
			RunUID: run.UID, Cluster: run.Spec.To.Cluster, Namespace: x.Committed.App.Namespace,
			Backup: b.Name, Classes: x.StorageClasses[run.Spec.To.Cluster].Changes(x.StorageClasses[b.Cluster]), Bound: x.Config.Directive})
	case !done:
		x.Wait(snapshot.ReasonNoTarget, fmt.Sprintf("the restore is waiting, because cluster %s cannot reach the store that holds backup %s",
			run.Spec.To.Cluster, run.Spec.Backup))
	case result.Outcome == snapshot.Done:
		x.Finish(snapshot.StepRestore, attempt.Cluster, "", result.Message)
		x.Note(snapshot.NoteResult, attempt.Cluster, result.Message, 0)
		x.Complete()
		x.Wait("", result.Message)
	case result.Outcome == snapshot.Refused:
		x.Fail(snapshot.StepRestore, "", result.Message)
		x.Abort(snapshot.ReasonRefused, result.Message)
	default:
		x.Fail(snapshot.StepRestore, "", result.Message)
		x.Wait("", result.Message)
	}
}
