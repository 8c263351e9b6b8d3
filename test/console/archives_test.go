package console

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/browser"
)

// lastKnownArchives stays in the status, because the hub keeps the intervals while no replica reports.
const lastKnownArchives = `{"status": {"archives": [
	{"dataset": "db", "store": "north", "reason": "Archiving", "lockedDays": 15, "lastBackup": {"name": "b", "finishedAt": "2026-03-01T02:00:00Z"}, "intervals": [
		{"from": "2026-02-15T02:00:00Z", "to": "2026-02-20T10:00:00Z", "gap": "segment <b>7</b> is missing"},
		{"from": "2026-02-20T10:05:00Z", "to": "2026-03-01T14:00:00Z"}]}]}}`

// TestArchivesInChromium runs hub/console/web/test/archives.test.ts.
func TestArchivesInChromium(t *testing.T) {
	if !*withBrowser {
		t.Skip("`make test-console` runs it")
	}
	h := startHub(t)
	h.cluster(t, 0)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Dataset, metadata: {name: db, namespace: default}, spec: {driver: postgresql, members: [{cluster: cluster-0}]}}`)
	h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: Application, metadata: {name: shop, namespace: default}, spec: {datasets: [db]}}`)
	browser.Play(t, "../..", "archives", map[string]string{"local": h.local(t), "pictures": *pictures}, func(string) string {
		h.create(t, `{apiVersion: tripod.dev/v1alpha1, kind: BackupPolicy, metadata: {name: shop, namespace: default},
			spec: {application: shop, stores: [north, south], continuous: {keySecret: key}, schedules: [{cron: "@daily", keepHours: 336}]}}`)
		policy := &unstructured.Unstructured{Object: map[string]any{"apiVersion": v1alpha1.GroupVersion.String(), "kind": "BackupPolicy",
			"metadata": map[string]any{"namespace": "default", "name": "shop"}}}
		if err := h.api.Status().Patch(t.Context(), policy, client.RawPatch(types.MergePatchType, []byte(lastKnownArchives))); err != nil {
			t.Error(err)
		}
		return "done"
	})
}
