package runstate

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DrillTarget returns the standby to drill: the requested one, or the first whose replicas all run.
func DrillTarget(c *Case) (string, string) {
	if len(c.Committed.Datasets) == 0 {
		return "", "the drill cannot run, because it tests a database failover and the application has no dataset"
	}
	requested, why := c.Committed.Run.Spec.To.Cluster, ""
	for _, m := range c.Committed.Datasets[0].Spec.Members {
		if requested != "" && m.Cluster != requested {
			continue
		}
		reason := whyNotDrillable(c, m.Cluster)
		if reason == "" {
			return m.Cluster, ""
		}
		why += reason + "; "
	}
	if why == "" {
		why = fmt.Sprintf("cluster %s has no replica; ", requested)
	}
	return "", fmt.Sprintf("no standby is available for a drill (%s). Run the drill in a cluster that has a streaming standby", strings.TrimSuffix(why, "; "))
}

// whyNotDrillable explains why the replicas in a cluster cannot be drilled, or is empty.
func whyNotDrillable(c *Case, cluster string) string {
	if class := c.Detection.Classes[cluster]; class != detection.Healthy {
		return fmt.Sprintf("cluster %s is %s", cluster, snapshot.DescribeClass(class))
	}
	for _, d := range c.Committed.Datasets {
		o, ok := snapshot.FreshObservation(c.Snapshot, d, cluster)
		switch {
		case snapshot.Member(d, cluster) == nil:
			return fmt.Sprintf("cluster %s has no replica of dataset %s", cluster, d.Name)
		case d.Status.Primary == cluster:
			return fmt.Sprintf("cluster %s runs the primary of dataset %s", cluster, d.Name)
		case !ok || o.State != v1alpha1.StateStreaming:
			return fmt.Sprintf("the replica of dataset %s in cluster %s is not streaming", d.Name, cluster)
		}
	}
	return ""
}

// StartDrillCleanup starts the cleanup. A reason explains why the drill has no valid result.
func (x *Step) StartDrillCleanup(reason, message string) {
	x.Enter(v1alpha1.RunCleaning)
	x.Wait(reason, message)
	if reason != "" {
		x.Note(snapshot.NoteDecision, x.Committed.Run.Name, describeDecision("the drill ends early", reason, message), 0)
	}
	x.Commands = nil
	for _, rd := range x.Status().Datasets {
		x.Begin(snapshot.StepClean, rd.Target, rd.Name)
	}
}
