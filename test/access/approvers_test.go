package access

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/rand"

	"tripod.dev/tripod/hub/api/v1alpha1"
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
