package standby

import (
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Checks of a cluster, as the preflight names them.
const (
	checkObjects    = "StandbyObjects"
	checkKinds      = "StandbyKinds"
	checkClasses    = "StandbyClasses"
	checkImages     = "StandbyImages"
	checkReferences = "StandbyReferences"
	checkData       = "StandbyData"
	checkLeftovers  = "StandbyLeftovers"
	checkOperators  = "StandbyOperators"
	checkAddresses  = "StandbyAddresses"
	checkDrift      = "StandbyDrift"
	checkPods       = "StandbyPods"
	checkCronJobs   = "StandbyCronJobs"
)

// The findings of these checks go into the conditions Running and Conflict, and not into the preflight.
const (
	checkRunning  = "Running"
	checkUnknown  = "RunningUnknown"
	checkConflict = "Conflict"
)

var (
	// deciding checks fail a target, in the order in which they are told; advisory ones warn.
	deciding = []string{checkKinds, checkClasses, checkReferences, checkImages, checkObjects, checkOperators}
	advisory = []string{checkData, checkLeftovers, checkAddresses, checkDrift, checkPods, checkCronJobs}
)

// Report writes into a status how the clusters stand, and returns the application's conditions
// without their times. settled says of a cluster whether its Site shows every write that was made there.
func Report(w World, status *v1alpha1.StandbyStatus, works map[string]*Work, settled func(cluster string) bool) []metav1.Condition {
	forget(status, func(key Key, cluster string) bool {
		return settled(cluster) && works[cluster].tombstoned.Has(key)
	})
	ready := condition(v1alpha1.ConditionStandbyReady, true, "Ready", fmt.Sprintf(
		"every standby cluster has the application's objects from the active cluster %s, and the objects that they depend on", status.Active))
	status.Clusters = nil
	for _, cluster := range w.App.Spec.Standby.ClusterNames() {
		work := works[cluster]
		entry := v1alpha1.StandbyClusterStatus{Name: cluster, Objects: int32(work.objects)}
		if cluster != status.Active {
			entry.Checks = work.findings.checks(cluster)
		}
		status.Clusters = append(status.Clusters, entry)
		if i := slices.IndexFunc(entry.Checks, failed); i >= 0 && ready.Status == metav1.ConditionTrue {
			ready = condition(ready.Type, false, entry.Checks[i].Check, "in cluster "+cluster+": "+entry.Checks[i].Message)
		}
	}
	status.WorkloadOwners = workloadOwners(w, status, works)
	running := runningOf(w, status, works[status.Active])
	if works[status.Active].empty() {
		ready = condition(ready.Type, false, running.Reason, running.Message)
	}
	return []metav1.Condition{ready, running, conflictOf(works)}
}

// Conditions are the application's while it is held.
func (h *Hold) Conditions() []metav1.Condition {
	running := condition(v1alpha1.ConditionRunning, false, h.Reason, h.Message)
	running.Status = metav1.ConditionUnknown
	return []metav1.Condition{condition(v1alpha1.ConditionStandbyReady, false, h.Reason, h.Message), running}
}

func failed(c v1alpha1.PreflightCheck) bool { return c.Result == v1alpha1.PreflightFailed }

func (f findings) checks(cluster string) (checks []v1alpha1.PreflightCheck) {
	for _, name := range slices.Concat(deciding, advisory) {
		c := v1alpha1.PreflightCheck{Check: name, Target: cluster, Result: v1alpha1.PreflightPassed, Message: f.summary(name)}
		switch warns := slices.Contains(advisory, name); {
		case warns && c.Message == "":
			continue
		case warns:
			c.Result = v1alpha1.PreflightWarning
		case c.Message != "":
			c.Result = v1alpha1.PreflightFailed
		}
		checks = append(checks, c)
	}
	return checks
}

func runningOf(w World, status *v1alpha1.StandbyStatus, work *Work) metav1.Condition {
	const kind = v1alpha1.ConditionRunning
	active, unknown := status.Active, work.findings.summary(checkUnknown)
	missing := slices.IndexFunc(status.WorkloadOwners, func(o v1alpha1.StandbyWorkloadOwner) bool { return o.Cluster != active })
	switch problem := work.findings.summary(checkObjects, checkRunning); {
	case w.Sites[active].Objects == nil:
		return metav1.Condition{Type: kind, Status: metav1.ConditionUnknown, Reason: "SourceUnseen", Message: "in cluster " + active + ": " + problem}
	case missing >= 0 && problem == "":
		return condition(kind, false, "WorkloadsMissing", fmt.Sprintf("%s had workloads in cluster %s, but has none in the active cluster %s. "+
			"Check that the object exists in %[3]s, and that its operator runs there",
			status.WorkloadOwners[missing].Name, status.WorkloadOwners[missing].Cluster, active))
	case work.empty():
		return condition(kind, false, "NothingSelected",
			fmt.Sprintf("there is nothing to copy to standby clusters, because namespace %s in cluster %s has no object that matches the application's "+
				"selector. Deploy the application there, or correct spec.standby.selector", w.App.Namespace, active))
	case problem != "":
		return condition(kind, false, "Starting", "in cluster "+active+": "+problem)
	case unknown != "":
		return metav1.Condition{Type: kind, Status: metav1.ConditionUnknown, Reason: "AvailabilityUnknown", Message: "in cluster " + active + ": " + unknown}
	}
	return condition(kind, true, "Available", "the workloads are available in cluster "+active)
}

func conflictOf(works map[string]*Work) metav1.Condition {
	found := findings{}
	for work := range maps.Values(works) {
		for _, e := range work.findings[checkConflict] {
			found.count(finding{checkConflict, e.value}, 1)
		}
	}
	if len(found) == 0 {
		return condition(v1alpha1.ConditionConflict, false, "Alone", "no other application selects any of this application's objects")
	}
	return condition(v1alpha1.ConditionConflict, true, "SelectedTwice",
		found.summary(checkConflict)+". An object can belong to only one application, so narrow spec.standby.selector in one of the Applications")
}

func condition(kind string, is bool, reason, message string) metav1.Condition {
	c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: reason, Message: message}
	if is {
		c.Status = metav1.ConditionTrue
	}
	return c
}
