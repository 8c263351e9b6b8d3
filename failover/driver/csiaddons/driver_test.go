package csiaddons

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/drivertest"
	"tripod.dev/tripod/test/multikind/storage"
)

func TestOnRealStorage(t *testing.T) {
	r := newRig(t)
	for name, play := range map[string]func(*testing.T, *copyAt){
		"conformance": conforms, "closing": closesOnlyWhenTheOtherSideHasEverything, "opening": startsNoPodBeforeItIsOpened,
		"divergence": discardsOnlyWhatIsApprovedAndKept, "pods": leavesNoPod, "fence": raisesOnlyItsOwnFence, "detach": waitsForTheDetach,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, r.dataset(t, name))
		})
	}
}

func conforms(t *testing.T, c *copyAt) {
	c.peer(storage.Secondary)
	drivertest.Run(t.Context(), t, drivertest.Rig{Driver: c.driver, Name: Name, Dataset: c.dataset, Lapse: func() {}})
}

func closesOnlyWhenTheOtherSideHasEverything(t *testing.T, c *copyAt) {
	stop := c.peer(storage.Secondary)
	must(c.driver.Promote(c.within(), c.call(1, 1, "here")))
	c.await("the other side follows", func(o driver.Observation) bool { return len(o.Streaming) == 1 })
	stop()
	c.write(c.here, "the last write")
	written := time.Now()
	if behind := c.driver.Observe(t.Context(), c.dataset).Behind["there"]; behind < time.Since(written) {
		t.Errorf("the other side is said to hold everything until %v ago", behind)
	}
	if o, err := c.driver.Demote(c.briefly(), c.call(1, 2, "here")); err == nil || c.driver.Observe(t.Context(), c.dataset).Position.Bytes != 0 {
		t.Errorf("it has closed while the other side stood still: %+v", o)
	}
	stop = c.peer(storage.Secondary)
	if o := must(c.driver.Demote(c.within(), c.call(1, 2, "here"))); o.Position.Bytes != 1 {
		t.Errorf("it is %+v", o)
	}
	stop()
	if c.peer(storage.Primary); c.read(c.there) != "the last write" {
		t.Errorf("the other side holds %q", c.read(c.there))
	}
}

const workload = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: %s, namespace: default}, spec: {replicas: 2, selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: %s}}]}}}}`

func startsNoPodBeforeItIsOpened(t *testing.T, c *copyAt) {
	c.create(fmt.Sprintf(workload, "user", "opening") + "\n---\n" + fmt.Sprintf(workload, "stranger", "another"))
	replicas := func() string {
		api := c.cluster.Objects.Resource(appsv1.SchemeGroupVersion.WithResource("deployments")).Namespace("default")
		of := func(name string) int64 {
			n, _, _ := unstructured.NestedInt64(must(api.Get(t.Context(), name, metav1.GetOptions{})).Object, "spec", "replicas")
			return n
		}
		return fmt.Sprint(of("user"), of("stranger"))
	}
	if _, err := c.driver.Promote(c.within(), c.call(2, 1, "here")); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("a claim that never received anything was promoted: %v", err)
	}
	c.write(c.there, "from there")
	stop := c.peer(storage.Primary)
	c.await("it follows", func(o driver.Observation) bool {
		_, _ = c.driver.Resync(c.within(), c.call(1, 1, "there"), false)
		return o.State == driver.StateStreaming
	})
	stop()
	c.peer(storage.Secondary)
	must(c.driver.Promote(c.within(), c.call(2, 2, "here", "here", "there")))
	if got := replicas(); got != "0 2" || c.read(c.here) != "from there" {
		t.Errorf("before it is opened the replicas are %s, and it holds %q", got, c.read(c.here))
	}
	must(c.driver.SetSyncSet(c.within(), c.call(2, 3, "here", "here")))
	if got, probed := replicas(), must(c.driver.Probe(c.within(), c.call(2, 0, "here"))); got != "2 2" || probed.Writable {
		t.Errorf("opened, the replicas are %s; without a pod that runs a probe meets %+v", got, probed)
	}
}

func discardsOnlyWhatIsApprovedAndKept(t *testing.T, c *copyAt) {
	stop := c.peer(storage.Secondary)
	must(c.driver.Promote(c.within(), c.call(1, 1, "here")))
	c.await("the other side follows", func(o driver.Observation) bool { return len(o.Streaming) == 1 })
	stop()
	stop = c.peer(storage.Primary)
	c.write(c.there, "new")
	c.write(c.here, "written by a pod that came back")
	var diverged *driver.Diverged
	c.await("the divergence is measured", func(o driver.Observation) bool {
		_, err := c.driver.Resync(c.within(), c.call(2, 2, "there"), false)
		return errors.As(err, &diverged) && diverged.Divergence.Bytes >= 31 && o.State == driver.StateDiverged
	})
	if _, err := c.driver.Resync(c.briefly(), c.call(2, 3, "there"), true); err == nil || !strings.HasPrefix(c.read(c.here), "written") ||
		c.read(c.there) != "new" {
		t.Fatalf("without a snapshot that is ready: %v; the copies hold %q and %q", err, c.read(c.here), c.read(c.there))
	}
	// This test stands in for the snapshotter; scenario S51 has the real one.
	api := c.cluster.Objects.Resource(snapshots).Namespace("default")
	aside := must(api.List(t.Context(), metav1.ListOptions{LabelSelector: labelDataset + "=divergence"})).Items[0]
	aside.Object["status"] = map[string]any{"readyToUse": true}
	must(api.Update(t.Context(), &aside, metav1.UpdateOptions{}))
	if done := must(c.driver.Resync(c.within(), c.call(2, 3, "there"), true)); done.Method != driver.MethodCopy ||
		done.Observation.State != driver.StateStreaming {
		t.Errorf("it is %+v", done)
	}
	must(c.driver.Resync(c.within(), c.call(2, 3, "there"), true))
	must(api.Get(t.Context(), aside.GetName(), metav1.GetOptions{}))
	stop()
	if must(c.driver.Promote(c.within(), c.call(3, 4, "here"))); c.read(c.here) != "new" {
		t.Errorf("it holds %q", c.read(c.here))
	}
}

func leavesNoPod(t *testing.T, c *copyAt) {
	pod := `{apiVersion: v1, kind: Pod, metadata: {name: %s, namespace: %s}, spec: {nodeName: "%s", containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: pods}}]}}`
	c.create(fmt.Sprintf(pod, "bare", "default", "") + "\n---\n" + fmt.Sprintf(pod, "silent", "default", "lost") +
		"\n---\n" + fmt.Sprintf(pod, "foreign", "kube-public", ""))
	must(c.driver.Promote(c.within(), c.call(1, 1, "here")))
	if _, err := c.driver.Demote(c.within(), c.call(1, 2, "here")); !errors.Is(err, driver.ErrRefused) || !c.podExists("bare") {
		t.Errorf("a planned move met %v for a pod that nothing starts again", err)
	}
	_, err := c.driver.Fence(c.limited(3*time.Second), c.call(2, 3, "there"))
	if _, used := c.driver.Unused(t.Context(), c.dataset); err == nil || used == nil {
		t.Errorf("a pod whose kubelet is silent counts as ended: %v, %v", err, used)
	}
	if err := c.cluster.Core.Pods("default").Delete(t.Context(), "silent", *metav1.NewDeleteOptions(0)); err != nil {
		t.Fatal(err)
	}
	must(c.driver.Fence(c.within(), c.call(2, 3, "there")))
	if must(c.driver.Unused(t.Context(), c.dataset)) == "" || c.podExists("bare") {
		t.Error("there is no proof")
	}
	must(c.cluster.Core.Pods("kube-public").Get(t.Context(), "foreign", metav1.GetOptions{}))
}

func raisesOnlyItsOwnFence(t *testing.T, c *copyAt) {
	c.dataset.Parameters[networkFence] = "there"
	c.create(`{apiVersion: csiaddons.openshift.io/v1alpha1, kind: NetworkFence, metadata: {name: there, annotations: {tripod.dev/raised-by: other/fence}},
  spec: {fenceState: Unfenced, cidrs: [192.0.2.2/32]}}`)
	stop := c.peer(storage.Primary)
	c.await("it follows", func(o driver.Observation) bool {
		_, _ = c.driver.Resync(c.within(), c.call(1, 1, "there"), false)
		return o.State == driver.StateStreaming
	})
	stop()
	v := must(c.driver.volumes(c.dataset))
	if _, err := c.driver.Promote(c.within(), c.call(2, 2, "here")); !errors.Is(err, driver.ErrRefused) ||
		raised(must(c.cluster.Objects.Resource(networkFences).Get(t.Context(), "there", metav1.GetOptions{}))) {
		t.Errorf("another namespace's fence: %v", err)
	}
	allowed := `{"metadata": {"annotations": {"tripod.dev/raised-by": "other/fence, default/fence"}}}`
	must(c.cluster.Objects.Resource(networkFences).Patch(t.Context(), "there", types.MergePatchType, []byte(allowed), metav1.PatchOptions{}))
	c.driver.resyncTimeout = resyncTimeout
	if must(c.driver.Promote(c.within(), c.call(2, 2, "here"))); !raised(must(v.fence(t.Context()))) {
		t.Error("the old side is not shut out")
	}
	if _, err := c.driver.Demote(c.within(), c.call(2, 3, "here")); !errors.Is(err, driver.ErrRefused) {
		t.Errorf("a move to a cluster that is shut out met %v", err)
	}
}
