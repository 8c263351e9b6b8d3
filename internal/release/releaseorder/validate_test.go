package releaseorder

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func decode[T any](t *testing.T, text string) *T {
	t.Helper()
	object := new(T)
	if err := yaml.UnmarshalStrict([]byte(text), object); err != nil {
		t.Fatal(err)
	}
	return object
}

func order(t *testing.T, spec string) *v1alpha1.ReleaseOrder {
	return decode[v1alpha1.ReleaseOrder](t, "{metadata: {namespace: pay, name: friday}, spec: {"+spec+"}}")
}

func wantError(t *testing.T, input string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("%.100s: got %v, want %q", input, err, want)
	}
}

func TestValidateNamesTheInvalidField(t *testing.T) {
	for _, row := range [][2]string{
		{"applications: [{name: a}], stages: [{name: s, applications: [a], groupPercents: [25, 100]}], checks: [{stages: [s, remaining]}]", ""},
		{"applications: [{name: a}, {name: b, placement: a, namespace: pay}]", "applications[1].placement"},
		{"applications: [{name: a, migrations: [{beforeStage: s}]}]", "beforeStage"},
		{"stages: [{name: remaining}]", "stages[0].name"},
		{"stages: [{groupPercents: [50, 50]}]", "groupPercents"},
		{"stages: [{applications: [a]}]", "stages[0].applications"},
		{"checks: [{stages: [s]}]", "checks[0].stages"},
		{"checks: [{http: {path: /a/../b}}]", "http.path"},
		{"checks: [{limits: {min: '10', max: '9'}}]", "limits.min"},
		{"checks: [{prometheus: {query: up}, limits: {maxAboveStable: '0'}}]", "prometheus.query"},
		{"reason: " + strings.Repeat("x", maxSpecBytes), "Too long"},
	} {
		wantError(t, row[0], Validate(order(t, row[0])).ToAggregate(), row[1])
	}
}

func TestOnlyTheControlChangesAndItKeepsTheDigest(t *testing.T) {
	running, other := order(t, "applications: [{digest: a}]"), order(t, "applications: [{digest: b}]")
	aborted := order(t, "applications: [{digest: a}], control: {state: Aborted}")
	wantError(t, "abort", ValidateUpdate(running, aborted).ToAggregate(), "")
	wantError(t, "undo the abort", ValidateUpdate(aborted, running).ToAggregate(), "was aborted")
	wantError(t, "change the revision", ValidateUpdate(running, other).ToAggregate(), "only spec.control")
	if Digest(running) != Digest(aborted) || Digest(running) == Digest(other) {
		t.Error("the digest must depend on the revisions, and not on spec.control")
	}
}

func TestAnOrderNeedsAStoredCompatibleRevision(t *testing.T) {
	p := decode[v1alpha1.Placement](t, `{spec: {release: {trigger: Manual, pods: {}}},
  status: {release: {minRevision: 2, revisions: [{number: 1, digest: a}, {number: 2, digest: b}]}}}`)
	for _, row := range [][2]string{
		{"applications: [{revision: 2, digest: b}]", ""},
		{"applications: [{revision: 2, digest: a}]", "digest"},
		{"applications: [{revision: 3}]", "no revision 3"},
		{"applications: [{revision: 1, digest: a}]", "incompatible"},
		{"applications: [{revision: 1, digest: a}], override: BreakGlass", ""},
	} {
		o := order(t, row[0])
		wantError(t, row[0], CheckPlacement(o, o.Spec.Applications[0], p), row[1])
	}
}

func TestOnlyResourceNamesOfOrdersAreParsed(t *testing.T) {
	name := ResourceName(order(t, ""))
	for _, text := range []string{name, name + "/report", "pay.friday", "namespaces/pay"} {
		if key, ok := ParseResourceName(text); ok != (text == name) || ok && key.String() != "pay/friday" {
			t.Errorf("%s: got %v, %t", text, key, ok)
		}
	}
}
