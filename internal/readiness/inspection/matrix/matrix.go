// Package matrix interprets stored inspection results, so that the preflight, the metrics and the CLI agree. It is pure.
package matrix

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// ReasonNotInspected means that an inspection has no results for a cluster, or none for the current settings.
	ReasonNotInspected = "NotInspected"
	// ReasonResultExpired means that the hub has not refreshed an inspection result in time.
	ReasonResultExpired = "ResultExpired"
)

// Result is the result of one probe in one cluster.
type Result = v1alpha1.InspectionResult

var states = []v1alpha1.InspectionState{v1alpha1.InspectionPassed, v1alpha1.InspectionWarning, v1alpha1.InspectionUnknown, v1alpha1.InspectionFailed}

// Severity is 0 for Passed, 1 for Warning, 3 for Failed, and 2 for any other state.
func Severity(r Result) int {
	if i := slices.Index(states, r.State); i >= 0 {
		return i
	}
	return slices.Index(states, v1alpha1.InspectionUnknown)
}

// BySeverity orders results from best to worst.
func BySeverity(a, b Result) int { return Severity(a) - Severity(b) }

// Fails reports whether a result fails a preflight. An unknown result does.
func Fails(r Result) bool {
	return r.State != v1alpha1.InspectionPassed && r.State != v1alpha1.InspectionWarning
}

// Row names a result's row in the matrix, such as "Dependency cards".
func Row(r Result) string { return strings.TrimSpace(string(r.Probe) + " " + r.Name) }

// Unknown is the only result of a cluster in which no probe ran.
func Unknown(cluster, reason, message string) Result {
	return Result{Cluster: cluster, Probe: v1alpha1.InspectProber, State: v1alpha1.InspectionUnknown, Reason: reason, Message: message}
}

// Digest identifies the value of an API type.
func Digest(value any) string {
	text, _ := json.Marshal(value) // API types can always be encoded.
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// OfApplication is like Current. It ignores the results of an earlier spec.inspection, and returns nil if there is no such spec.
func OfApplication(app *v1alpha1.Application, now time.Time) []Result {
	status := app.Status.Inspection
	if app.Spec.Inspection == nil {
		return nil
	}
	if status != nil && status.SpecDigest != Digest(app.Spec.Inspection) {
		status = nil
	}
	return Current(status, now)
}

// Current returns a copy of the results, and at least one. Expired results are Unknown, and have no measurements.
func Current(status *v1alpha1.InspectionStatus, now time.Time) []Result {
	if status == nil || len(status.Results) == 0 {
		return []Result{Unknown("", ReasonNotInspected, "no cluster has been inspected with the current settings yet")}
	}
	results := slices.Clone(status.Results)
	if now.After(status.ExpiresAt.Time) {
		for i, r := range results {
			results[i] = Result{Cluster: r.Cluster, Probe: r.Probe, Name: r.Name, State: v1alpha1.InspectionUnknown, Reason: ReasonResultExpired,
				Message: "the last result is from " + status.InspectedAt.UTC().Format(time.RFC3339) + " and has expired. Check the hub leader's log"}
		}
	}
	return results
}

// Clusters returns the sorted columns of the matrix.
func Clusters(results []Result) (clusters []string) {
	for _, r := range results {
		if r.Cluster != "" {
			clusters = append(clusters, r.Cluster)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// Summarize returns the worst result that applies to a cluster. Its message names the probe, and counts the other problems.
func Summarize(results []Result, cluster string) Result {
	results = slices.DeleteFunc(slices.Clone(results), func(r Result) bool { return r.Cluster != cluster && r.Cluster != "" })
	if len(results) == 0 {
		return Unknown(cluster, ReasonNotInspected, "this cluster has not been inspected yet")
	}
	problems := slices.DeleteFunc(results, func(r Result) bool { return r.State == v1alpha1.InspectionPassed })
	if len(problems) == 0 {
		return Result{Cluster: cluster, State: v1alpha1.InspectionPassed}
	}
	worst := slices.MaxFunc(problems, BySeverity)
	message := Row(worst) + ": " + worst.Message
	if len(problems) > 1 {
		message += fmt.Sprintf(". `tripodctl inspection` shows all %d problems", len(problems))
	}
	return Result{Cluster: cluster, State: worst.State, Reason: worst.Reason, Message: message}
}
