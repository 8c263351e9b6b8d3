package mirror

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
)

// IsWorkload is true for the built-in kinds that keep a number of pods running.
func IsWorkload(group, kind string) bool {
	return group == "apps" && slices.Contains([]string{"Deployment", "StatefulSet", "ReplicaSet", "DaemonSet"}, kind) ||
		group == "" && kind == "ReplicationController"
}

// Pods returns how many pods a workload wants and how many are ready, from the State of its Copy.
// known is false if the state has no status.
func Pods(kind string, state []byte) (desired, ready int64, known bool) {
	var o map[string]any
	if utiljson.Unmarshal(state, &o) != nil || o["status"] == nil {
		return 0, 0, false
	}
	if kind == "DaemonSet" {
		return number(o, "status", "desiredNumberScheduled"), number(o, "status", "numberReady"), true
	}
	return number(o, "spec", "replicas"), number(o, "status", "readyReplicas"), true
}

// NotApplied returns the status of a template whose current version a cluster has refused, or
// that runs in no reachable cluster. It is the template's last status without the claim to be
// ready: the observed generation is an older one, and the counts are the pods that are ready now.
func NotApplied(template *unstructured.Unstructured, copies []Copy, divided bool, message string) map[string]any {
	old, _ := template.Object["status"].(map[string]any)
	if len(old) == 0 {
		return nil
	}
	status := runtime.DeepCopyJSON(old)
	if observed, has := status["observedGeneration"].(int64); has {
		set(status, "observedGeneration", min(observed, template.GetGeneration()-1))
	}
	for _, c := range conditions(status) {
		if c["type"] == "Ready" || c["type"] == "Available" {
			c["status"], c["reason"], c["message"] = "Unknown", "NotApplied", message
		}
	}
	if kind := template.GroupVersionKind(); IsWorkload(kind.Group, kind.Kind) {
		lowerCounts(status, template, copies, divided)
	}
	return status
}

func lowerCounts(status map[string]any, template *unstructured.Unstructured, copies []Copy, divided bool) {
	daemons, ready := template.GetKind() == "DaemonSet", int64(0)
	for i, c := range copies {
		if _, n, _ := Pods(template.GetKind(), c.State); divided || daemons || i == 0 {
			ready += n
		} else {
			ready = min(ready, n)
		}
	}
	if daemons {
		ready = min(ready, number(status, "desiredNumberScheduled"))
		status["numberReady"] = ready
		set(status, "numberAvailable", ready)
		set(status, "updatedNumberScheduled", 0)
		return
	}
	ready = min(ready, number(status, "replicas"))
	set(status, "readyReplicas", ready)
	if template.GetKind() == "StatefulSet" { // its API always has the field
		status["availableReplicas"] = ready
	} else {
		set(status, "availableReplicas", ready)
	}
	set(status, "updatedReplicas", 0)
}
