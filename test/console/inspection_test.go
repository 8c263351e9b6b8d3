package console

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/browser"
)

// TestInspectionInChromium sets up what hub/console/web/test/inspection.test.ts needs. A simulated agent has no API
// server, so the hub cannot start probers.
func TestInspectionInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	h := startHubWithStagedPlacement(t)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {namespace: default, name: web}, spec: {placements: [web], inspection: {}}}`)
	browser.Play(t, "../..", "inspection", map[string]string{"local": h.local(t), "pictures": *pictures}, func(string) string {
		h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: InspectionPolicy, metadata: {name: default}, spec: {dependencies: {}}}`)
		app := &unstructured.Unstructured{Object: map[string]any{"apiVersion": v1alpha1.GroupVersion.String(), "kind": "Application",
			"metadata": map[string]any{"namespace": "default", "name": "web"}}}
		calls := fmt.Appendf(nil, `{"status": {"dependencies": {"calls": [{"kind": "External", "name": "cards.example.test", "lastSeen": %q},
			{"kind": "Unmanaged", "name": "default/cache", "lastSeen": %[1]q}]}}}`, time.Now().Format(time.RFC3339))
		if err := h.api.Status().Patch(t.Context(), app, client.RawPatch(types.MergePatchType, calls)); err != nil {
			t.Error(err)
		}
		return "done"
	})
}
