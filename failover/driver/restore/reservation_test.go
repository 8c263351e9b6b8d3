package restore

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	velerocrds "github.com/vmware-tanzu/velero/config/crd/v1/crds"
	velerov1 "github.com/vmware-tanzu/velero/pkg/apis/velero/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/backup/velero"
	"tripod.dev/tripod/deploy/agent"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/catalog"
	"tripod.dev/tripod/test/everystep"
	"tripod.dev/tripod/test/exhaustive"
	"tripod.dev/tripod/test/multikind/kubeapi"
)

func TestARollbackThatWouldOverwriteTheOldVolumeDeletesNothing(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p)
		w.Do(func() {
			w.holds("old")
			w.Put("persistentvolumes/old", "metadata: {annotations: {%s: 'true'}}", velero.AnnotationAllowOverwrite)
			w.Put("velero/backups/ours", `metadata: {annotations: {tripod.dev/inventory: '{"dependencies": [{"kind": "DataStorageClass", "name": "fast"}]}'}}`)
			w.Put("storageclasses/quick", "parameters: {pathPattern: '${.PVC.name}'}")
		})
		want(t, w.ask(driver.Driver.Promote, 1, ""), nil, "")
		want(t, w.ask(driver.Driver.Promote, 2, "ours"), driver.ErrRefused, "pathPattern")
		w.Do(func() {
			if w.Get(claimPath) == nil || w.Get(quotaPath) != nil {
				t.Errorf("the application was stopped: %s", w.API)
			}
			w.Put("storageclasses/quick", "parameters: null")
		})
		want(t, w.ask(driver.Driver.Promote, 2, "ours"), nil, "")
		w.Do(func() {
			if annotations := w.Get("persistentvolumes/old").GetAnnotations(); len(annotations) > 0 {
				t.Errorf("the volume that was set aside has the annotations %v", annotations)
			}
		})
	})
}

func TestAFenceEndsTheReservationOfAnAbandonedRestore(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newWorld(t, p)
		w.Do(func() {
			w.holds("old")
			w.Put("namespaces/files", "metadata: {labels: {%s: abandoned}}", labelRestoring)
		})
		w.fence(3, "")
		w.Do(func() {
			if labels := w.Get("namespaces/files").GetLabels(); labels[labelRestoring] != "" {
				t.Errorf("the namespace has the labels %v", labels)
			}
		})
	})
}

const (
	claimSpec  = "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}"
	podSpec    = "spec: {containers: [{name: c, image: i}]}"
	podDetails = "selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, " + podSpec + "}"

	backupObjects = `{apiVersion: v1, kind: Namespace, metadata: {name: files, labels: {tripod.dev/hub-namespace: "true"}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: velero}}
---
{apiVersion: velero.io/v1, kind: Backup, metadata: {namespace: velero, name: ours, labels: {tripod.dev/backup-of: files}},
  spec: {}, status: {phase: Completed, backupItemOperationsCompleted: 2}}`
	// reconciled is what an operator or a GitOps tool keeps re-creating.
	reconciled = `{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: files, name: db},
  spec: {` + podDetails + `, volumeClaimTemplates: [{metadata: {name: data}, ` + claimSpec + `}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: files, name: web}, spec: {` + podDetails + `}}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: files, name: uploads}, ` + claimSpec + `}`
)

// realCluster is an API server with Kubernetes' controllers and the agent's admission policy.
type realCluster struct {
	client.Client
	t *testing.T
}

func decodeAll(t *testing.T, manifest []byte) (objects []*unstructured.Unstructured) {
	for document := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		object := &unstructured.Unstructured{}
		want(t, yaml.Unmarshal(document, &object.Object), nil, "")
		objects = append(objects, object)
	}
	return objects
}

// startCluster also returns a driver that has only the agent's basic permissions and those of the feature backups.
func startCluster(t *testing.T, moreControllers ...string) (realCluster, driver.Driver) {
	config := kubeapi.Start(t)
	var definitions envtest.CRDInstallOptions
	for _, crd := range velerocrds.CRDs {
		definitions.CRDs = append(definitions.CRDs, crd.DeepCopy()) // The installation changes them.
	}
	_, err := envtest.InstallCRDs(config, definitions)
	want(t, err, nil, "")
	kubeapi.RunControllers(t, config, strings.Join(append(moreControllers, "deployment,replicaset,statefulset,resourcequota,pvc-protection,garbagecollector"), ","))
	kinds, err := velero.Connect(config)
	want(t, err, nil, "")
	api, err := client.New(config, client.Options{Scheme: kinds.Scheme()})
	want(t, err, nil, "")
	manifest, err := agent.Render(agent.Params{Cluster: "north", Hub: []string{"127.0.0.1"}})
	want(t, err, nil, "")
	for _, o := range decodeAll(t, slices.Concat(manifest, []byte("\n---\n"+backupObjects))) {
		if slices.Contains([]string{"Namespace", "Backup"}, o.GetKind()) || o.GetName() == admissionPolicy || o.GetName() == inlineVolumePolicy ||
			strings.HasPrefix(o.GetName(), newVolumePolicy) || o.GetName() == "tripod-agent" && o.GroupVersionKind().Group == "rbac.authorization.k8s.io" {
			want(t, api.Create(t.Context(), o), nil, "")
		}
	}
	config = rest.CopyConfig(config)
	config.Impersonate.UserName = "system:serviceaccount:tripod-system:tripod-agent"
	d, err := Entry().New(catalog.Agent{Namespace: "tripod-system", RESTConfig: config, Log: slog.New(slog.DiscardHandler)})
	want(t, err, nil, "")
	return realCluster{api, t}, d
}

func (c realCluster) await(what string, met func() bool) {
	c.t.Helper()
	if wait.PollUntilContextTimeout(c.t.Context(), 50*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) { return met(), nil }) != nil {
		c.t.Fatal("timed out waiting for " + what)
	}
}

func (c realCluster) has(o client.Object) bool {
	return c.Get(c.t.Context(), client.ObjectKeyFromObject(o), o) == nil
}

func (c realCluster) awaitRestore(count int) (r *velerov1.Restore) {
	c.t.Helper()
	var list velerov1.RestoreList
	c.await("a Restore", func() bool { return c.List(c.t.Context(), &list) == nil && len(list.Items) == count })
	return &list.Items[count-1]
}

// createAs creates an object with one label in the namespace files.
func (c realCluster) createAs(kind, name, label, spec string, options ...client.CreateOption) error {
	text := "{apiVersion: v1, kind: " + kind + ", metadata: {namespace: files, name: " + name + ", labels: {" + label + "}}, " + spec + "}"
	return c.Create(c.t.Context(), decodeAll(c.t, []byte(text))[0], options...)
}

// The test acts as Velero.
func TestARollbackSucceedsWhileAnotherControllerRecreatesTheApplication(t *testing.T) {
	exhaustive.Only(t)
	c, d := startCluster(t)
	var background sync.WaitGroup
	t.Cleanup(background.Wait)
	objects := decodeAll(t, []byte(reconciled))
	background.Go(func() {
		wait.UntilWithContext(t.Context(), func(ctx context.Context) {
			for _, o := range objects {
				_ = c.Create(ctx, o.DeepCopy())
			}
		}, 50*time.Millisecond)
	})
	c.await("the application's pod", func() bool { return c.has(&corev1.Pod{ObjectMeta: inFiles("db-0")}) })
	_, err := d.Promote(t.Context(), call(1, ""))
	want(t, err, nil, "")
	background.Go(func() { // it cannot finish, because no kubelet makes the pods available
		if _, err := d.Promote(t.Context(), call(2, "ours")); t.Context().Err() == nil {
			t.Errorf("the promotion has ended: %v", err)
		}
	})

	volumes, web := c.awaitRestore(1), &appsv1.Deployment{ObjectMeta: inFiles("web")}
	c.await("the rejection of the Deployment's pod", func() bool {
		return c.has(web) && slices.ContainsFunc(web.Status.Conditions, func(c appsv1.DeploymentCondition) bool { return c.Type == appsv1.DeploymentReplicaFailure })
	})
	backedOff, own := web.UID, velerov1.RestoreNameLabel+": "+volumes.Name
	for _, err := range []error{
		c.createAs("PersistentVolumeClaim", "data-db-0", own, claimSpec), c.createAs("PersistentVolumeClaim", "uploads", own, claimSpec),
		c.createAs("PersistentVolumeClaim", "cache", velerov1.ExcludeFromBackupLabel+": 'true'", claimSpec),
		c.createAs("Pod", "db-0", own, podSpec), c.createAs("Pod", "placeholder", "tripod.dev/backup-helper: placeholder", podSpec),
		c.createAs("Pod", "sample", "", podSpec, client.DryRunAll), c.Delete(t.Context(), &corev1.Pod{ObjectMeta: inFiles("db-0")}),
	} {
		want(t, err, nil, "")
	}
	if err := c.createAs("Pod", "early", velerov1.RestoreNameLabel+": earlier", podSpec); !apierrors.IsForbidden(err) ||
		c.has(&appsv1.StatefulSet{ObjectMeta: inFiles("db")}) {
		t.Errorf("the application can start before its volumes are restored: %v", err)
	}
	volumes.Status = velerov1.RestoreStatus{Phase: velerov1.RestorePhaseCompleted, RestoreItemOperationsCompleted: 2}
	want(t, c.Update(t.Context(), volumes), nil, "")

	c.awaitRestore(2)
	want(t, c.createAs("Pod", "restored", "", podSpec), nil, "")
	c.await("the re-created workloads", func() bool {
		return c.has(&corev1.Pod{ObjectMeta: inFiles("db-0")}) && c.has(web) && web.UID != backedOff && web.Status.Replicas == 1
	})
}
