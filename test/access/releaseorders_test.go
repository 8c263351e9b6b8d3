package access

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/internal/release/releaseorder/report"
)

// stageForOrders creates the Placement NAMESPACE/staged with the stable revision 1 and the unreleased revision 2.
func (f *fleet) stageForOrders(t *testing.T, namespace string) {
	t.Helper()
	template, placement := "ConfigMap "+namespace+"/staged", "Placement "+namespace+"/staged"
	f.root.awaits(t, "Cluster north-1", string(v1alpha1.AgentFeaturePodUpdates))
	f.root.creates(t, manifest(template, ""), manifest(placement, placing("ConfigMap", "staged", "clusters: {names: [north-1]}",
		"release: {trigger: Manual, debounceSeconds: 1, minHealthySeconds: 1, pods: {}}")))
	f.root.awaitRelease(t, placement, 1)
	must(t, f.root.patch(t.Context(), template, "data: {a: b}"))
	f.root.awaits(t, placement, `"latestRevision":2`)
}

// awaitDeletable returns when an order has finished and its report is archived.
func (f *fleet) awaitDeletable(t *testing.T, order, phase string) {
	t.Helper()
	f.root.awaits(t, order, `"phase":"`+phase)
	eventually(t, order+" can be deleted", func(ctx context.Context) error { return f.root.onTrial().delete(ctx, order) })
}

func (f *fleet) releaseOrdersGrantNothing(t *testing.T) {
	const name, placement = "ReleaseOrder ordered/friday", "Placement ordered/staged"
	team, ctx := f.team(t, "ordered"), t.Context()
	f.stageForOrders(t, "ordered")
	order := func(application, spec string) string {
		return manifest(name, "spec: {applications: [{name: staged, revision: 2, "+application+"}], "+spec+"}")
	}
	user := func(name, resources, verbs string, groups ...string) *actor {
		f.root.creates(t, grant("ordered", name, toUse("north-1"), "{apiGroups: [tripod.dev, ''], resources: ["+resources+"], verbs: ["+verbs+"]}")...)
		return f.person(t, name, groups...)
	}
	const write = "get, create, patch, delete"
	clerk, planner := user("clerk", "releaseorders", write), user("planner", "releaseorders, placements", write)
	releaser := user("releaser", "releaseorders, placements, configmaps", write)
	reviewer, outsider := user("reviewer", "releaseorders", "approve", "reviewers"), user("outsider", "releaseorders", "approve")
	operator := f.holder(t, "release-operator", "tripod:operator")

	t.Run("creation", func(t *testing.T) {
		const migration = "migrations: [{name: schema, job: {image: retired}}]"
		refused(t, clerk.onTrial().create(ctx, order("placement: missing", "")), "releasing Placement ordered/missing")
		refused(t, team.onTrial().create(ctx, order("namespace: default", "")), "releasing Placement default/staged")
		refused(t, planner.onTrial().create(ctx, order("", "")), "placing ConfigMap staged")
		must(t, releaser.onTrial().create(ctx, order("", "")))
		refused(t, releaser.onTrial().create(ctx, order(migration, "")), "the Job of migration schema")
		refused(t, releaser.onTrial().create(ctx, order("", "checks: [{name: smoke, job: {image: a}}]")), "the Job of check smoke")
		refused(t, team.onTrial().create(ctx, order("", "override: BreakGlass, reason: urgent")), "spec.override")
		refused(t, team.onTrial().create(ctx, order("digest: abc", "")), "does not have the digest")
		contains(t, fmt.Sprint(team.onTrial().create(ctx, order("", "stages: [{name: remaining}]"))), "reserves this name")
		contains(t, fmt.Sprint(operator.onTrial().create(ctx, manifest("FreezeWindow night",
			"spec: {reason: batch, recurring: {schedule: '0 0 * * *', durationMinutes: 60, timeZone: Nowhere}}"))), "IANA")
		must(t, team.onTrial().create(ctx, order(migration, "")))
		f.root.creates(t, manifest("ValidatingAdmissionPolicy job-images", `spec: {
			matchConstraints: {resourceRules: [{apiGroups: [batch], apiVersions: [v1], resources: [jobs], operations: [CREATE]}]},
			validations: [{expression: "object.spec.template.spec.containers[0].image != 'retired'", message: this image is retired}]}`),
			manifest("ValidatingAdmissionPolicyBinding job-images", "spec: {policyName: job-images, validationActions: [Deny]}"))
		isRefused(t, "this image is retired", func(ctx context.Context) error { return team.onTrial().create(ctx, order(migration, "")) })
	})

	team.creates(t, order("", "requester: somebody, stages: [{name: all, approval: {required: 2, groups: [reviewers]}}]"))
	contains(t, team.awaits(t, name, v1alpha1.ReasonApprovalRequired), `"requester":"ordered"`)
	key, stored := client.ObjectKey{Namespace: "ordered", Name: "friday"}, &v1alpha1.ReleaseOrder{}
	must(t, f.hub.client.Get(ctx, key, stored))

	t.Run("approvals", func(t *testing.T) {
		approval := manifest("Approval ordered.friday",
			"spec: {run: namespaces/ordered/releaseOrders/friday, step: all, decision: Approve, digest: '"+stored.Status.Digest+"'}")
		refused(t, team.create(ctx, approval), "therefore cannot approve")
		refused(t, operator.create(ctx, approval), "may not approve or reject")
		refused(t, f.root.as("reviewer").create(ctx, approval), "while impersonating")
		contains(t, fmt.Sprint(outsider.create(ctx, approval)), "one of the groups reviewers")
		for want, change := range map[string][2]string{
			"does not have the digest": {stored.Status.Digest, "abc"}, "does not have the UID": {"step:", "runUID: other, step:"},
			"approval of stage all": {"step: all", "step: remaining"}, "may not approve": {"namespaces/ordered", "namespaces/default"},
		} {
			contains(t, fmt.Sprint(reviewer.create(ctx, strings.Replace(approval, change[0], change[1], 1))), want)
		}
		const robot = "system:serviceaccount:ordered:robot"
		f.root.creates(t, binding("ordered", "robot", "tripod:approver", robot))
		isRefused(t, "approval.serviceAccounts", func(ctx context.Context) error { return f.person(t, robot, "reviewers").create(ctx, approval) })
		must(t, team.onTrial().create(ctx, strings.Replace(approval, "decision: Approve", "decision: Reject", 1)))
		reviewer.creates(t, approval)
		team.awaits(t, name, `"approvers":["reviewer"]`)
	})

	t.Run("changes", func(t *testing.T) {
		must(t, team.patch(ctx, name, "spec: {requester: null, applications: [{name: staged, revision: 2}]}"))
		contains(t, fmt.Sprint(team.patch(ctx, name, "spec: {stages: null}")), "only spec.control")
		refused(t, f.root.patch(ctx, name, "status: {phase: Succeeded}", "status"), "only the hub")
		refused(t, f.root.delete(ctx, name), "still running")
		refused(t, team.patch(ctx, placement, `metadata: {annotations: {tripod.dev/release-request: '{"id":"a"}'}}`), "release abort ordered/friday")
		must(t, operator.patch(ctx, name, "spec: {control: {state: Paused, user: somebody}}"))
		team.awaits(t, name, `"user":"release-operator"`)
		for _, control := range []string{"state: Running", "resumeToken: resume-1", "whenUnavailable: Skip"} {
			refused(t, operator.patch(ctx, name, "spec: {control: {"+control+"}}"), "releasing Placement")
		}
	})

	t.Run("a cluster that is added later", func(t *testing.T) {
		for _, value := range []string{"null", `'{"ordered":["*"]}'`} {
			must(t, team.patch(ctx, name, "metadata: {annotations: {"+releaseorder.AnnotationUsableClusters+": "+value+"}}"))
			current := &v1alpha1.ReleaseOrder{}
			must(t, f.hub.client.Get(ctx, key, current))
			if app := current.Spec.Applications[0]; !releaseorder.MayUse(current, app, "north-1") || releaseorder.MayUse(current, app, "south-1") {
				t.Errorf("after a patch to %s, the order has the annotations %v", value, current.Annotations)
			}
		}
		// Only revision 3, whose order is queued, contains a Secret.
		const configMap = "{apiVersion: v1, kind: ConfigMap, name: staged}"
		team.creates(t, manifest("Secret ordered/queued", ""))
		must(t, team.patch(ctx, placement, "spec: {resources: ["+configMap+", {apiVersion: v1, kind: Secret, name: queued}]}"))
		team.awaits(t, placement, `"latestRevision":3`)
		team.creates(t, manifest("ReleaseOrder ordered/queued", "spec: {applications: [{name: staged, revision: 3}]}"))
		must(t, team.patch(ctx, placement, "spec: {resources: ["+configMap+"]}"))
		refused(t, f.holder(t, "releaser", "tripod:use-all-clusters").onTrial().patch(ctx, placement, "spec: {clusters: {names: [north-1, south-1]}}"),
			"placing Secret queued")
		must(t, team.delete(ctx, "ReleaseOrder ordered/queued"))
	})

	must(t, operator.patch(ctx, name, "spec: {control: {state: Aborted}}"))
	f.awaitDeletable(t, name, "Aborted")
	must(t, team.delete(ctx, name))
	api, err := newClient(clerk.config)
	must(t, err)
	public, err := report.PublishedKey(ctx, api)
	must(t, err)
	archived, err := report.ReadArchived(ctx, api, key, stored.UID)
	must(t, err)
	if err := archived.Verify(public); err != nil || !archived.Complete() {
		t.Errorf("the report of the deleted order is incomplete or invalid (%v): %+v", err, archived.Records)
	}
	_, err = report.ReadArchived(ctx, api, client.ObjectKey{Namespace: "default", Name: "friday"}, stored.UID)
	refused(t, err, "cannot get")
	must(t, team.delete(ctx, placement))
}
