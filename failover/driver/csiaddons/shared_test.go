package csiaddons

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/conformance"
	"tripod.dev/tripod/failover/driver/traits"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/everystep"
)

const fencePath = "networkfences/other"

// sharedStorage is one volume that the clusters a and b can mount. It fails the test if both have a writable mount.
type sharedStorage struct {
	*everystep.Play
	t        *testing.T
	a, b     *storageClient
	revision int64
}

type storageClient struct {
	*everystep.API
	peer *storageClient
	// unmountAt is when the node unmounts the volume, which is some time after the pod is gone.
	unmountAt time.Time
	blocked   bool
}

func (c *storageClient) canWrite() bool { return time.Now().Before(c.unmountAt) && !c.blocked }

func (c *storageClient) dataset(name string) driver.Dataset {
	return driver.Dataset{Namespace: "shop", Name: name, Cluster: c.Name, Peers: []string{c.peer.Name},
		Parameters: map[string]string{claims.Parameter: "data", networkFence: "other"}}
}

func newSharedStorage(t *testing.T, p *everystep.Play) *sharedStorage {
	s := &sharedStorage{Play: p, t: t, a: &storageClient{API: p.API("a")}, b: &storageClient{API: p.API("b")}}
	s.a.peer, s.b.peer = s.b, s.a
	for _, c := range []*storageClient{s.a, s.b} {
		c.Put("namespaces/shop", "")
		c.Put("persistentvolumes/lun", "spec: {csi: {driver: san, volumeHandle: lun-1}}")
		c.Put(workloadPath, "spec: {replicas: 2, template: {spec: {%s}}}", onClaim)
		c.Put(fencePath, "metadata: {annotations: {%s: shop/files shop/logs}}, spec: {fenceState: Unfenced}", annotationRaisedBy)
		c.applyFence()
	}
	s.a.bind()
	p.Every(300*time.Millisecond, func() {
		s.a.runPods()
		if s.b.runPods(); s.a.canWrite() && s.b.canWrite() {
			t.Error("both clusters can write to the volume")
		}
	})
	p.Every(2*time.Second, func() { s.a.applyFence(); s.b.applyFence() })
	return s
}

func (c *storageClient) bind() {
	c.Put("shop/persistentvolumeclaims/data", "spec: {volumeName: lun}, status: {phase: Bound}")
}

func (c *storageClient) runPods() {
	admitted := c.Get(podPath) != nil || c.Get("namespaces/shop").GetAnnotations()["tripod.dev/blocked-claims"] != "data"
	if admitted && c.Get(workloadPath).Text("spec.replicas") != "0" && c.Get("shop/persistentvolumeclaims/data") != nil {
		c.Put(podPath, "spec: {%s}, status: {phase: Running}, metadata: {ownerReferences: [{kind: ReplicaSet, name: shop, controller: true}]}", onClaim)
		c.Put("nodes/node", "status: {volumesInUse: [kubernetes.io/csi/san^lun-1]}")
		c.unmountAt = time.Now().Add(5 * time.Second)
		return
	}
	if c.Delete(podPath); time.Now().After(c.unmountAt) {
		c.Put("nodes/node", "status: {volumesInUse: []}")
	}
}

func (c *storageClient) applyFence() {
	c.peer.blocked = c.Get(fencePath).Text("spec.fenceState") == "Fenced"
	c.Put(fencePath, "status: {result: Succeeded, message: %s operation successful}", map[bool]string{true: "fencing", false: "unfencing"}[c.peer.blocked])
}

var fencePeer, unfencePeer = sharedVerb((*sharedDriver).FencePeer), sharedVerb((*sharedDriver).UnfencePeer)

func sharedVerb(method func(*sharedDriver, context.Context, driver.Call) (driver.Observation, error)) verb {
	return func(d driver.Driver, ctx context.Context, c driver.Call) (driver.Observation, error) {
		shared, _ := d.(*sharedDriver)
		return method(shared, ctx, c)
	}
}

// try executes the hub's next decision for a dataset.
func (s *sharedStorage) try(c *storageClient, dataset string, do verb, epoch int64, syncSet ...string) (o driver.Observation, err error) {
	s.revision++
	call := driver.Call{Incarnation: 1, Epoch: epoch, Revision: s.revision, Primary: c.peer.Name, Peer: c.peer.Name, SyncSet: syncSet,
		Dataset: c.dataset(dataset)}
	err = s.Ask(func(ctx context.Context, process *everystep.Process) (err error) {
		o, err = do(newSharedDriver(must(claims.Connect(process.Config(c.API))), "tripod-system"), ctx, call)
		return err
	}, driver.ErrOlder, driver.ErrRefused)
	return o, err
}

func (s *sharedStorage) call(c *storageClient, do verb, epoch int64, syncSet ...string) driver.Observation {
	return must(s.try(c, "files", do, epoch, syncSet...))
}

// formed returns when a is the primary and b the standby.
func (s *sharedStorage) formed() *sharedStorage {
	s.call(s.a, driver.Driver.Promote, 1)
	s.call(s.b, following(false), 1)
	s.Do(s.b.bind)
	s.expectWriter(s.a)
	return s
}

// expectWriter checks, once the controllers have caught up, that only the given cluster can write. Nil means that none can.
func (s *sharedStorage) expectWriter(want *storageClient) {
	s.t.Helper()
	<-time.After(3 * time.Second)
	s.Do(func() {
		if s.a.canWrite() != (want == s.a) || s.b.canWrite() != (want == s.b) {
			s.t.Errorf("after decision %d, a can write: %t, and b can write: %t", s.revision, s.a.canWrite(), s.b.canWrite())
		}
	})
}

func TestASharedVolumeFailsOverAndSwitchesBackWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		if o := s.call(s.b, fencePeer, 2); !o.Synchronized || fmt.Sprint(o.FencedPeers) != "[a]" {
			t.Fatalf("after the fence, the standby reports %+v", o)
		}
		if o := s.call(s.b, driver.Driver.Promote, 2); len(o.Acknowledges) > 0 {
			t.Error("the fenced cluster counts as a synchronous standby")
		}
		s.expectWriter(s.b)
		s.call(s.a, driver.Driver.Fence, 2)
		s.call(s.b, unfencePeer, 2)
		s.expectWriter(s.b)
		s.call(s.a, following(false), 2)
		s.call(s.b, driver.Driver.Demote, 2)
		s.call(s.a, driver.Driver.Promote, 3, "a", "b")
		s.expectWriter(nil)
		s.call(s.a, driver.Driver.SetSyncSet, 3, "a")
		s.expectWriter(s.a)
	})
}

func TestAScaledUpStandbyCannotMountTheSharedVolume(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		s.Do(func() { s.b.Put(workloadPath, "spec: {replicas: 1}") })
		s.expectWriter(s.a)
		s.call(s.a, driver.Driver.Demote, 1)
		s.Do(func() { s.a.Put(workloadPath, "spec: {replicas: 1}") })
		s.call(s.b, driver.Driver.Promote, 2)
		s.expectWriter(s.b)
	})
}

func TestAVolumeThatWasMountedBeforeItsDatasetExistedFailsASafetyCheck(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		failsCheck := func(o driver.Observation) bool {
			return slices.ContainsFunc(o.Checks, func(c driver.Check) bool {
				return c.Name == traits.DoubleMountCheck && traits.IsSafetyCheck(c.Name) && c.Problem != ""
			})
		}
		s := newSharedStorage(t, p)
		s.Do(func() {
			s.b.blocked = true // Otherwise the rig fails the test for the second mount.
			s.b.bind()
			s.b.runPods()
			s.a.Put(fencePath, "spec: {fenceState: Fenced}")
		})
		s.call(s.a, driver.Driver.Promote, 1)
		for range 2 {
			if o := s.call(s.b, following(false), 1); !failsCheck(o) || o.State != driver.StateStreaming {
				t.Errorf("the standby reports %+v", o)
			}
		}
		s.Do(func() { s.b.Put("shop/persistentvolumeclaims/data", "metadata: {annotations: null}") })
		if failsCheck(s.call(s.b, following(false), 1)) {
			t.Error("the check fails after the operator has removed the annotation")
		}
		s.call(s.b, fencePeer, 2)
		if s.call(s.b, driver.Driver.Promote, 2); failsCheck(s.call(s.a, following(false), 2)) {
			t.Error("the mount of a fenced primary counts as a double mount")
		}
	})
}

func TestAnInterruptedResyncIsNoDataLossOnSharedStorage(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		s.Do(func() {
			s.b.Put("volumeattachments/lun", "spec: {nodeName: node, source: {persistentVolumeName: lun}}")
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		d := newSharedDriver(must(claims.Connect(s.b.Config())), "tripod-system")
		_, err := d.Resync(ctx, driver.Call{Incarnation: 1, Epoch: 1, Revision: s.revision, Primary: "a", Dataset: s.b.dataset("files")}, false)
		if o := s.call(s.b, fencePeer, 2); !errors.Is(err, context.DeadlineExceeded) || !o.Synchronized {
			t.Errorf("Resync returned %v, and the standby reports %+v", err, o)
		}
	})
}

func TestAFenceStaysUntilItsLastHolderReleasesIt(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		if _, err := s.try(s.b, "unlisted", fencePeer, 2); !errors.Is(err, driver.ErrRefused) {
			t.Errorf("a dataset that the administrator has not listed uses the fence: %v", err)
		}
		s.call(s.b, fencePeer, 2)
		must(s.try(s.b, "logs", fencePeer, 2))
		s.call(s.b, unfencePeer, 2)
		s.expectWriter(nil)
		must(s.try(s.b, "logs", unfencePeer, 2))
		s.expectWriter(s.a)

		s.Do(func() { s.b.Put(fencePath, "spec: {fenceState: Fenced}") }) // by the administrator
		s.call(s.b, fencePeer, 3)
		s.call(s.b, unfencePeer, 3)
		s.expectWriter(nil)
	})
}

func TestTheStatusOfAnEarlierFenceIsNoProof(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		s.call(s.b, fencePeer, 2)
		s.call(s.b, unfencePeer, 2)
		s.Do(func() { s.a.blocked = false }) // the controller has not written the status yet
		s.call(s.b, fencePeer, 3)
		s.Do(func() {
			if !s.a.blocked {
				t.Error("FencePeer returned while the peer had access")
			}
		})
	})
}

func TestClaimsOnDifferentVolumesHaveDifferentVolumeIDs(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		primary, same := s.call(s.a, driver.Driver.SetSyncSet, 1).VolumeID, s.call(s.b, following(false), 1).VolumeID
		s.Do(func() { s.b.Put("persistentvolumes/lun", "spec: {csi: {volumeHandle: lun-2}}") })
		if other := s.call(s.b, following(false), 1).VolumeID; same != primary || other == primary {
			t.Errorf("the primary reports %q, a standby on its volume %q, and one on another volume %q", primary, same, other)
		}
	})
}

func TestTheSharedVolumeDriverReportsItsNodesAndItsFenceRanges(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p).formed()
		s.Do(func() {
			s.b.Put("nodes/worker", "status: {addresses: [{type: InternalIP, address: 10.2.0.1}, {type: Hostname, address: worker}]}")
			s.b.Put(fencePath, "spec: {cidrs: [10.1.0.0/16]}")
		})
		if o := s.call(s.b, following(false), 1); !slices.Equal(o.NodeAddresses, []string{"10.2.0.1"}) || !slices.Equal(o.FenceCIDRs, []string{"10.1.0.0/16"}) {
			t.Errorf("the standby reports the nodes %v and the ranges %v", o.NodeAddresses, o.FenceCIDRs)
		}
		s.Do(func() { s.b.Put(fencePath, "metadata: {annotations: {%s: separate}}", annotationStorageNetwork) })
		if o := s.call(s.b, following(false), 1); len(o.FenceCIDRs) > 0 {
			t.Errorf("the standby reports the ranges %v of a separate storage network", o.FenceCIDRs)
		}
	})
}

func TestTheSharedVolumeDriverConforms(t *testing.T) {
	everystep.Once(t, func(t *testing.T, p *everystep.Play) {
		s := newSharedStorage(t, p)
		rig := conformance.Rig{Driver: newSharedDriver(must(claims.Connect(s.a.Config())), "tripod-system"), Name: sharedName,
			Dataset: s.a.dataset("files"), Peer: "b", Lapse: func() {}}
		for result := range conformance.Run(t.Context(), rig) {
			if result.Verdict != conformance.Passed {
				t.Errorf("%s: %s", result.Rule, result.Found)
			}
		}
	})
}

func TestASharedVolumeDatasetIsValidated(t *testing.T) {
	for want, change := range map[string]func(*v1alpha1.DatasetSpec){
		"[]":                         func(*v1alpha1.DatasetSpec) {},
		"requires the value Storage": func(s *v1alpha1.DatasetSpec) { s.Fencing = "" },
		"use the driver hook":        func(s *v1alpha1.DatasetSpec) { s.Members[0].Link = v1alpha1.LinkAsynchronous },
		`"networkFence" is required`: func(s *v1alpha1.DatasetSpec) { delete(s.Members[0].Parameters, networkFence) },
		`"claims" is required`:       func(s *v1alpha1.DatasetSpec) { delete(s.Members[0].Parameters, claims.Parameter) },
	} {
		d := &v1alpha1.Dataset{Spec: v1alpha1.DatasetSpec{Fencing: v1alpha1.FencingStorage,
			Members: []v1alpha1.DatasetMember{{Cluster: "a", Parameters: map[string]string{claims.Parameter: "data", networkFence: "other"}}}}}
		if change(&d.Spec); !strings.Contains(fmt.Sprint(checkShared(d)), want) {
			t.Errorf("got %v, want %s", checkShared(d), want)
		}
	}
}
