package fence

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/replicas"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// stopPledges asks all pledgers in parallel to stop pledging. The result has no text once all have
// confirmed.
func stopPledges(c *runstate.Case, d *v1alpha1.Dataset, cluster, name string) Result {
	var f Result
	var missing, lost []string
	for _, p := range replicas.PledgersToStop(c.Snapshot, d, cluster) {
		step := name + "." + snapshot.StepWithhold + "." + p
		if c.Succeeded(step, d.Name) {
			continue
		}
		missing = append(missing, p)
		f.Requests = append(f.Requests,
			request{step, snapshot.Command{Cluster: p, Dataset: snapshot.Key(d), Verb: snapshot.VerbWithhold, Epoch: d.Status.Epoch, Primary: d.Status.Primary}})
		result, done := c.Result(step, d.Name)
		switch {
		case done && result.Outcome == snapshot.Done:
		case done && result.Outcome == snapshot.Refused:
			f.Reason, f.Text = snapshot.ReasonRefused,
				fmt.Sprintf("%s refused to acknowledge epoch %d of %s: %s%s", p, d.Status.Epoch, snapshot.Key(d), result.Message, c.ResumeHint())
			return f
		case c.Detection.Classes[p] == detection.Lost || c.Detection.Classes[p] == "":
			lost = append(lost, p)
		}
	}
	switch {
	case len(lost) > 0:
		f.Reason, f.Text = snapshot.ReasonFenceUnproven,
			fmt.Sprintf("%s is disconnected, and its primary may keep running in failsafe mode on pledges from %s, which is also "+
				"disconnected: reconnect one of them, and the run continues%s", cluster, strings.Join(lost, ", "), attestHint(c, cluster))
	case len(missing) > 0:
		f.Text = fmt.Sprintf("waiting until %s stops giving pledges to %s, which can keep its primary running in failsafe mode", strings.Join(missing, ", "), cluster)
	}
	return f
}

// whyPledgesExpired explains for the evidence why no pledge keeps cluster running.
func whyPledgesExpired(c *runstate.Case, d *v1alpha1.Dataset, cluster string) string {
	switch names := replicas.PledgersToStop(c.Snapshot, d, cluster); {
	case !replicas.InFailsafe(c.Snapshot, d) && d.Status.Lingers != cluster:
		return ""
	case len(names) > 0:
		return fmt.Sprintf("; %s has acknowledged the epoch, and its last pledge has expired", strings.Join(names, ", "))
	}
	return fmt.Sprintf("; its pledges expire no later than those that the fencing of %s waits for", d.Status.Primary)
}

// canStopPledges is true if every member that must stop pledging is reachable.
func canStopPledges(c *runstate.Case, d *v1alpha1.Dataset, cluster string) bool {
	return replicas.IsGuarded(c.Snapshot, d, cluster) && !slices.ContainsFunc(replicas.PledgersToStop(c.Snapshot, d, cluster), func(p string) bool {
		return c.Detection.Classes[p] == detection.Lost || c.Detection.Classes[p] == ""
	})
}
