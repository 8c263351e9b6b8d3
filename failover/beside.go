package failover

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// A drill that names a backup restores it beside the application, into a namespace apart that stays:
//
//	Preflight → AwaitingApproval → Drilling → Completed | Aborted
//
// It is the way to what a database or a replicated volume held before a mistake. It stops
// nothing and takes no role, so it needs no fence, and neither waits for a move nor holds one up.
// Another person agrees, because the data goes to another place.

const stepRestore = "restore"

// Beside is a backup to be restored into a namespace apart. The hub's leader has that done,
// in calls that may be repeated.
type Beside struct {
	// ID is that of the attempt, and Run the run's name.
	ID, Run string
	// RunUID gives the namespace its name.
	RunUID    types.UID
	Cluster   string
	Namespace string
	Backup    string
	// Classes maps the storage classes of the backup to the cluster's.
	Classes map[string]string
	Bound   time.Duration
}

// sidelong has the phases of a restore beside the application.
type sidelong struct{ *step }

func (x sidelong) advance() {
	run := x.was.Run
	b, why := x.course.besideBackup()
	switch by := x.abortedBy(); {
	case by != "" && run.Changed():
		x.abort(ReasonAborted, "aborted by "+by+": what was restored so far stays, in the namespace with the label tripod.dev/restored="+run.Spec.Backup)
	case by != "":
		x.heed(x.obstacles.withdrawn())
	case run.Changed():
		x.restore(b)
	case why != "":
		x.abort(ReasonNoTarget, fmt.Sprintf("target %s %s: nothing was changed", run.Spec.To.Cluster, why))
	case run.Status.Phase != v1alpha1.RunAwaitingApproval:
		x.keepPolicy()
		x.enter(v1alpha1.RunAwaitingApproval)
		x.status().Timeline.AwaitingSince = x.mark()
		x.wait(ReasonApproval, fmt.Sprintf("backup %s of %s is to be restored in %s, beside the application, which goes on", b.Name, b.StartedAt.UTC().Format(time.RFC3339), run.Spec.To.Cluster))
		x.begin(stepApprove, "", "")
	default:
		x.await(b)
	}
}

// besideBackup is the backup that the run names, or why its target cannot restore it.
func (c course) besideBackup() (shelved, string) {
	spec := c.was.Run.Spec
	// A team that orders a run has been judged for the members of its datasets.
	if len(c.was.Datasets) == 0 || member(c.was.Datasets[0], spec.To.Cluster) == nil {
		return shelved{}, "is no member of the application's first dataset"
	}
	return c.backups().choose(c.was.Datasets[0], spec.To.Cluster, spec.Backup)
}

func (x sidelong) await(b shelved) {
	switch word := x.course.approved(nil); {
	case word.Rejected != "":
		x.abort(ReasonRejected, "rejected by "+word.Rejected)
	case word.Enough:
		for _, by := range word.By {
			x.note(NoteApproval, by, "approved", 0)
		}
		x.status().Timeline.ApprovedAt = x.mark()
		x.finish(stepApprove, "", "", "approved by "+strings.Join(word.By, ", "))
		x.enter(v1alpha1.RunDrilling)
		x.begin(stepRestore, x.was.Run.Spec.To.Cluster, "")
		x.note(NoteDecision, x.was.Run.Spec.To.Cluster, fmt.Sprintf("restores backup %s of store %s, which has passed its check in %s", b.Name, b.Store, b.CheckedIn), 0)
	}
}

// restore asks until the restore has ended. b is empty while the store is not reached.
func (x sidelong) restore(b shelved) {
	run := x.was.Run
	attempt := journalled(&run.Status, stepRestore, "")
	switch result, done := x.answer(stepRestore, ""); {
	case attempt == nil: // a leader of an older version has begun it as a drill
		x.abort(ReasonOvertaken, "nothing was restored: order it again when every hub member is upgraded")
	case attempt.State == v1alpha1.StepFailed:
		x.again(attempt, x.Config.Retry)
	case !done && b.Backup != nil:
		x.besides = append(x.besides, Beside{ID: x.attemptID(stepRestore, attempt), Run: run.Name, RunUID: run.UID, Cluster: run.Spec.To.Cluster, Namespace: x.was.App.Namespace,
			Backup: b.Name, Classes: x.StorageClasses[run.Spec.To.Cluster].Changes(x.StorageClasses[b.Cluster]), Bound: x.Config.Directive})
	case !done:
		x.wait(ReasonNoTarget, fmt.Sprintf("%s does not reach backup %s now", run.Spec.To.Cluster, run.Spec.Backup))
	case result.Outcome == Done:
		x.finish(stepRestore, attempt.Cluster, "", result.Message)
		x.note(NoteResult, attempt.Cluster, result.Message, 0)
		x.complete()
		x.wait("", result.Message)
	case result.Outcome == Refused:
		x.fail(stepRestore, "", result.Message)
		x.abort(ReasonRefused, result.Message)
	default:
		x.fail(stepRestore, "", result.Message)
		x.wait("", result.Message)
	}
}
