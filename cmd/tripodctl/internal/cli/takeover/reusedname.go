package takeover

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// agentEpochs is the ConfigMap in which an agent stores the highest epoch of each Dataset that it has seen.
var agentEpochs = client.ObjectKey{Namespace: v1alpha1.NamespaceSystem, Name: "tripod-agent-pledges"}

// CheckReusedName fails if a cluster's agent remembers a later epoch than the first under the name of a new Dataset,
// and does not know the UID of the Dataset that had it. That agent would reject the Dataset's commands as stale, after the
// database has been stopped for the takeover. The check passes if the caller cannot read the agent's state.
func CheckReusedName(ctx context.Context, cluster client.Reader, dataset client.ObjectKey) error {
	var state corev1.ConfigMap
	_ = cluster.Get(ctx, agentEpochs, &state)
	if epoch := unownedEpoch(&state, dataset); epoch > 1 {
		return fmt.Errorf("the agent remembers epoch %d of a deleted Dataset %s, and would reject the new one. See docs/leaving.md#protect-a-database-again",
			epoch, dataset)
	}
	return nil
}

// unownedEpoch returns the epoch that an agent has stored for a name without a UID, or 0.
func unownedEpoch(state *corev1.ConfigMap, dataset client.ObjectKey) int64 {
	var epochs map[string]int64
	var owners map[string]json.RawMessage
	_ = json.Unmarshal([]byte(state.Data["owners"]), &owners) // An older agent stores none.
	if json.Unmarshal([]byte(state.Data["epochs"]), &epochs) != nil || owners[dataset.String()] != nil {
		return 0
	}
	return epochs[dataset.String()]
}

// placeholderCreator is the value of AnnotationCreatedBy on the Dataset that detachEpochs creates.
const placeholderCreator = "protect-placeholder"

func isPlaceholder(d client.Object) bool {
	return d.GetAnnotations()[v1alpha1.AnnotationCreatedBy] == placeholderCreator
}

// detachEpochs edits no agent's state. An agent attributes an epoch without a UID to the first Dataset of that name that it
// sees, and starts again for the next one. So a placeholder, for which no guard ever runs, inherits the epoch.
func (t *execution) detachEpochs(ctx context.Context) error {
	placeholder := t.objects[slices.IndexFunc(t.objects, func(o *unstructured.Unstructured) bool { return o.GetKind() == "Dataset" })].DeepCopy()
	placeholder.SetAnnotations(map[string]string{v1alpha1.AnnotationCreatedBy: placeholderCreator})
	if err := t.createOnce(ctx, placeholder); err != nil {
		return err
	}
	if !isPlaceholder(placeholder) {
		return fmt.Errorf("the hub already has a Dataset %s from an unfinished attempt. Run the command with --rollback first", t.Set)
	}
	for _, cluster := range t.all() {
		goal := fmt.Sprintf("the agent in cluster %s has recorded the placeholder's UID (upgrade the agent if it does not)", cluster)
		if err := procedure.Await(ctx, goal, func() (bool, error) {
			var state corev1.ConfigMap
			err := t.clusters[cluster].Get(ctx, agentEpochs, &state)
			return unownedEpoch(&state, t.Set) <= 1, client.IgnoreNotFound(err)
		}); err != nil {
			return err
		}
	}
	return procedure.DeleteAndAwait(ctx, t.hub, placeholder)
}
