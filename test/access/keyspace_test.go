package access

import (
	"context"
	"fmt"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// cellTemplate is the field spec.template, with more objects than a cell requires.
func cellTemplate(objects ...string) string {
	return "template: {counters: {port: 30440}, objects: [" + strings.Join(append(objects,
		manifest("Application ${cell}", "spec: {datasets: ['${cell}-db']}"),
		manifest("Dataset ${cell}-db", "spec: {driver: postgresql, members: [{cluster: north-1}, {cluster: south-1}]}")), ", ") + "]}"
}

func keySpace(fields ...string) string {
	return "spec: {database: app, tables: [{name: users, key: id}], " + strings.Join(fields, ", ") + "}"
}

const (
	twoCells        = "cells: [{name: a}, {name: b}]"
	templateApplied = `"status":"True","type":"TemplateApplied"`
)

// cellTeam is a team that may use both clusters.
func (f *fleet) cellTeam(t *testing.T, name string) *actor {
	team := f.team(t, name)
	f.root.creates(t, grant(name, name, toUse("south-1"))...)
	f.root.rightsHold(t)
	t.Cleanup(func() { _ = f.root.delete(context.Background(), "Namespace "+name) }) // The agents would retry its Datasets forever.
	return team
}

func (f *fleet) keySpaceCreatesCells(t *testing.T) {
	team, ctx := f.cellTeam(t, "cells"), t.Context()
	const name = "KeySpace cells/users"
	settings := func(data string) string {
		return cellTemplate(manifest("ConfigMap ${cell}", "data: {port: '${port}', "+data+"}"))
	}
	team.creates(t, manifest("ConfigMap cells/a", "data: {owner: other}"), manifest(name, keySpace(twoCells, settings("old: '<&>'"))))
	contains(t, team.awaits(t, name, "NameConflict"), "ConfigMap a already exists")
	team.lacks(t, "Dataset cells/a-db")
	contains(t, team.awaits(t, "Dataset cells/b-db", there), `"members":[{"cluster":"south-1","link":"Synchronous","parameters":{"wal_level":"logical"}}`)
	must(t, team.delete(ctx, "ConfigMap cells/a"))
	team.awaits(t, name, templateApplied)
	team.awaits(t, "ConfigMap cells/a", `"port":"30440"`)

	must(t, team.patch(ctx, "Dataset cells/b-db", "spec: {members: [{cluster: south-1}]}"))
	must(t, team.patch(ctx, name, "spec: {cells: [{name: b}, {name: c}], "+settings("")+"}"))
	team.awaits(t, "Application cells/c", there)
	team.awaits(t, "ConfigMap cells/b", `"data":{"port":"30441"}`)
	contains(t, team.awaits(t, "Dataset cells/b-db", there), `"members":[{"cluster":"south-1","link":"Synchronous"}]`)

	must(t, team.delete(ctx, name))
	team.creates(t, manifest(name, keySpace("cells: [{name: d}, {name: c, home: south-1}]", settings(""))))
	contains(t, team.awaits(t, name, templateApplied), `"index":2,"name":"c"`, `"index":3,"name":"d"`)
	team.awaits(t, "Dataset cells/c-db", `"members":[{"cluster":"south-1","link"`)
	team.awaits(t, "Dataset cells/a-db", there)

	must(t, team.patch(ctx, name, "spec: {"+cellTemplate(manifest("ConfigMap ${cell}", "misspelled: 1"))+"}"))
	team.awaits(t, name, "ApplyFailed")
}

func (f *fleet) keySpaceCannotEscalate(t *testing.T) {
	team, ctx := f.cellTeam(t, "authors"), t.Context()
	const name = "KeySpace authors/users"
	with := func(objects ...string) string { return manifest(name, keySpace(twoCells, cellTemplate(objects...))) }
	refused(t, team.create(ctx, strings.ReplaceAll(with(), "south-1", "west-1")), "cluster west-1")
	refused(t, team.create(ctx, with(manifest("Tombstone ${cell}", ""))), "spec.template.objects[0]")
	refused(t, f.root.create(ctx, with(manifest("ClusterRole ${cell}", ""))), "cluster-scoped")
	f.root.creates(t, manifest("Dataset authors/far", strings.ReplaceAll(database, "north-1", "west-1")),
		manifest("Application authors/far", "spec: {datasets: [far]}"))
	refused(t, team.create(ctx, manifest(name, keySpace("cells: [{name: far}]"))), "cluster west-1")

	team.creates(t, with(manifest("Placement ${cell}", placing("Deployment", "'${cell}'")), manifest("Deployment ${cell}", workload(hostPath))))
	contains(t, team.awaits(t, name, "Placement a cannot be applied with the permissions"), "violates PodSecurity")
	team.lacks(t, "Placement authors/a")

	must(t, team.patch(ctx, name, `{metadata: {annotations: {tripod.dev/authors: '{"users":[{"name":"root","groups":["system:masters"]}]}'}}, spec: {`+
		cellTemplate(manifest("RoleBinding ${cell}", binds("ClusterRole", "cluster-admin", "authors")))+"}}"))
	team.awaits(t, name, "RoleBinding a cannot be applied with the permissions")
	must(t, f.root.patch(ctx, name, "spec: {cells: [{name: c}]}"))
	team.awaits(t, name, "RoleBinding c cannot be applied with the permissions")
	team.lacks(t, "RoleBinding authors/c")
	must(t, f.root.patch(ctx, name, "metadata: {annotations: {tripod.dev/authors: me}}"))
	team.awaits(t, name, templateApplied)

	// The team now has every permission in its namespace.
	f.root.rightsHold(t)
	refused(t, team.patch(ctx, name, "status: {epoch: 9}", "status"), "fields that the hub manages")
	must(t, team.patch(ctx, name, "spec: {approvals: {required: 1}}"))
	refused(t, team.patch(ctx, name, "spec: {approvals: null}"), `verb "mandate"`)
	refused(t, team.delete(ctx, name), `verb "mandate"`)
	must(t, f.holder(t, "authors", "tripod:plan-owner").delete(ctx, name))
}

func (f *fleet) keySpaceProtectsSlots(t *testing.T) {
	team, ctx := f.cellTeam(t, "slots"), t.Context()
	const name = "KeySpace slots/users"
	invalid := func(err error, says string) {
		t.Helper()
		if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want a validation error that says %q", err, says)
		}
	}
	objects, object := team.at(manifest(name, keySpace(twoCells, cellTemplate())))
	_, err := objects.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: "test"})
	must(t, err)
	team.awaits(t, name, templateApplied)
	must(t, f.root.patch(ctx, name, "status: {epoch: 1, ranges: [{first: 0, last: 999, cell: a, epoch: 1}]}", "status"))
	invalid(team.patch(ctx, name, "spec: {cells: [{name: b}]}"), "tripodctl cells drain slots/users a")
	invalid(team.create(ctx, manifest(name+"-2", keySpace(twoCells))), "already belongs")
	refused(t, team.delete(ctx, "Application slots/a"), "still owns keys")
	refused(t, team.patch(ctx, "Application slots/a", "spec: {datasets: []}"), "still owns keys")
	must(t, team.patch(ctx, "Dataset slots/a-db", "metadata: {annotations: {tripod.dev/retire: 'true'}}"))
	must(t, team.patch(ctx, "Dataset slots/b-db", "metadata: {annotations: {tripod.dev/retire: 'true'}}"))
	refused(t, team.delete(ctx, "Dataset slots/a-db"), "still owns keys")
	must(t, team.onTrial().delete(ctx, "Application slots/b"))

	move := func(from, to string) string {
		return manifest("RecoveryRun slots.move", fmt.Sprintf("spec: {application: {namespace: slots, name: %s}, action: MoveSlots, "+
			"from: {cluster: north-1}, to: {cluster: north-1}, slots: {keySpace: users, moves: [{slots: 0-9, from: %[1]s, to: %s}]}}", from, to))
	}
	f.root.creates(t, manifest("RecoveryPlan slots", "spec: {enforcement: Mandatory, applications: {names: [{namespace: slots, name: a}]}}"))
	must(t, team.onTrial().create(ctx, move("a", "b")))
	invalid(team.create(ctx, move("b", "a")), "does not own the key slots 0-9")
	must(t, f.root.patch(ctx, "Dataset slots/b-db", "spec: {members: [{cluster: south-1}, {cluster: west-1}]}"))
	refused(t, team.create(ctx, move("a", "b")), "cluster west-1")

	// The finalizer keeps the KeySpace until after its cells are deleted.
	must(t, f.root.patch(ctx, name, "metadata: {finalizers: [example.test/keep]}"))
	must(t, f.root.delete(ctx, "RecoveryPlan slots"))
	must(t, f.root.delete(ctx, "Namespace slots"))
	must(t, client.IgnoreNotFound(f.root.delete(ctx, "Dataset slots/a-db")))
	must(t, f.root.patch(ctx, name, "metadata: {finalizers: null}"))
}
