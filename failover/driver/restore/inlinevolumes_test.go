package restore

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/test/exhaustive"
)

const inlineVolumePolicy = "tripod-agent-inline-volumes"

// The test acts as Velero, which restores a pod from a backup of an earlier release.
func TestARestoredPodCannotOverwriteAnInlineVolume(t *testing.T) {
	exhaustive.Only(t)
	c, _ := startCluster(t)
	const nfs = "nfs: {server: nas, path: /}"
	ours := velero.ObjectsRestoreName("files-2-0a1b2c3d", 0)
	create := func(restore, annotations, source string) error {
		return c.Create(t.Context(), decodeAll(t, fmt.Appendf(nil, `{apiVersion: v1, kind: Pod, metadata: {namespace: files, name: web,
  labels: {velero.io/restore-name: %s}, annotations: {%s}}, spec: {containers: [{name: c, image: i}], volumes: [{name: data, %s}]}}`,
			restore, annotations, source))[0], client.DryRunAll)
	}
	rejected := func(err error) bool { return err != nil && strings.Contains(err.Error(), inlineVolumePolicy) }
	const copied = "backup.velero.io/backup-volumes: 'cache,data'"
	c.await("the rejection of an NFS share", func() bool { return rejected(create(ours, copied, nfs)) })
	if err := create(ours, copied, "csi: {driver: smb}"); !rejected(err) {
		t.Errorf("an inline CSI volume: %v", err)
	}
	for name, err := range map[string]error{
		"an emptyDir":          create(ours, copied, "emptyDir: {}"),
		"an unnamed share":     create(ours, "", nfs),
		"with consent":         create(ours, copied+", "+velero.AnnotationAllowOverwrite+": 'true'", nfs),
		"a user's own restore": create("nightly-20270101", copied, nfs),
	} {
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
