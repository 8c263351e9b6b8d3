package access

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/rand"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/exhaustive"
)

const approvalStage = "stages: [{name: all, soakSeconds: 0, approval: {required: 1}}]"

// readAs decodes an object.
func readAs[T any](ctx context.Context, a *actor, name string) (*T, error) {
	object := new(T)
	text, err := a.read(ctx, name)
	if err == nil {
		err = json.Unmarshal([]byte(text), object)
	}
	return object, err
}

// decision returns an Approval for the stage of approvalStage.
func decision(o *v1alpha1.ReleaseOrder, d v1alpha1.Decision) string {
	return manifest("Approval "+strings.Join([]string{o.Namespace, o.Name, rand.String(5)}, "."),
		fmt.Sprintf("spec: {run: namespaces/%s/releaseOrders/%s, step: all, decision: %s, digest: '%s'}", o.Namespace, o.Name, d, o.Status.Digest))
}

// awaitApprovalRequest returns an order once it waits for approvals.
func (f *fleet) awaitApprovalRequest(t *testing.T, name string) *v1alpha1.ReleaseOrder {
	t.Helper()
	f.root.awaits(t, name, v1alpha1.ReasonApprovalRequired)
	order, err := readAs[v1alpha1.ReleaseOrder](t.Context(), f.root, name)
	must(t, err)
	return order
}

func (f *fleet) approversNeedEveryNamespace(t *testing.T) {
	const name = "ReleaseOrder sandbox/crossing"
	ctx := t.Context()
	f.root.creates(t, manifest("Namespace sandbox", ""), manifest("Namespace prod", ""), binding("sandbox", "colleague", "tripod:approver", "colleague"))
	f.root.creates(t, grant("prod", "colleague", "{apiGroups: [tripod.dev], resources: [releaseorders], resourceNames: [crossing], verbs: [approve]}")...)
	f.root.rightsHold(t)
	f.stageForOrders(t, "prod")
	f.root.creates(t, manifest(name, "spec: {applications: [{name: staged, namespace: prod, revision: 2}], "+approvalStage+"}"))
	order, colleague := f.awaitApprovalRequest(t, name), f.person(t, "colleague")
	for _, d := range []v1alpha1.Decision{v1alpha1.DecisionApprove, v1alpha1.DecisionReject} {
		refused(t, colleague.create(ctx, decision(order, d)), "namespace prod")
	}
	f.root.creates(t, binding("prod", "colleague", "tripod:approver", "colleague"))
	f.root.rightsHold(t)
	colleague.creates(t, decision(order, v1alpha1.DecisionApprove))
	f.north.awaits(t, "ConfigMap prod/staged", `"a":"b"`)
}

func releaseRequest(revision int64) string {
	return fmt.Sprintf(`metadata: {annotations: {tripod.dev/release-request: '{"id":%q,"revision":%d}'}}`, rand.String(8), revision)
}

func (f *fleet) rejectionsBind(t *testing.T) {
	exhaustive.Only(t)
	const name, placement, template = "ReleaseOrder vetoed/first", "Placement vetoed/staged", "ConfigMap vetoed/staged"
	team, ctx := f.team(t, "vetoed"), t.Context()
	order := func(revision int, more string) string {
		return manifest(name, fmt.Sprintf("spec: {applications: [{name: staged, revision: %d}], %s}", revision, more))
	}
	f.stageForOrders(t, "vetoed")
	team.creates(t, order(2, approvalStage))
	f.holder(t, "veto", "tripod:approver").creates(t, decision(f.awaitApprovalRequest(t, name), v1alpha1.DecisionReject))
	f.awaitDeletable(t, name, "Aborted")
	must(t, team.delete(ctx, name))
	team.awaits(t, placement, `"reason":"`+v1alpha1.ReasonApprovalRejected)
	team.awaits(t, "Event vetoed/", `"reason":"`+v1alpha1.ReasonApprovalRejected)
	contains(t, team.tripodctl(t, 0, "release history vetoed/staged"), "veto")
	contains(t, team.tripodctl(t, 1, "release start vetoed/staged"), `"veto"`)
	refused(t, team.patch(ctx, placement, releaseRequest(2)), `"veto"`)
	refused(t, team.create(ctx, order(2, "")), `"veto"`)
	refused(t, team.patch(ctx, placement, "{metadata: {annotations: {tripod.dev/deploy-unreleased: 'true'}}, spec: {release: null}}"), `"veto"`)

	// The same content under a new number stays rejected, also with the trigger Automatic.
	must(t, team.patch(ctx, template, "data: {a: c}"))
	team.awaits(t, placement, `"latestRevision":3`)
	must(t, team.patch(ctx, template, "data: {a: b}"))
	team.awaits(t, placement, `"latestRevision":4`)
	must(t, team.patch(ctx, placement, "spec: {release: {trigger: Automatic}}"))
	team.awaits(t, placement, `"number":4,"phase":"Failed","rejectedBy":"veto"`)
	if text := f.north.awaits(t, template, there); strings.Contains(text, `"data"`) {
		t.Errorf("the cluster has the rejected content: %s", text)
	}

	must(t, team.patch(ctx, placement, "spec: {release: {trigger: Manual}}"))
	f.root.creates(t, order(4, "override: BreakGlass, reason: INC-1"))
	f.north.awaits(t, template, `"a":"b"`)
}
