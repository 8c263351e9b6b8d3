package hubtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/failover/hook"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// attempt runs a hook with a new Runner, as a new leader does.
func (f trafficFleet) attempt(ctx context.Context, definition string, timeout time.Duration) failover.Result {
	call := failover.HookCall{Application: v1alpha1.ApplicationReference{Namespace: "pay"}, Bound: timeout, Run: &v1alpha1.RecoveryRun{
		ObjectMeta: metav1.ObjectMeta{Name: "move"},
		Spec:       v1alpha1.RecoveryRunSpec{From: v1alpha1.Place{Cluster: "north-1"}, To: v1alpha1.Place{Cluster: "south-1"}},
	}}
	if err := yaml.UnmarshalStrict([]byte(definition), &call.Hook); err != nil {
		return failover.Result{Outcome: failover.Failed, Message: err.Error()}
	}
	return hook.New(hook.Config{Hub: f.api, View: func(context.Context) (map[string]any, error) { return nil, nil }}).Do(ctx, call)
}

func expectResult(t *testing.T, got failover.Result, done bool, message string) {
	t.Helper()
	if (got.Outcome == failover.Done) != done || !strings.Contains(got.Message, message) {
		t.Errorf("got %+v, want done=%t and %q", got, done, message)
	}
}

func (f trafficFleet) testHookResumes(t *testing.T) {
	const definition = "weights: {service: ledger-api, active: 0, target: 1, steps: 5, intervalSeconds: %d}"
	before, result := f.service(t).Generation, make(chan failover.Result, 1)
	term, endTerm := context.WithCancel(t.Context())
	defer endTerm()
	go func() { result <- f.attempt(term, fmt.Sprintf(definition, 60), time.Hour) }()
	awaitTraffic(t, "(?s)Route: +Proven.*south-1 10%")
	endTerm()
	expectResult(t, <-result, false, "--weights north-1=1,north-2=1,south-1=0")
	expectResult(t, f.attempt(t.Context(), fmt.Sprintf(definition, 0), time.Minute), true, "north-1 from 1 to 0, south-1 from 0 to 1")
	expectResult(t, f.attempt(t.Context(), fmt.Sprintf(definition, 60), time.Minute), true, "")
	f.expectWeights(t, "0 1 1")
	if g := f.service(t); g.Generation-before != 5 || g.Annotations["tripod.dev/traffic-shift"] != "" {
		t.Errorf("five steps changed the spec %d times, and left the annotations %v", g.Generation-before, g.Annotations)
	}
}

func (f trafficFleet) testHooksWait(t *testing.T) {
	const short = 1750 * time.Millisecond
	f.agents["north-2"].StalePod.Store(true)
	expectResult(t, f.attempt(t.Context(), "weights: {service: ledger-api, target: 1}", short), false, "has not confirmed the route yet")
	expectResult(t, f.attempt(t.Context(), `wait: {condition: 'routeProven("pay/ledger-api")'}`, short), false, "north-2 has not confirmed the route yet")
	expectResult(t, f.attempt(t.Context(), `wait: {condition: '!routeProven("typo")'}`, short/3), false, "read GlobalService pay/typo")
	expectResult(t, f.attempt(t.Context(), "weights: {service: ledger, target: 1, steps: 9, intervalSeconds: 60}", time.Minute), true, "ActiveOnly")
	f.agents["north-2"].StalePod.Store(false)
	expectResult(t, f.attempt(t.Context(), `wait: {condition: 'routeProven("ledger-api")'}`, time.Minute), true, "")
}

func (f trafficFleet) testHookTimeout(t *testing.T) {
	for fields, want := range map[string]string{
		"steps: 5, intervalSeconds: 13": "at least 62 seconds", "steps: 5, intervalSeconds: 12": "<nil>", "intervalSeconds: 5": "no effect",
	} {
		err := f.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: RecoveryPlan, metadata: {generateName: plan-}, spec: {
  applications: {names: [{namespace: pay, name: books}]}, hooks: [{name: shift, at: AfterRoute, weights: {service: web, target: 1, `+fields+`}}]}}`)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", fields, err, want)
		}
	}
}
