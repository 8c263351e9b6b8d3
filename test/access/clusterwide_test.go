package access

import (
	"context"
	"regexp"
	"strings"
	"testing"
)

func (f *fleet) wholeClustersTakeARight(t *testing.T) {
	const classes, roles = "apiGroups: [scheduling.k8s.io], resources: [priorityclasses]", "apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles]"
	ctx, team := t.Context(), f.team(t, "wide")
	f.root.creates(t, grant("", "wide", "{"+classes+", verbs: [create, patch, delete]}", "{"+roles+", verbs: [create, patch, delete, place]}")...)
	f.root.creates(t, manifest("PriorityClass wide", "value: 1"),
		manifest("ClusterRole wide-secrets", `rules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]`))
	f.root.rightsHold(t)
	class := manifest("Placement wide/class", placing("PriorityClass", "wide", "clusters: {names: [north-1]}"))
	refused(t, team.create(ctx, class), "lacks an RBAC permission (place on")
	refused(t, team.create(ctx, manifest("Placement wide/role", placing("ClusterRole", "wide-secrets"))), "permissions that the user does not have")

	// The kind may come later, and have no namespace.
	team.creates(t, manifest("Placement wide/forged", placing("ConfigMap", "none"), "annotations: {tripod.dev/cluster-wide: Later.example.test}"))
	must(t, team.patch(ctx, "Placement wide/forged", "{metadata: {annotations: {tripod.dev/cluster-wide: Later.example.test}}}"))
	hasNot(t, team.awaits(t, "Placement wide/forged", there), "Later")

	f.root.creates(t, class)
	f.north.awaits(t, "PriorityClass wide", there)
	refused(t, team.patch(ctx, "PriorityClass wide", "{globalDefault: true}"), "lacks an RBAC permission (place on")
	refused(t, team.delete(ctx, "PriorityClass wide"), "lacks an RBAC permission (place on")
	refused(t, team.patch(ctx, "Placement wide/class", "{spec: {"+overriding("PriorityClass", "/globalDefault", "true")+"}}"),
		"lacks an RBAC permission (place on")
	refused(t, team.delete(ctx, "Placement wide/class"), "lacks an RBAC permission (place on")

	f.root.creates(t, manifest("Placement wide/own", placing("ClusterRole", "cluster-admin")))
	f.root.awaits(t, "Placement wide/own", "is never distributed")
	contains(t, team.tripodctl(t, 0, "explain placement wide/class"), "PriorityClass/wide north-1", "south-1 no")
	contains(t, team.tripodctl(t, 1, "explain placement declared/job"), "forbidden")
	must(t, f.root.delete(ctx, "Namespace wide"))
}

func (f *fleet) namespacesShare(t *testing.T) {
	f.root.creates(t, manifest("PriorityClass shared", "value: 1"))
	for _, namespace := range []string{"lender", "sharer"} {
		f.root.creates(t, manifest("Namespace "+namespace, ""), manifest("Placement "+namespace+"/class", placing("PriorityClass", "shared")))
		f.root.awaits(t, "Placement "+namespace+"/class", `"reason":"Healthy"`)
	}
	uid := regexp.MustCompile(`"uid":"[^"]+"`).FindString(f.north.awaits(t, "PriorityClass shared", "sharer/class"))
	must(t, f.root.patch(t.Context(), "Placement sharer/class", "{spec: {clusters: {names: [south-1]}}}"))
	contains(t, f.north.awaits(t, "PriorityClass shared", "lender/class"), uid)
	must(t, f.root.delete(t.Context(), "PriorityClass shared"))
	f.north.awaits(t, "PriorityClass shared", gone)
	f.south.awaits(t, "PriorityClass shared", gone)
}

func (f *fleet) privilegedTakesARight(t *testing.T) {
	team := f.team(t, "exporter")
	const root = "image: a, securityContext: {privileged: true}"
	exporter := manifest("DaemonSet exporter/exporter", strings.Replace(workload(""), "image: a", root, 1))
	must(t, f.root.patch(t.Context(), "Namespace exporter", "{metadata: {labels: {pod-security.kubernetes.io/enforce: null}}}"))
	refused(t, team.create(t.Context(), exporter), "is privileged")
	refused(t, team.create(t.Context(), manifest("Pod exporter/bare", "spec: {containers: [{name: a, "+root+"}]}")), "is privileged")
	f.root.creates(t, exporter)
	eventually(t, "the label has gone", func(ctx context.Context) error {
		return team.create(ctx, manifest("Placement exporter/all", placing("DaemonSet", "")))
	})
	f.north.awaits(t, "DaemonSet exporter/exporter", `"privileged":true`)
	refused(t, team.patch(t.Context(), "DaemonSet exporter/exporter", "{spec: {template: {spec: {hostname: mine}}}}"), "is privileged")
	refused(t, team.patch(t.Context(), "Placement exporter/all", "{spec: {"+overriding("DaemonSet", "/spec/template/spec/containers/0/image", "mine")+"}}"),
		"is privileged")
}
