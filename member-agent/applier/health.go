package applier

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const unobserved = "its controller has not observed the latest change yet"

// health tells whether an object does what it is for, as far as its status says. A workload is
// healthy when `kubectl rollout status` ends well. A kind without such a status is healthy once applied.
func health(obj *unstructured.Unstructured) (bool, string) {
	wrong := ailment(obj)
	return wrong == "", wrong
}

func ailment(obj *unstructured.Unstructured) string {
	phase := text(obj, "status", "phase")
	switch kind := obj.GetKind(); {
	case awaitsController(obj):
		return unobserved
	case rollsOut(obj):
		return rollout(obj)
	case kind == "Job":
		return condition(obj, "Failed", "True")
	case kind == "PersistentVolumeClaim" && phase != "Bound":
		return "the claim is not bound to a volume, and its phase is " + phase
	case kind == "Pod" && phase == "Succeeded":
		return ""
	case kind == "Pod" && phase != "Running":
		return "the pod is " + phase
	}
	return cmp.Or(condition(obj, "Ready", "False"), condition(obj, "Available", "False"), condition(obj, "Established", "False"))
}

func rollsOut(obj *unstructured.Unstructured) bool {
	return slices.Contains([]string{"Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController"}, obj.GetKind())
}

// awaitsController is true while an object's status describes an earlier generation, unless its phase or result decides its health.
func awaitsController(obj *unstructured.Unstructured) bool {
	switch kind, phase := obj.GetKind(), text(obj, "status", "phase"); {
	case rollsOut(obj):
		return number(obj, 0, "status", "observedGeneration") < obj.GetGeneration()
	case kind == "Job", kind == "PersistentVolumeClaim" && phase != "Bound", kind == "Pod" && phase != "Running":
		return false
	}
	return number(obj, obj.GetGeneration(), "status", "observedGeneration") < obj.GetGeneration()
}

// rollout says how far a workload has come; empty at its end.
func rollout(obj *unstructured.Unstructured) string {
	short := func(field string, want int64, what string) string {
		if n := number(obj, 0, "status", field); n < want {
			return fmt.Sprintf("%d of %d %s", n, want, what)
		}
		return ""
	}
	const renewed = "replicas use the new pod template"
	want := number(obj, 1, "spec", "replicas")
	if obj.GetKind() == "DaemonSet" {
		want = number(obj, 0, "status", "desiredNumberScheduled")
	}
	toRenew := want - number(obj, 0, "spec", "updateStrategy", "rollingUpdate", "partition")
	if text(obj, "spec", "updateStrategy", "type") == "OnDelete" {
		toRenew = 0
	}
	switch obj.GetKind() {
	case "DaemonSet":
		return cmp.Or(short("updatedNumberScheduled", toRenew, renewed), short("numberAvailable", want, "ready"))
	case "StatefulSet":
		return cmp.Or(short("readyReplicas", want, "ready"), short("updatedReplicas", toRenew, renewed))
	case "Deployment":
		all := max(want, number(obj, 0, "status", "replicas"))
		return cmp.Or(short("updatedReplicas", all, renewed), short("availableReplicas", all, "ready"), condition(obj, "Progressing", "False"))
	}
	return short("readyReplicas", want, "ready")
}

func text(obj *unstructured.Unstructured, path ...string) string {
	s, _, _ := unstructured.NestedString(obj.Object, path...)
	return s
}

func number(obj *unstructured.Unstructured, missing int64, path ...string) int64 {
	n, found, err := unstructured.NestedInt64(obj.Object, path...)
	if err != nil || !found {
		return missing
	}
	return n
}

// condition is the message of a condition of that type and status; empty if there is none.
func condition(obj *unstructured.Unstructured, kind, status string) string {
	list, _, _ := unstructured.NestedSlice(obj.Object, "status", "conditions")
	for _, item := range list {
		c, ok := item.(map[string]any)
		if !ok || c["type"] != kind || c["status"] != status {
			continue
		}
		message, _ := c["message"].(string)
		return cmp.Or(message, kind+" is "+status)
	}
	return ""
}
