package main

import (
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// noteWaits prints one sentence about the gravest wait of an application's databases, and one
// about objectives that it misses.
func noteWaits(notes io.Writer, a *v1alpha1.Application) {
	for _, kind := range []string{v1alpha1.ConditionAvailable, v1alpha1.ConditionUpToDate, v1alpha1.ConditionProtected} {
		if c := meta.FindStatusCondition(a.Status.Conditions, kind); c != nil && c.Status == metav1.ConditionFalse {
			fmt.Fprintf(notes, "%s/%s is not %s: %s\n", a.Namespace, a.Name, kind, c.Message)
			break
		}
	}
	if c := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionObjectivesMet); c != nil && c.Status == metav1.ConditionFalse {
		fmt.Fprintf(notes, "%s/%s misses its objectives: %s\n", a.Namespace, a.Name, c.Message)
	}
}
