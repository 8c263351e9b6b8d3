package phases

import (
	"cmp"
	"fmt"
	"slices"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// awaitDrain keeps a planned move from closing its source until the application's poolers hold new transactions (decision 0078).
// Like hooks.Gate, it discards the step's changes until then. No safety rule depends on a pooler.
func awaitDrain(x *runstate.Step) {
	run := x.Committed.Run
	pooled := slices.DeleteFunc(slices.Clone(x.Committed.Services), func(g *v1alpha1.GlobalService) bool { return g.Pooler() == nil })
	drain := snapshot.FindStep(&run.Status, snapshot.StepDrain, "")
	if !x.InPhase(v1alpha1.RunClosing) || len(pooled) == 0 || drain == nil && run.Changed() {
		return
	}
	if drain == nil {
		x.Discard()
		x.Begin(snapshot.StepDrain, "", "")
		x.Wait("", "the poolers are finishing their open transactions")
		x.RecordRequest()
		return
	}
	result := "the poolers hold new transactions, and have no open ones"
	for _, g := range pooled {
		problem := whyNotDrained(x.Case, g)
		switch {
		case problem == "" || run.Changed():
		case !traffic.DrainOverdue(x.Snapshot, drain, g.Pooler()):
			x.Discard()
			return
		case g.Pooler().OnDrainTimeout == v1alpha1.ContinueAfterDrainTimeout:
			result = "the move continues although " + problem
		default:
			x.Discard()
			x.Fail(snapshot.StepDrain, "", problem)
			x.Abort(snapshot.ReasonNotDrained, fmt.Sprintf("the move was cancelled and nothing was changed, because %s. Try again, or change "+
				"drainSeconds or onDrainTimeout in spec.proxy.pooler of GlobalService %s", problem, snapshot.Key(g)))
			return
		}
	}
	x.Finish(snapshot.StepDrain, "", "", result)
	if !run.Changed() {
		x.Status().Timeline.ClosingAt = drain.StartedAt.DeepCopy() // clients have waited since then
	}
}

// whyNotDrained is empty when every pooler that clients use has paused for the run. A cluster that is not healthy cannot answer.
func whyNotDrained(c *runstate.Case, g *v1alpha1.GlobalService) string {
	for _, cluster := range g.RoutedClusters() {
		proxy := g.RouteIn(cluster).Proxy
		if c.Detection.Classes[cluster] != detection.Healthy || proxy == nil || proxy.ReadyPods == 0 || proxy.Pooler == nil {
			continue
		}
		if proxy.Pooler.PausedFor != string(c.Committed.Run.UID) {
			return fmt.Sprintf("the pooler in cluster %s did not pause within %d s (%s)", cluster, g.Pooler().DrainSeconds,
				cmp.Or(proxy.Pooler.Message, "its agent has not responded"))
		}
	}
	return ""
}
