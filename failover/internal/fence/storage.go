package fence

import (
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// proveOnStorage is Prove for a cluster that shares synchronous storage with a peer (docs/safety.md#storage-fencing). The storage
// may have continued with one array until the old primary stopped, so only a later answer shows that the target has every write.
func proveOnStorage(c *runstate.Case, d *v1alpha1.Dataset, cluster string, revision int64, name string) Result {
	stop := stopOnStorage(c, d, cluster, name)
	if stop.Proof == v1alpha1.FenceNone {
		return stop
	}
	if canCheckSync(c, d) {
		stop.Requests = append(stop.Requests, request{snapshot.StepCheckSync, commandFor(d, d.Status.Primary, snapshot.VerbCheckSync)})
		switch result, _ := c.Result(snapshot.StepCheckSync, d.Name); result.Outcome {
		case snapshot.Done:
			stop.dataLoss.found = &v1alpha1.LossEstimate{}
			return stop
		case snapshot.Refused:
		default:
			return Result{Requests: stop.Requests, Text: fmt.Sprintf("the run is waiting for the storage in cluster %s to confirm that it has every write%s",
				d.Status.Primary, c.LastError(snapshot.StepCheckSync, d.Name))}
		}
	}
	found := withinAcceptedLoss(c, d, cluster, revision, stop)
	if found.Requests = stop.Requests; found.Proof == v1alpha1.FenceNone && canCheckSync(c, d) {
		found.Text = fmt.Sprintf("the storage in cluster %s is not synchronized. The run continues automatically if it resynchronizes. For %s",
			d.Status.Primary, found.Text)
	}
	return found
}

// canCheckSync is true for a failover from the last primary that accepted writes to its connected storage peer.
func canCheckSync(c *runstate.Case, d *v1alpha1.Dataset) bool {
	st := &d.Status
	return !c.IsPlanned() && st.Phase == v1alpha1.DatasetFencing && st.UnsettledAfter == 0 &&
		d.StoragePeer(st.PreviousPrimary) == st.Primary && !c.Detection.Unreachable(st.Primary)
}

// stopOnStorage uses the storage fence only against a lost cluster, because that fence may block all of the cluster's volumes.
func stopOnStorage(c *runstate.Case, d *v1alpha1.Dataset, cluster, name string) Result {
	peer, step := d.StoragePeer(cluster), snapshot.StepStoragePrefix+name
	command := commandFor(d, peer, snapshot.VerbFencePeer)
	command.Peer = cluster
	requests := []request{{step, command}}
	if result, _ := c.Result(step, d.Name); result.Outcome == snapshot.Done {
		return Result{Proof: v1alpha1.FenceStorage, Text: result.Message, Requests: requests}
	}
	if !c.Detection.Unreachable(cluster) {
		return byAgent(c, d, cluster, name)
	}
	if attested, ok := byAttestation(c, cluster); ok {
		return attested
	}
	hint := attestHint(c, cluster) + ". It must then stay off until its storage access is blocked, because its nodes would restart the old pods"
	if c.Detection.Unreachable(peer) {
		return Result{Reason: snapshot.ReasonFenceUnproven, Text: fmt.Sprintf("the hub cannot prove that the old primary has stopped. Cluster %s is "+
			"disconnected, and so is cluster %s, which could block its storage access. Reconnect either cluster%s", cluster, peer, hint)}
	}
	if !isLost(c, cluster) {
		return Result{Reason: snapshot.ReasonFenceUnproven, Text: fmt.Sprintf("the hub does not block the storage access of cluster %s, "+
			"because too few hub members can confirm its outage. Reconnect the cluster, or restore the hub's members%s", cluster, hint)}
	}
	text := fmt.Sprintf("the run is waiting for cluster %s to block the storage access of cluster %s", peer, cluster)
	if why := c.LastError(step, d.Name); why != "" {
		text += why + hint
	}
	return Result{Requests: requests, Text: text}
}

func isLost(c *runstate.Case, cluster string) bool {
	class := c.Detection.Classes[cluster]
	return class == detection.Lost || class == ""
}

// recordOnStorage ends the storage's steps together with the proof. Until then they stay open, so that a run that was paused
// repeats them.
func recordOnStorage(x *runstate.Step, d *v1alpha1.Dataset, f Result) {
	checking := slices.ContainsFunc(f.Requests, func(r request) bool { return r.step == snapshot.StepCheckSync })
	if step := snapshot.FindStep(x.Status(), snapshot.StepCheckSync, d.Name); step != nil && step.State == v1alpha1.StepRunning && !checking {
		x.Fail(step.Name, d.Name, "the check was interrupted") // its answer could be older than the next proof
	}
	if f.Proof == v1alpha1.FenceNone {
		return
	}
	for _, r := range f.Requests {
		if r.command.Verb == snapshot.VerbFence {
			continue
		}
		result, _ := x.Result(r.step, d.Name)
		x.Note(snapshot.NoteResult, r.command.Cluster, result.Message, 0)
		if result.Outcome != snapshot.Done {
			x.Fail(r.step, d.Name, result.Message)
			continue
		}
		x.Finish(r.step, r.command.Cluster, d.Name, result.Message)
		if r.step == snapshot.StepCheckSync && snapshot.FindStep(x.Status(), snapshot.StepLoss, d.Name) != nil {
			x.Finish(snapshot.StepLoss, r.command.Cluster, d.Name, result.Message)
		}
	}
}

// StorageResynchronized is true if a run is paused for a data loss that the target's storage has since recovered.
func StorageResynchronized(c *runstate.Case) bool {
	st := &c.Committed.Run.Status
	return slices.ContainsFunc(c.Committed.Datasets, func(d *v1alpha1.Dataset) bool {
		o, fresh := snapshot.FreshObservation(c.Snapshot, d, d.Status.Primary)
		return fresh && o.Synchronized && canCheckSync(c, d) && snapshot.FindStep(st, snapshot.StepLoss, d.Name) != nil &&
			st.Timeline.PausedAt != nil && o.Age < c.Now.Sub(st.Timeline.PausedAt.Time)
	})
}
