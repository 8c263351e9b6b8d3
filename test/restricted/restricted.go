// Package restricted evaluates pods with Kubernetes' own Pod Security checks. Its test covers the shipped
// manifests, and each package that generates a pod calls Require in its own tests.
package restricted

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psa "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
)

// Violations describes how a pod violates the level restricted. It is empty if the pod meets the level.
func Violations(tb testing.TB, pod *corev1.PodSpec) string {
	tb.Helper()
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	if err != nil {
		tb.Fatal(err)
	}
	level := psa.LevelVersion{Level: psa.LevelRestricted, Version: psa.LatestVersion()}
	result := policy.AggregateCheckResults(evaluator.EvaluatePod(level, &metav1.ObjectMeta{}, pod))
	return result.ForbiddenDetail()
}

// Require fails the test unless the pod meets the level restricted.
func Require(tb testing.TB, name string, pod *corev1.PodSpec) {
	tb.Helper()
	if violations := Violations(tb, pod); violations != "" {
		tb.Errorf("%s violates the Pod Security level restricted: %s", name, violations)
	}
}
