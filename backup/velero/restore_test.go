package velero

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"tripod.dev/tripod/backup"
)

const (
	volumesRestore, objectsRestore = "adp/restores/r", "adp/restores/r-objects-1"
	downloadingClaim               = "spec: {storageClassName: zonal, selector: {matchLabels: {velero.io/dynamic-pv-restore: x}}}"
)

// restoreObjects advances a restore until Velero has been asked for the objects.
func (f *fixture) restoreObjects(volumesStatus string) {
	f.t.Helper()
	f.expect(backup.Pending, "requested")(f.restore())
	f.Put(volumesRestore, "status: {%s}", volumesStatus)
	f.expect(backup.Pending, "requested")(f.restore())
}

func TestARestoreLeavesOutJobsOwnedPodsAndAllocatedNodePorts(t *testing.T) {
	f := newFixture(t)
	f.Put("files/pods/standalone", "")
	f.Put("files/pods/owned", "metadata: {ownerReferences: [{kind: ReplicaSet, controller: true}]}")
	f.backUp()
	f.restoreObjects("phase: Completed")
	f.contains(objectsRestore, "spec", "excludedResources:[persistentvolumeclaims jobs.batch]", "batch.kubernetes.io/controller-uid", "!preserveNodePorts")
	f.contains("adp/configmaps/r-objects-1-filters", "data.rules", `"names":["standalone"]`, "tripod.dev/managed-by")
}

func TestRestoresGetThePolicysTimeout(t *testing.T) {
	f := newFixture(t)
	f.backUp()
	f.expect(backup.Pending, "requested")(f.restore())
	f.expect(backup.Pending, "requested")(f.check())
	for _, path := range []string{volumesRestore, "adp/restores/" + CheckNamespace(nightly), "adp/backups/nightly"} {
		f.contains(path, "spec.itemOperationTimeout", "24h")
		f.contains(path, "metadata.annotations", "velero.io/pod-volume-timeout:24h")
	}
}

func TestRefusedObjectsAreNamed(t *testing.T) {
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		file := gzip.NewWriter(w)
		defer file.Close()
		io.WriteString(file, `{"errors":{"namespaces":{"files":["error restoring services/files/web: provided port is already allocated"]}}}`)
	}))
	defer store.Close()
	f := newFixture(t)
	f.backUp()
	f.restoreObjects("phase: Completed")
	f.Put(objectsRestore, "status: {phase: PartiallyFailed, errors: 1, progress: {totalItems: 3}}")
	f.expect(backup.Pending, "to list the objects")(f.restore())
	f.Put("adp/downloadrequests/r-objects-1", "status: {downloadURL: %q}", store.URL+"?signature=secret")
	f.expect(backup.Failed, "services/files/web (provided port is already allocated)")(f.restore())
	store.Close()
	if report := f.expect(backup.Failed, "velero -n adp restore describe r-objects-1")(f.restore()); strings.Contains(report.Message, "secret") {
		t.Errorf("the message reveals the signed URL: %s", report.Message)
	}
}

func TestClaimsWithoutAPodGetAPlaceholderUntilTheyAreFilled(t *testing.T) {
	f := newFixture(t)
	claims := []string{"data-db-0", "data-db-1", "wal-db-1"}
	f.backUp(claims...)
	f.restoreObjects("phase: WaitingForPluginOperations, restoreItemOperationsAttempted: 3")
	for _, claim := range claims {
		f.Put("files/persistentvolumeclaims/"+claim, downloadingClaim)
	}
	f.Put("files/pods/db-0", "spec: {%s}", volumesOf("data-db-0"))
	f.Put("files/statefulsets/db", "spec: {template: {spec: {nodeSelector: {disk: ssd}}}, volumeClaimTemplates: [{metadata: {name: data}}, {metadata: {name: wal}}]}")
	f.Put(objectsRestore, "status: {phase: Completed}")
	f.expect(backup.Pending, "downloading")(f.restore())
	pods := f.List("files/pods")
	if len(pods) != 2 {
		t.Fatalf("want one placeholder, but %s", f.API)
	}
	f.contains(pods[1].Path, "spec", "data-db-1", "wal-db-1", "disk:ssd", "!data-db-0")
	f.Put(volumesRestore, "status: {phase: Completed, restoreItemOperationsCompleted: 3}")
	if f.expect(backup.Succeeded, "")(f.restore()); len(f.List("files/pods")) != 1 {
		t.Errorf("want only the application's pod, but %s", f.API)
	}
}

func TestAPodWithBothBindingModesDoesNotDeadlockTheDownloads(t *testing.T) {
	f := newFixture(t)
	f.backUp("early", "late")
	f.restoreObjects("phase: WaitingForPluginOperations, restoreItemOperationsAttempted: 2")
	f.Put("files/persistentvolumeclaims/early", "spec: {storageClassName: nfs}")
	f.Put("files/persistentvolumeclaims/late", downloadingClaim)
	f.Put("files/pods/db", "spec: {nodeSelector: {disk: ssd}, %s}", volumesOf("early", "late"))
	f.Put(objectsRestore, "status: {phase: Completed}")
	for range 2 {
		f.expect(backup.Pending, "downloading")(f.restore())
	}
	pods := f.List("files/pods")
	if len(pods) != 2 {
		t.Fatalf("want one placeholder, but %s", f.API)
	}
	f.contains(pods[1].Path, "spec", "claimName:late", "disk:ssd", "!early")
}

func TestAVolumeWithoutSnapshotsIsCopiedAsFiles(t *testing.T) {
	f := newFixture(t)
	f.boundClaim("share", "nfs")
	f.expect(backup.Pending, "to mount PersistentVolumeClaim share")(f.take())
	pod := f.List("files/pods")[0]
	f.Put(pod.Path, "status: {phase: Running}")
	f.expect(backup.Pending, "requested")(f.take())
	f.Put("adp/backups/nightly", "status: {phase: Completed}")
	f.expect(backup.Failed, "lacks the data of PersistentVolumeClaim share")(f.take())
	f.expect(backup.Pending, "has not imported all PodVolumeBackups")(f.restore())
	f.Put("adp/podvolumebackups/share", `metadata: {labels: {velero.io/backup-name: nightly}, annotations: {velero.io/pvc-name: share}},
		spec: {pod: {name: %s}, volume: claim-0}, status: {phase: Completed, snapshotID: s}`, pod.GetName())
	f.expect(backup.Succeeded, "")(f.take())

	f.expect(backup.Failed, "would be overwritten")(f.restore())
	f.Delete("files/persistentvolumeclaims/share")
	f.expect(backup.Pending, "requested")(f.restore())
	f.contains("adp/configmaps/r-filters", "data.rules", pod.GetName())
	f.Put(pod.Path, "metadata: {labels: {tripod.dev/backup-helper: loader}}")
	f.Put(volumesRestore, "status: {phase: Completed}")
	f.expect(backup.Pending, "to terminate")(f.restore())
	f.expect(backup.Failed, "only 0 of 1 volumes")(f.restore())
	f.Put("adp/podvolumerestores/share", "metadata: {labels: {velero.io/restore-name: r}}, status: {phase: Completed}")
	f.expect(backup.Pending, "requested")(f.restore())
	f.contains(objectsRestore, "spec.excludedResources", "pods")
}

func TestTheCheckUsesTheApplicationsPullSecrets(t *testing.T) {
	f, namespace := newFixture(t), CheckNamespace(nightly)
	f.Put("files/secrets/registry", "")
	f.Put("files/serviceaccounts/default", "imagePullSecrets: [{name: registry}]")
	f.backUp()
	f.expect(backup.Pending, "requested")(f.check())
	f.Put("adp/restores/"+namespace, "status: {phase: Completed}")
	f.expect(backup.Pending, "has not finished")(f.check())
	f.contains(namespace+"/jobs/check", "spec.template.spec.imagePullSecrets", "registry")

	f.Delete(namespace + "/jobs/check")
	f.policy.Spec.Check.ImagePullSecrets = []string{"tools"}
	f.expect(backup.Failed, "does not contain Secret tools")(f.check())
	f.Put(namespace+"/secrets/tools", "")
	f.expect(backup.Pending, "has not finished")(f.check())
	f.contains(namespace+"/jobs/check", "spec.template.spec.imagePullSecrets", "tools", "!registry")
}

func TestACheckDeletesOnlyTheVolumesThatWereCreatedForIt(t *testing.T) {
	f, namespace := newFixture(t), CheckNamespace(nightly)
	f.Put("namespaces/"+namespace, "")
	f.Put("storageclasses/scratch", allowed)
	f.Put("storageclasses/by-name", "parameters: {pathPattern: '${.PVC.name}'}")
	volumes := map[string]struct{ class, owner, phase, policy, want string }{
		"copy":            {"scratch", namespace, "Bound", "Retain", "Delete"},
		"leaked":          {"scratch", namespace, "Released", "Retain", "Delete"},
		"unrelated":       {"scratch", "tripod-check-team", "Released", "Retain", "Retain"},
		"earlier-release": {"nfs", namespace, "Bound", "Retain", "Delete"},
		"unknown-origin":  {"nfs", namespace, "Released", "Retain", "Retain"},
		"old-directory":   {"by-name", namespace, "Bound", "Delete", "Retain"},
	}
	for name, v := range volumes {
		f.Put("persistentvolumes/"+name, `metadata: {annotations: {pv.kubernetes.io/provisioned-by: disks}},
			spec: {storageClassName: %s, persistentVolumeReclaimPolicy: %s, claimRef: {namespace: %s}}, status: {phase: %s}`, v.class, v.policy, v.owner, v.phase)
		if v.phase == "Bound" || v.owner != namespace {
			f.Put(namespace+"/persistentvolumeclaims/"+name, "spec: {volumeName: %s}", name)
		}
	}
	f.Put("adp/podvolumerestores/stuck", "metadata: {labels: {velero.io/restore-name: %s}}", namespace)
	for _, err := range []error{f.cluster.EndCheck(t.Context(), namespace), f.cluster.ReclaimCheckVolumes(t.Context())} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, v := range volumes {
		f.contains("persistentvolumes/"+name, "spec.persistentVolumeReclaimPolicy", v.want)
	}
	f.contains("adp/podvolumerestores/stuck", "spec.cancel", "true")
}

func TestAnIsolatedPodIsNotRestored(t *testing.T) {
	f := newFixture(t)
	f.Put("files/pods/standalone", "")
	f.Put("files/pods/faulty", "metadata: {labels: {tripod.dev/isolated: abc}}")
	f.backUp()
	f.restoreObjects("phase: Completed")
	f.contains("adp/configmaps/r-objects-1-filters", "data.rules", "!faulty", "tripod.dev/isolated")
}
