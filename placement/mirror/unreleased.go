package mirror

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Unreleased returns the status of a template that waits for a release, which deployment tools read as "in progress".
// If the release has failed, a Deployment gets the only failure that those tools know. Other kinds have none.
func Unreleased(template *unstructured.Unstructured, copies []Copy, divided, failed bool, message string) map[string]any {
	status := NotApplied(template, copies, divided, message)
	if !failed || template.GroupVersionKind().GroupKind().String() != "Deployment.apps" {
		return withoutFailure(status)
	}
	if status == nil {
		status = map[string]any{}
	}
	status["observedGeneration"] = template.GetGeneration()
	status["conditions"] = []any{map[string]any{
		"type": "Progressing", "status": "False", "reason": deadlineExceeded, "message": message, "lastUpdateTime": nil, "lastTransitionTime": nil,
	}}
	return status
}

const deadlineExceeded = "ProgressDeadlineExceeded"

// ShowsFailedRelease reports whether a template still has the failure that Unreleased wrote. A cluster's own has a timestamp.
func ShowsFailedRelease(template *unstructured.Unstructured) bool {
	status, _ := template.Object["status"].(map[string]any)
	return template.GetKind() == "Deployment" &&
		slices.ContainsFunc(conditions(status), func(c map[string]any) bool { return c["reason"] == deadlineExceeded && c["lastUpdateTime"] == nil })
}

// withoutFailure removes the result of an earlier release.
func withoutFailure(status map[string]any) map[string]any {
	if slices.ContainsFunc(conditions(status), func(c map[string]any) bool { return c["reason"] == deadlineExceeded }) {
		delete(status, "conditions")
	}
	return status
}
