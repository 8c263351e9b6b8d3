package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

var plansResource = schema.GroupVersionResource{Group: "tripod.dev", Version: "v1alpha1", Resource: "recoveryplans"}

// testPlans creates plans that are right and wrong: a wrong one is refused with
// what to mend.
func testPlans(t *testing.T, h *hub) {
	example, err := os.ReadFile("../../deploy/plans/city.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := in(h.admin(), plansResource, "").Create(context.Background(), object(t, string(example)), metav1.CreateOptions{}); err != nil {
		t.Errorf("deploy/plans/city.yaml: %v", err)
	}
	for text, want := range map[string]string{
		"waves: [{name: data, applications: {names: [{namespace: pay, name: ledger}]}, parallelism: 3}], use: Automatic": "",
		"waves: [{name: data, applications: {}}, {name: data, applications: {}}]":                                        "FieldValueDuplicate spec.waves[1]",
		"waves: [{name: Data, applications: {}}]":                                                                        "spec.waves[0].name",
		"use: Always": "FieldValueNotSupported spec.use",
		"safety: {maxLostFraction: 0.5, minActiveCenters: 1}":                  "",
		"approvals: {required: 2, groups: [a, b]}":                             "",
		"hooks: [{name: a, at: BeforeRun, plan: {name: b}}]":                   "a hook can call another plan only at BeforePlan",
		"hooks: [{name: a, at: BeforeRun, weights: {service: b}}]":             "set a weight",
		"hooks: [{name: a, at: BeforeRun, weights: {service: b, target: -1}}]": "FieldValueInvalid spec.hooks[0].weights.target",
		"hooks: [{name: a, at: BeforeRun, scale: {in: Named, name: b}}]":       "cluster is required for in: Named",
		"hooks: [{name: a, at: BeforeRun, ask: {text: b}, drills: also}]":      "FieldValueNotSupported spec.hooks[0].drills",
		"hooks: [{name: a, at: BeforeRun, ask: {text: b}, drills: Also}]":      "",
		"approvals: {required: 17}":                                            "FieldValueInvalid spec.approvals.required",
		"approvals: {required: 0}":                                             "FieldValueInvalid spec.approvals.required",
		"approvals: {groups: ['']}":                                            "approvals.groups[0]",
		"approvals: {groups: [a, a]}":                                          "FieldValueDuplicate spec.approvals.groups[1]",
		"approvals: {required: 2, expireSeconds: 30}":                          "expireSeconds must be at least 60",
		"approvals: {expireSeconds: 30}":                                       "",
		"safety: {maxLostFraction: 1.5}":                                       "FieldValueInvalid spec.safety.maxLostFraction",
		"hooks: [{name: a, at: BeforePromote, http: {url: 'https://x.example.test'}}, {name: b, at: AfterRun, wait: {condition: 'true'}}]": "",
		"hooks: [{name: a, at: BeforePromote}]":                                                 "a hook must set exactly one of",
		"hooks: [{name: a, at: AfterRoute, wait: {condition: 'true'}, grpc: {address: 'x:1'}}]": "a hook must set exactly one of",
		"hooks: [{name: a, at: Sometimes, wait: {condition: 'true'}}]":                          "FieldValueNotSupported spec.hooks[0].at",
		"hooks: [{name: a, at: AfterRun, wait: {condition: 'true'}, timeoutSeconds: 7200}]":     "FieldValueInvalid spec.hooks[0].timeoutSeconds",
		"hooks: [{name: a, at: AfterRun, wait: {condition: 'size(clusters) > '}}]":              "spec.hooks[0].wait.condition",
		"hooks: [{name: a, at: AfterRun, wait: {condition: 'size(clusters)'}}]":                 "returns a value of type int instead of a bool",
		"hooks: [{name: a, at: AfterRun, wait: {condition: 'pods.size() > 0'}}]":                "undeclared reference to 'pods'",
		"hooks: [{name: a, at: AfterRun, message: {url: 'ftp://x'}}]":                           "hooks[0].message.url",
	} {
		plan := object(t, "{apiVersion: tripod.dev/v1alpha1, kind: RecoveryPlan, metadata: {generateName: p-}, spec: {applications: {}, "+text+"}}")
		made, err := in(h.admin(), plansResource, "").Create(context.Background(), plan, metav1.CreateOptions{})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(withCauses(err), want) {
			t.Errorf("%s: %s, want %q", text, withCauses(err), want)
		}
		if err != nil {
			continue
		}
		if use, _, _ := unstructured.NestedString(made.Object, "spec", "use"); use == "" {
			t.Errorf("%s: spec.use has no default", text)
		}
	}
}

// withCauses returns an error's message, followed by the type and field of each cause.
func withCauses(err error) string {
	text := fmt.Sprint(err)
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok && status.ErrStatus.Details != nil {
		for _, cause := range status.ErrStatus.Details.Causes {
			text += fmt.Sprintf("\n%s %s", cause.Type, cause.Field)
		}
	}
	return text
}
