package runstate

import (
	"fmt"

	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DrillTarget returns the standby to drill: the requested one, or the first whose replicas all run.
func DrillTarget(c *Case) (string, string) {
	if len(c.Committed.Datasets) == 0 {
		return "", "the application has no dataset: there is no data to drill with"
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
		why += fmt.Sprintf("%s: %s; ", m.Cluster, reason)
	}
	if why == "" {
		why = requested + ": has no replica; "
	}
	return "", "no standby can be drilled: " + why + "start the drill again when a standby is streaming"
}

// whyNotDrillable explains why the replicas in a cluster cannot be drilled, or is empty.
func whyNotDrillable(c *Case, cluster string) string {
	if class := c.Detection.Classes[cluster]; class != detection.Healthy {
		return "is " + snapshot.OrUnknown(class)
	}
	for _, d := range c.Committed.Datasets {
		o, ok := snapshot.FreshObservation(c.Snapshot, d, cluster)
		switch {
		case snapshot.Member(d, cluster) == nil:
			return "has no replica of dataset " + d.Name
		case d.Status.Primary == cluster:
			return "is the primary of dataset " + d.Name + ", which a drill never touches"
		case !ok || o.State != v1alpha1.StateStreaming:
			return "its replica of dataset " + d.Name + " is not streaming"
		}
	}
	return ""
}

// StartDrillCleanup starts the cleanup. A reason explains why the drill has no valid result.
func (x *Step) StartDrillCleanup(reason, message string) {
	x.Enter(v1alpha1.RunCleaning)
	x.Wait(reason, message)
	if reason != "" {
		x.Note(snapshot.NoteDecision, x.Committed.Run.Name, "ends: "+reason+": "+message, 0)
	}
	x.Commands = nil
	for _, rd := range x.Status().Datasets {
		x.Begin(snapshot.StepClean, rd.Target, rd.Name)
	}
}
