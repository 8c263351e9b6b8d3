package csiaddons

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/test/everystep"
	"tripod.dev/tripod/test/multikind/storage"
)

// mounts are the ways in which Kubernetes shows that a node still uses the volume after its pod has terminated.
var mounts = map[string]string{
	"volumeattachments/lun": "spec: {nodeName: node, source: {persistentVolumeName: lun}}",
	"nodes/node":            "status: {volumesInUse: ['kubernetes.io/csi/rbd^lun']}",
	// A volume that needs no attachment has neither of the above.
	"shop/pods/terminated": "metadata: {deletionTimestamp: '2000-01-01T00:00:00Z'}, spec: {nodeName: node, " + onClaim + "}, status: {phase: Succeeded}",
}

func (w *pair) mount(path string) {
	w.Do(func() {
		w.a.Put("shop/persistentvolumeclaims/data", "spec: {volumeName: lun}")
		w.a.Put("persistentvolumes/lun", "spec: {csi: {driver: rbd, volumeHandle: lun}}")
		w.a.Put(path, "%s", mounts[path])
	})
}

// once makes one call with a deadline, and returns its error instead of retrying.
func (w *pair) once(s *side, do verb, epoch int64, primary *side, timeout time.Duration) (err error) {
	w.must(w.ask(s, func(d driver.Driver, ctx context.Context, c driver.Call) (o driver.Observation, _ error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		o, err = do(d, ctx, c)
		return o, nil
	}, epoch, primary))
	return err
}

func TestASwitchoverDemotesOnlyDetachedVolumes(t *testing.T) {
	for path := range mounts {
		everystep.Once(t, func(t *testing.T, p *everystep.Play) {
			w := newPair(t, p).formed()
			w.mount(path)
			err := w.once(w.a, driver.Driver.Demote, 1, w.a, time.Minute)
			w.Do(func() {
				if !errors.Is(err, context.DeadlineExceeded) || !w.a.primary() {
					t.Errorf("the volume was demoted despite %s: %v", path, err)
				}
				w.a.Delete(path)
			})
			w.moveByPlan()
		})
	}
}

func TestASwitchoverIsRefusedIfNothingShowsTheUnmount(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p).formed()
		w.mount("nodes/node")
		w.Do(func() {
			w.a.Delete("nodes/node")
			w.a.Put("csidrivers/rbd", "spec: {attachRequired: false}")
		})
		err := w.once(w.a, driver.Driver.Demote, 1, w.a, time.Minute)
		w.Do(func() {
			if !errors.Is(err, driver.ErrRefused) || !w.a.primary() {
				t.Errorf("the demotion has ended with %v", err)
			}
			w.a.Put("csidrivers/rbd", "metadata: {annotations: {tripod.dev/flushes-with-pod: 'true'}}")
		})
		w.moveByPlan()
	})
}

func TestAnUnplannedDemotionWaitsForTheDetachButNotForALostNode(t *testing.T) {
	for name, do := range map[string]verb{"Fence": driver.Driver.Fence, "Resync": following(false)} {
		everystep.Once(t, func(t *testing.T, p *everystep.Play) {
			w := newPair(t, p).formed()
			w.mount("volumeattachments/lun")
			start := time.Now()
			w.Do(func() {
				w.a.Admit = func(_, next *everystep.Object) error {
					if next != nil && (next.GetKind() == "VolumeSnapshot" || next.Text("spec.replicationState") == stateSecondary) && time.Since(start) < 2*time.Second {
						t.Errorf("%s has written %s without waiting for the node", name, next.Path)
					}
					return nil
				}
			})
			if err := w.once(w.a, do, 2, w.b, time.Minute); err != nil {
				t.Errorf("%s depends on the lost node: %v", name, err)
			}
		})
	}
}

// waitsForTheDetach runs against a real API server.
func waitsForTheDetach(t *testing.T, c *copyAt) {
	c.peer(storage.Secondary)
	must(c.driver.Promote(c.within(), c.call(1, 1, "here")))
	c.create(`{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: detach, finalizers: [example.test/attacher]},
  spec: {attacher: btrfs, nodeName: node, source: {persistentVolumeName: detach}}}`)
	attachments := c.cluster.Objects.Resource(storagev1.SchemeGroupVersion.WithResource("volumeattachments"))
	if err := attachments.Delete(t.Context(), "detach", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	_, err := c.driver.Demote(c.briefly(), c.call(1, 2, "here"))
	if _, r, _ := must(c.driver.volumes(c.dataset)).get(t.Context()); err == nil || r.Spec.State != statePrimary {
		t.Errorf("the volume was demoted while it was being detached: %v", err)
	}
	must(attachments.Patch(t.Context(), "detach", "application/merge-patch+json", []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{}))
	must(c.driver.Demote(c.within(), c.call(1, 2, "here")))
}

// failOverWithUnreplicatedWrites promotes b while a keeps running. Snapshots in a fail until the given time, and like Ceph's,
// also after the demotion.
func (w *pair) failOverWithUnreplicatedWrites(snapshotsFailFor time.Duration) (replicated string) {
	start := time.Now()
	w.Do(func() {
		w.cut, w.b.mayWrite, replicated = true, true, w.b.data
		w.a.snapshotFails = func() bool { return time.Since(start) < snapshotsFailFor || !w.a.primary() }
	})
	w.must(w.ask(w.b, driver.Driver.Promote, 2, w.b, "b"))
	<-time.After(time.Second)
	if err := w.ask(w.a, following(false), 2, w.b); !errors.Is(err, errDiverged) {
		w.t.Fatalf("the former primary has not diverged: %v", err)
	}
	w.Do(func() { w.cut, w.a.mayWrite = false, false })
	return replicated
}

func (w *pair) snapshotsProblem(s *side) string {
	checks := w.observe(s).Checks
	i := slices.IndexFunc(checks, func(c driver.Check) bool { return c.Name == snapshotsCheck && c.Advisory })
	if i < 0 {
		w.t.Fatalf("the checks are %+v", checks)
	}
	return checks[i].Problem
}

func TestAFormerPrimaryWaitsForASlowSnapshotBeforeItIsDemoted(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p).formed()
		replicated := w.failOverWithUnreplicatedWrites(10 * time.Second)
		if problem := w.snapshotsProblem(w.a); problem != "" {
			t.Fatal(problem)
		}
		w.must(w.ask(w.a, following(true), 2, w.b))
		w.serves(w.b, replicated)
	})
}

func TestAMissedSnapshotIsReportedAndCanBeWaivedForOneFailover(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		const waiver = annotationSkipSnapshots + "=1"
		w := newPair(t, p).formed()
		replicated := w.failOverWithUnreplicatedWrites(time.Hour)
		w.Do(func() { w.a.Put(mirrorPath, "metadata: {annotations: {%s: '0'}}", annotationSkipSnapshots) })
		if problem := w.snapshotsProblem(w.a); !strings.Contains(problem, waiver) || !strings.Contains(problem, "EROFS") {
			t.Errorf("the check reports %q", problem)
		}
		if err := w.once(w.a, following(true), 2, w.b, time.Minute); err == nil || !strings.Contains(err.Error(), waiver) {
			t.Fatalf("without a waiver, the discard returns %v", err)
		}
		w.Do(func() { w.a.Put(mirrorPath, "metadata: {annotations: {%s: '1'}}", annotationSkipSnapshots) })
		if err := w.ask(w.a, following(false), 2, w.b); !errors.Is(err, errDiverged) {
			t.Fatalf("the waiver has replaced the approval: %v", err)
		}
		w.Do(func() { w.a.kept["waived"] = w.a.data })
		w.must(w.once(w.a, following(true), 2, w.b, time.Minute))
		w.serves(w.b, replicated)
		w.Do(func() {
			if len(w.a.List("volumesnapshots")) > 0 {
				t.Errorf("the unfinished snapshot remains: %s", w.a.API)
			}
		})
	})
}

func TestAPrimaryWarnsUnlessItsDriverHasADefaultSnapshotClass(t *testing.T) {
	const isDefault = "metadata: {annotations: {snapshot.storage.kubernetes.io/is-default-class: 'true'}}, "
	for class, warns := range map[string]bool{"driver: rbd": true, isDefault + "driver: cephfs": true, isDefault + "driver: rbd": false} {
		everystep.Once(t, func(t *testing.T, p *everystep.Play) {
			w := newPair(t, p).formed()
			w.Do(func() {
				w.a.Put("volumereplicationclasses/mirror", "spec: {provisioner: rbd}")
				w.a.Put("volumesnapshotclasses/snapshots", "%s", class)
			})
			if problem := w.snapshotsProblem(w.a); (problem != "") != warns {
				t.Errorf("with the class {%s}, the check reports %q", class, problem)
			}
		})
	}
}
