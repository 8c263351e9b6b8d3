package fence

import (
	"fmt"
	"slices"
	"strings"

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
				fmt.Sprintf("the standby's cluster %s refused to acknowledge the change of primary of dataset %s: %s%s",
					p, snapshot.Key(d), result.Message, c.ResumeHint())
			return f
		case c.Detection.Unreachable(p):
			lost = append(lost, p)
		}
	}
	switch {
	case len(lost) > 0:
		f.Reason, f.Text = snapshot.ReasonFenceUnproven,
			fmt.Sprintf("the failover is blocked, because the old primary in cluster %s may still accept writes. "+
				"The hub can reach neither that cluster nor the standby's cluster %s. Reconnect either cluster%s",
				cluster, strings.Join(lost, ", "), attestHint(c, cluster))
	case len(missing) > 0:
		f.Text = fmt.Sprintf("the run is waiting for cluster %s to acknowledge the failover. "+
			"Until then, the old primary in cluster %s may still accept writes",
			strings.Join(missing, ", "), cluster)
	}
	return f
}

// whyPledgesExpired explains for the evidence why no pledge keeps cluster running.
func whyPledgesExpired(c *runstate.Case, d *v1alpha1.Dataset, cluster string) string {
	switch names := replicas.PledgersToStop(c.Snapshot, d, cluster); {
	case !replicas.InFailsafe(c.Snapshot, d) && d.Status.Lingers != cluster:
		return ""
	case len(names) > 0:
		return fmt.Sprintf(". Cluster %s has confirmed that it will not extend that lease",
			strings.Join(names, ", "))
	}
	return fmt.Sprintf(". Any extension of that lease expires no later than that of the primary in cluster %s, which is also being stopped",
		d.Status.Primary)
}

// canStopPledges is true if every member that must stop pledging is reachable.
func canStopPledges(c *runstate.Case, d *v1alpha1.Dataset, cluster string) bool {
	return replicas.IsGuarded(c.Snapshot, d, cluster) && !slices.ContainsFunc(replicas.PledgersToStop(c.Snapshot, d, cluster), c.Detection.Unreachable)
}
