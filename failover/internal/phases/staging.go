package phases

import (
	"fmt"
	"time"

	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
)

// stageInterval is how often the request for the copy is repeated, because a guard that restarts forgets an incomplete one.
const stageInterval = 5 * time.Second

// stageRestoredDatabase has the target of a run copy the restored database to its volume.
func stageRestoredDatabase(x *runstate.Step) {
	d, run := runstate.ReplacedDataset(x.Case), x.Committed.Run
	if d == nil {
		return
	}
	target := run.Spec.To.Cluster
	if staged := runstate.Staged(x.Case, d); staged.Complete {
		x.Finish(snapshot.StepStage, target, d.Name, fmt.Sprintf("the replica has copied %d MiB to its volume. Later changes in restore %s do not reach production",
			staged.TotalBytes>>20, run.Spec.RestoredDatabase.Name))
		return
	}
	x.Begin(snapshot.StepStage, target, d.Name)
	c := snapshot.Command{Cluster: target, Dataset: snapshot.Key(d), Verb: snapshot.VerbStageRestore, Epoch: d.Status.Epoch, Primary: d.Status.Primary,
		Staging: &snapshot.StagingRequest{Run: run.UID, Source: run.Spec.RestoredDatabase},
		Run:     run.Name, Step: snapshot.StepStage + "." + d.Name, Every: stageInterval, Bound: x.Config.Directive}
	c.ID = snapshot.WithUID(c.Run+"/"+c.Step, run)
	x.Commands = append(x.Commands, c)
}
