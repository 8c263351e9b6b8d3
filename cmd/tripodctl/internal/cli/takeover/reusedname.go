package takeover

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// agentEpochs is the ConfigMap in which an agent stores the highest epoch of each Dataset that it has seen.
var agentEpochs = client.ObjectKey{Namespace: v1alpha1.NamespaceSystem, Name: "tripod-agent-pledges"}

// CheckReusedName fails if a cluster's agent remembers a later epoch than the first under the name of a new Dataset,
// and does not know the UID of the Dataset that had it. That agent would reject the Dataset's commands as stale, after the
// database has been stopped for the takeover. The check passes if the caller cannot read the agent's state.
func CheckReusedName(ctx context.Context, cluster client.Reader, dataset client.ObjectKey) error {
	var state corev1.ConfigMap
	var epochs map[string]int64
	known := cluster.Get(ctx, agentEpochs, &state) == nil && json.Unmarshal([]byte(state.Data["epochs"]), &epochs) == nil
	var owners map[string]json.RawMessage
	_ = json.Unmarshal([]byte(state.Data["owners"]), &owners) // An older agent stores none.
	if epoch := epochs[dataset.String()]; known && epoch > 1 && owners[dataset.String()] == nil {
		return fmt.Errorf("the agent remembers epoch %d of a deleted Dataset %s, and would reject the new one. See docs/leaving.md#protect-a-database-again",
			epoch, dataset)
	}
	return nil
}
