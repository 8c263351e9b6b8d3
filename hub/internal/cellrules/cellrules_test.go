package cellrules

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	created = `
metadata: {namespace: pay, name: users}
spec:
  keyType: Numeric
  slots: 100
  database: app
  tables: [{name: users, key: id}]
  pinnedKeys: [{key: "7", initialCell: a}]
  routing: {service: app, header: User}
  cells: [{name: a, role: Keyed, initialSlots: 0-49}, {name: b, role: Keyed, initialSlots: 50-99}, {name: c, role: Draining}]
  template:
    objects:
    - {apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: "${cell}"}, spec: {datasets: ["${cell}-db"]}}
    - {apiVersion: tripod.dev/v1alpha1, kind: Dataset, metadata: {name: "${cell}-db"}, spec: {driver: postgresql, members: [{cluster: north-1}]}}
`
	serving = created + "status:\n  ranges: [{first: 0, last: 100, cell: a}]\n"
	moving  = serving + "  move: {run: r, from: a, to: b}\n"
	valid   = "<nil>"
)

var managed = strings.Replace(serving, "routing:", "managedIDs: {maxCells: 7}\n  routing:", 1)

func parse[T any](t *testing.T, text string) *T {
	t.Helper()
	object := new(T)
	if err := yaml.UnmarshalStrict([]byte(text), object); err != nil {
		t.Fatal(err)
	}
	return object
}

func TestValidateKeySpace(t *testing.T) {
	for _, test := range []struct{ before, old, next, want string }{
		{created, "initialSlots", "home: north-1, values: {}, initialSlots", valid},
		{created, "0-49", "0-48", "owns the slots 49"},
		{created, "0-49", "0-50", "already lists the slots 50"},
		{created, "50-99", "50-100", "has only the slots 0-99"},
		{created, "0-49", "49-0", "spec.cells[0].initialSlots"},
		{created, "b, role: Keyed", "b, role: Global", "role Global holds"},
		{created, "Keyed", "Draining", "at least one cell"},
		{created, "initialCell: a", "initialCell: x", "spec.pinnedKeys[0].initialCell"},
		{created, "header: User", "header: User, cookie: user", "exactly one"},
		{created, ", header: User", "", "exactly one"},
		{created, "key: id}", "key: id}, {name: users, key: other}", "spec.tables[1]: Duplicate"},
		{created, "-db", "-renamed", valid},
		{created, "Numeric", "Hashed", valid},
		{created, "routing:", "localTables: [{name: users}]\n  routing:", "spec.localTables[0]: Duplicate"},
		{created, "routing:", "localTables: [{name: '*', initialRows: Copied}]\n  routing:", "spec.localTables[0].name"},
		{created, "routing:", "referenceTables: [{name: rates}]\n  routing:", "spec.referenceCell: Required"},
		{created, "routing:", "referenceCell: x\n  routing:", "spec.referenceCell: Invalid"},
		{created, "routing:", "managedIDs: {maxCells: 2}\n  routing:", "spec.cells: Forbidden"},
		{serving, "routing:", "referenceTables: [{name: rates}]\n  referenceCell: c\n  managedIDs: {}\n  routing:", valid},
		{managed, "maxCells: 7", "maxCells: 31", "spec.managedIDs: Forbidden"},
		{serving, "-db", "-renamed", "Dataset a-db holds data"},
		{serving, "kind: Application", "kind: Other", "spec.template"},
		{serving, "Numeric", "Hashed", "spec.keyType"},
		{serving, "slots: 100", "slots: 10", "Set it back to 100"},
		{serving, "database: app", "database: other", "spec.database"},
		{serving, `"7"`, `"8"`, `Keep key "7" here`},
		{serving, "Cell: a}", `Cell: a}, {key: "-8"}`, valid},
		{serving, "Cell: a}", `Cell: a}, {key: "08"}`, "leading zeros"},
		{serving, "Cell: a}", `Cell: a}, {key: "7"}`, "Duplicate"},
		{serving, "a, role: Keyed", "a, role: Global", "a still owns keys"},
		{serving, "a, role: Keyed", "a, role: Draining", valid},
		{serving, "{name: b, role: Keyed, initialSlots: 50-99}, ", "", valid},
		{serving, "key: id}", "key: id}, {name: orders, key: user}", valid},
		{moving, "key: id}", "key: id}, {name: orders, key: user}", "spec.tables: Forbidden: run r"},
		{moving, "name: b", "name: d", "tripodctl run abort r"},
		{moving, "name: c", "name: d", valid},
	} {
		before, after := parse[v1alpha1.KeySpace](t, test.before), parse[v1alpha1.KeySpace](t, strings.ReplaceAll(test.before, test.old, test.next))
		n := Namespace{KeySpaces: []v1alpha1.KeySpace{*before}}
		if got := fmt.Sprint(n.ValidateKeySpace(before, after).ToAggregate()); !strings.Contains(got, test.want) {
			t.Errorf("after replacing %q with %q, got %s, want %s", test.old, test.next, got, test.want)
		}
	}
}

func TestKeySpacesCannotClaimTheSameRequests(t *testing.T) {
	k := parse[v1alpha1.KeySpace](t, created)
	for routing, want := range map[string]string{
		"service: app, header: user": "KeySpace orders already", "service: app, header: Order": valid, "service: other, header: User": valid,
	} {
		n := Namespace{KeySpaces: []v1alpha1.KeySpace{*parse[v1alpha1.KeySpace](t, "{metadata: {name: orders}, spec: {routing: {"+routing+"}}}")}}
		if got := fmt.Sprint(n.ValidateKeySpace(nil, k).ToAggregate()); !strings.Contains(got, want) {
			t.Errorf("beside %q, got %s, want %s", routing, got, want)
		}
		if errs := n.ValidateKeySpace(k, k); len(errs) > 0 {
			t.Errorf("beside %q, an update that keeps the routing is rejected: %v", routing, errs)
		}
	}
}

const run = `{application: {namespace: pay, name: a}, slots: {keySpace: users, moves: [{slots: "0-9,100", from: a, to: b}, {slots: 5-6, from: b, to: a}]}}`

func TestValidateRun(t *testing.T) {
	n := Namespace{KeySpaces: []v1alpha1.KeySpace{*parse[v1alpha1.KeySpace](t, serving)}}
	for _, test := range []struct{ old, next, want string }{
		{"", "", valid},
		{"users", "other", "no such KeySpace"},
		{"{application", "{plan: lenient, application", "spec.plan"},
		{"name: a", "name: b", "spec.application.name"},
		{"100", "101", "does not own the key slots 101"},
		{"from: b, to: a", "from: a, to: b", "moves[1].from"},
		{"5-6", "' '", "moves[1].slots: Required"},
		{"5-6", "all", "moves[1].slots: Invalid"},
		{"to: b", "to: a", "already owns"},
		{"to: b", "to: c", `role "Keyed"`},
		{"to: b", "to: unknown", "are a, b, c"},
	} {
		if got := fmt.Sprint(n.ValidateRun(parse[v1alpha1.RecoveryRunSpec](t, strings.ReplaceAll(run, test.old, test.next)))); !strings.Contains(got, test.want) {
			t.Errorf("after replacing %q with %q, got %s, want %s", test.old, test.next, got, test.want)
		}
	}
}

func TestAKeySpaceIsBusyBetweenTheMovesOfARun(t *testing.T) {
	k, n := parse[v1alpha1.KeySpace](t, serving), Namespace{Runs: []*v1alpha1.RecoveryRun{parse[v1alpha1.RecoveryRun](t, "spec: "+run)}}
	if n.WhyBusy(k) == "" {
		t.Error("the KeySpace of an unfinished run is not busy")
	}
	if k.Namespace = "other"; n.WhyBusy(k) != "" {
		t.Error("a KeySpace of another namespace is busy")
	}
}
