package csiaddons

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/failover/driver/order"
	"tripod.dev/tripod/test/released"
)

// The driver persists a replica's epoch and state in an annotation of its VolumeReplication.
func TestReleasedAnnotation(t *testing.T) {
	at := time.Date(2026, 11, 21, 10, 0, 0, 0, time.UTC)
	want := memory{Mark: order.Mark{Incarnation: 2, Epoch: 7, Revision: 1043}, Mode: modeFenced, Whole: true, Settled: true, Diverged: true,
		HeldEpoch: 6, Promoted: at, LastSync: at.Add(time.Hour), Reopening: true, Discards: 1, WaitsFor: []string{"south-1"}}
	released.SampleObject(t, "tripod-agent-volume-replication.yaml", func(t *testing.T) *unstructured.Unstructured {
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "replication.storage.openshift.io/v1alpha1", "kind": "VolumeReplication"}}
		object.SetAnnotations(map[string]string{annotationMemory: string(text)})
		return object
	}, func(t *testing.T, stored *unstructured.Unstructured) {
		got, err := decode(stored)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got.memory); diff != "" {
			t.Errorf("the driver reads another state (-want +got):\n%s", diff)
		}
	})
}
