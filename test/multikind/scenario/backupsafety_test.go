package scenario

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/flux"
	"tripod.dev/tripod/test/multikind/lab"
)

const (
	// unboundVolume looks like a provisioned volume, as the examples of static NFS volumes do.
	unboundVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: NAMESPACE-live, annotations: {pv.kubernetes.io/provisioned-by: btrfs.lab.tripod.dev}}
spec:
  storageClassName: btrfs
  capacity: {storage: 4Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /var/lib/s203/NAMESPACE}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
`
	papersKustomization = `
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: papers}
spec: {interval: 1s, retryInterval: 1s, prune: false, sourceRef: {kind: GitRepository, name: papers}}
`
	replicationFinalizer = `[{"op": "add", "path": "/metadata/finalizers/-", "value": "replication.storage.openshift.io/pvc-protection"}]`
)

// S203: the checking cluster has an unbound volume of the application's class. The application's claim has the finalizer of
// csi-addons, and its pod has Velero's annotation for file-system backups. Flux reconciles the application during the rollback.
func TestS203RestoresHarmNoExistingVolume(t *testing.T) {
	f := fleet(t)
	p, approver := deployPapers(t, f), f.people(t, "bob")[0]
	inSource := func(arguments ...string) string { return must(t)(p.In(t.Context(), papersHome, arguments...)) }
	directory, volume := "/var/lib/s203/"+p.Namespace, "pv/"+p.Namespace+"-live"
	f.inCenter(t, remoteCenter, "mkdir -p "+directory+" && echo production > "+directory+"/lines")
	noError(t, p.apply(t.Context(), lab.DirectContext(remoteCenter), unboundVolume))
	t.Cleanup(func() { drop(t, f, lab.DirectContext(remoteCenter), volume) })
	inSource("annotate", "pods", "--selector=app=scribe", "backup.velero.io/backup-volumes=data")
	inSource("patch", "pvc/data", "--type=json", "--patch", replicationFinalizer)
	began := time.Now()
	noError(t, p.Protect(t.Context(), remoteCenter, "absent"))
	good := p.firstBackupIsGood(t, began)
	inSource("patch", "pvc/data", "--type=merge", "--patch", `{"metadata": {"finalizers": ["kubernetes.io/pvc-protection"]}}`)
	noError(t, f.awaitEvery(t.Context(), 2*time.Second, time.Minute, "the check's namespace and volume are deleted", p.backupLeftovers))
	p.awaitProblems(t, good, remoteCenter, p.Namespace+"-live")

	p.write(t, papersHome, "mistake")
	p.reconcileWithFlux(t, papersHome)
	run := f.order(t, "restore", p.Name(), "--from", good.Name, "--to", papersHome)
	f.accept(t, run, approver)
	f.restored(t, run, good)
	p.hold(t, papersHome, "first")
	if setAside := strings.Fields(inSource("get", "pv", "-l", "tripod.dev/set-aside="+p.Namespace, "-o", "name")); len(setAside) != 1 {
		t.Errorf("want only the application's old volume, but these were set aside: %v", setAside)
	}

	f.inCenter(t, remoteCenter, "grep -qx production "+directory+"/lines")
	says(t, must(t)(p.In(t.Context(), remoteCenter, "get", volume)), "Available", "Retain")
}

// reconcileWithFlux returns when Flux has applied the application's manifest. It then does so every second.
func (p Papers) reconcileWithFlux(t *testing.T, center string) {
	home, direct := "flux-"+p.Namespace, lab.DirectContext(center)
	kubectl := func(input string, arguments ...string) string {
		return must(t)(p.Kubectl(t.Context(), strings.NewReader(input), append([]string{"--context", direct, "-n", home}, arguments...)...))
	}
	kubectl(flux.Definitions(t), "apply", "--server-side", "-f", "-")
	kubectl(flux.Definitions(t), "wait", "--for=condition=Established", "-f", "-")
	kubectl("", "create", "namespace", home)
	// The cleanup runs after the controller has stopped, so nothing else removes its finalizer.
	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		_, _ = p.Kubectl(ctx, nil, "--context", direct, "-n", home, "patch", "kustomization/papers", "--type=merge", "--patch", `{"metadata": {"finalizers": null}}`)
		_, _ = p.Kubectl(ctx, nil, "--context", direct, "delete", "namespace", home, "--wait=false")
	})
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	noError(t, os.WriteFile(kubeconfig, []byte(kubectl("", "config", "view", "--minify", "--flatten")), 0o600))
	flux.Run(t, kubeconfig, home)
	kubectl(flux.Repository(t, "papers", "first", strings.ReplaceAll(papersInCluster, "NAMESPACE", p.Namespace))+"\n---"+papersKustomization, "apply", "-f", "-")
	kubectl("", "wait", "--for=condition=Ready", "--timeout=2m", "kustomization/papers")
}
