package direct

import (
	"encoding/json"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/crds"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestOnlyUnfinishedRunsAreDecoded(t *testing.T) {
	codec := unfinishedCodec{typedCodec{fresh: func() runtime.Object { return &v1alpha1.RecoveryRun{} }}}
	for _, phase := range []v1alpha1.RunPhase{v1alpha1.RunPending, v1alpha1.RunPaused, v1alpha1.RunCompleted, v1alpha1.RunAborted} {
		run := &v1alpha1.RecoveryRun{ObjectMeta: metav1.ObjectMeta{Name: "one"}}
		run.Annotations = map[string]string{"applied": `{"status":{"phase":"Completed"}}`, "phase": "Completed"}
		run.Status.Phase, run.Status.Message = phase, `the hook said {"phase":"Aborted"}`
		run.Status.SlotMoves = []v1alpha1.SlotMoveStatus{{Phase: v1alpha1.SlotsMoved}}
		byEngine, _ := json.Marshal(run)
		var fields map[string]any
		if err := json.Unmarshal(byEngine, &fields); err != nil {
			t.Fatal(err)
		}
		byHandlers, _ := json.Marshal(fields)
		for _, stored := range [][]byte{byEngine, byHandlers} {
			var got v1alpha1.RecoveryRun
			if _, _, err := codec.Decode(stored, nil, &got); err != nil || got.Status.Phase != phase || (got.Name == "") != phase.Finished() {
				t.Errorf("%s is read as %q in phase %q: %v", stored, got.Name, got.Status.Phase, err)
			}
		}
	}
}

func TestARunHasOneFieldCalledPhase(t *testing.T) {
	all, err := crds.All()
	if err != nil {
		t.Fatal(err)
	}
	for _, crd := range all {
		// The test above covers the phases of slotMoves.
		delete(crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["status"].Properties, "slotMoves")
		schema, _ := json.Marshal(crd.Spec.Versions[0].Schema)
		if n := strings.Count(string(schema), `"phase":{`); crd.Spec.Names.Plural == "recoveryruns" && n != 1 {
			t.Errorf("a run has %d fields called phase: unfinishedCodec takes the first for the run's own", n)
		}
	}
}
