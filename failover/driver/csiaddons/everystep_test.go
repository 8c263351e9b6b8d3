package csiaddons

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/test/everystep"
	"tripod.dev/tripod/test/multikind/storage"
)

const (
	mirrorPath, workloadPath, podPath = "shop/volumereplications/tripod-files", "shop/deployments/shop", "shop/pods/shop"
	onClaim                           = "volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]"
)

// pair is the clusters a and b, with a storage that mirrors one volume between them. At each tick
// a pod on a primary adds a letter to the volume: the name of its cluster.
type pair struct {
	*everystep.Play
	t    *testing.T
	a, b *side
	// cut is true while the storage sends nothing.
	cut      bool
	revision int64
}

type side struct {
	*everystep.API
	peer *side
	data string
	// mayWrite is true while the hub counts this side as the one that writes.
	mayWrite bool
	// kept is what each snapshot holds, by name.
	kept map[string]string
	// snapshotFails, if set, says whether the storage cannot take a snapshot now.
	snapshotFails func() bool
	// mirrorPath is the only replication object that the controller accepts for the claim.
	mirrorPath string
	requeue    storage.Requeue
}

func (s *side) primary() bool { return s.Get(s.mirrorPath).Text("status.state") == "Primary" }

func newPair(t *testing.T, p *everystep.Play) *pair {
	w := &pair{Play: p, t: t, a: &side{API: p.API("a"), mayWrite: true}, b: &side{API: p.API("b")}}
	w.a.peer, w.b.peer = w.b, w.a
	for _, s := range []*side{w.a, w.b} {
		s.kept, s.mirrorPath = map[string]string{}, mirrorPath
		s.Put("volumereplicationclasses/mirror", "spec: {parameters: {schedulingInterval: 1s}}")
		s.Put("shop/persistentvolumeclaims/data", "status: {phase: Bound}")
		s.Put(workloadPath, "spec: {replicas: 2, template: {spec: {%s}}}", onClaim)
		s.Put("networkfences/other", "metadata: {annotations: {tripod.dev/raised-by: shop/files}}, spec: {fenceState: Unfenced}")
		s.Admit = func(was, next *everystep.Object) error {
			if next == nil && was.GetKind() == "VolumeSnapshot" && (was.GetName() == "peoples" || !strings.HasPrefix(s.peer.data, s.kept[was.GetName()])) {
				t.Errorf("snapshot %s of %q is deleted, and the primary holds %q", was.GetName(), s.kept[was.GetName()], s.peer.data)
			}
			return nil
		}
	}
	p.Every(300*time.Millisecond, func() { w.tick(w.a); w.tick(w.b) })
	return w
}

// formed returns when a has been the primary for a while, and b follows.
func (w *pair) formed() *pair {
	w.must(w.ask(w.a, driver.Driver.Promote, 1, w.a))
	w.must(w.ask(w.b, following(false), 1, w.a))
	return w
}

func (w *pair) tick(s *side) {
	switch {
	case s.Get(workloadPath).Text("spec.replicas") == "0":
		s.Delete(podPath)
	case s.Get(podPath) == nil:
		s.Put(podPath, "spec: {%s}, metadata: {ownerReferences: [{kind: ReplicaSet, name: shop, controller: true}]}", onClaim)
	case s.primary():
		if s.data += s.Name; !s.mayWrite {
			w.t.Errorf("a pod writes in %s, and the hub has not opened it", s.Name)
		}
	}
	for _, snapshot := range s.List("volumesnapshots") {
		switch {
		case snapshot.Text("status.readyToUse") != "":
		case s.snapshotFails != nil && s.snapshotFails():
			s.Put(snapshot.Path, "status: {error: {message: EROFS}}")
		default:
			s.kept[snapshot.GetName()] = s.data
			s.Put(snapshot.Path, "status: {readyToUse: true, error: null}")
		}
	}
	if fence := s.Get("networkfences/other"); fence.Text("spec.fenceState") == "Fenced" && fence.Text("status") == "" {
		s.Put(fence.Path, "status: {result: Succeeded, message: fencing operation successful}")
	}
	if s.Get(s.mirrorPath) != nil {
		w.mirror(s)
	}
}

// mirror is the storage and its controller, which writes the statuses of the real one. It forces a promotion.
func (w *pair) mirror(s *side) {
	r := s.Get(s.mirrorPath)
	desired := r.Text("spec.replicationState")
	report := storage.Report{Primary: desired == statePrimary, PeerDemoted: !s.peer.primary()}
	switch {
	case w.cut:
		report.Degraded = "the mirror daemon is down"
	case report.Primary && s.peer.primary():
		w.t.Error("both sides are the primary")
	case report.Primary:
		report.LastSync = time.Now()
	case strings.HasPrefix(s.peer.data, s.data):
		s.data = s.peer.data
	case desired == stateResync:
		if !strings.Contains(fmt.Sprint(s.kept), ":"+s.data) {
			w.t.Errorf("%q is overwritten, and the snapshots hold %v", s.data, s.kept)
		}
		s.data = s.peer.data
	default:
		report.Degraded = "no snapshot details"
	}
	if s.requeue.Due(&r.Unstructured) {
		status := storage.StatusFor(&r.Unstructured, report)
		s.Put(s.mirrorPath, "status: %s", must(json.Marshal(status.Render(&r.Unstructured, report))))
		s.requeue.Written(&r.Unstructured, status, time.Second)
	}
}

type verb func(driver.Driver, context.Context, driver.Call) (driver.Observation, error)

var errDiverged = errors.New("it has diverged")

func following(discard bool) verb {
	return func(d driver.Driver, ctx context.Context, c driver.Call) (driver.Observation, error) {
		done, err := d.Resync(ctx, c, discard)
		if diverged := (*driver.Diverged)(nil); errors.As(err, &diverged) {
			err = errDiverged
		}
		return done.Observation, err
	}
}

// ask carries out the hub's next decision.
func (w *pair) ask(s *side, do verb, epoch int64, primary *side, syncSet ...string) error {
	w.revision++
	c := driver.Call{Incarnation: 1, Epoch: epoch, Revision: w.revision, Primary: primary.Name, SyncSet: syncSet,
		Dataset: s.dataset()}
	return w.Ask(func(ctx context.Context, process *everystep.Process) error {
		_, err := do(&Driver{cluster: must(claims.Connect(process.Config(s.API))), resyncTimeout: 2 * time.Second}, ctx, c)
		return err
	}, driver.ErrOlder, driver.ErrRefused, errDiverged)
}

func (s *side) dataset() driver.Dataset {
	return driver.Dataset{Namespace: "shop", Name: "files", Cluster: s.Name, Peers: []string{s.peer.Name},
		Parameters: map[string]string{"claims": "data", replicationClass: "mirror", networkFence: "other"}}
}

func (w *pair) observe(s *side) (o driver.Observation) {
	w.must(w.ask(s, func(d driver.Driver, ctx context.Context, c driver.Call) (driver.Observation, error) {
		o = d.Observe(ctx, c.Dataset)
		return o, nil
	}, 0, s))
	return o
}

func (w *pair) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// serves returns when s alone runs the application, as it was declared, on all that was written before.
func (w *pair) serves(s *side, before string) {
	w.Until(func() string {
		if here, there := s.Get(workloadPath), s.peer.Get(workloadPath); here.Text("spec.replicas") != "2" ||
			here.Text("metadata.annotations") != "" || there.Text("spec.replicas") != "0" {
			return fmt.Sprintf("the workload in %s is %v, and the other one %v", s.Name, here.Object, there.Object)
		}
		if !strings.HasPrefix(s.data, before+s.Name) || !strings.HasPrefix(s.peer.data, before+s.Name) {
			return fmt.Sprintf("after %q, %s holds %q and its peer %q", before, s.Name, s.data, s.peer.data)
		}
		return ""
	})
}

// closeAndPromote is a planned move up to where it can still return. It returns a's last state.
func (w *pair) closeAndPromote() (last string) {
	w.must(w.ask(w.a, driver.Driver.Demote, 1, w.a))
	w.Do(func() { w.a.mayWrite, last = false, w.a.data })
	w.must(w.ask(w.b, driver.Driver.Promote, 2, w.b, "a", "b"))
	<-time.After(time.Second)
	return last
}

func (w *pair) moveByPlan() {
	last := w.closeAndPromote()
	w.Do(func() { w.b.mayWrite = true })
	w.must(w.ask(w.b, driver.Driver.SetSyncSet, 2, w.b, "b"))
	w.must(w.ask(w.a, following(false), 2, w.b))
	w.serves(w.b, last)
}

func TestASnapshotWhileThePrimaryMovesWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p)
		p.Meanwhile = func() {
			for _, s := range []*side{w.a, w.b} {
				s.Put("shop/volumesnapshots/peoples", "metadata: {labels: {%s: files}}", labelDataset)
				s.Put("shop/persistentvolumeclaims/data", "metadata: {finalizers: [snapshot.storage.kubernetes.io/pvc-as-source-protection]}")
			}
		}
		w.formed().moveByPlan()
		w.Do(func() {
			for _, snapshot := range append(w.a.List("volumesnapshots"), w.b.List("volumesnapshots")...) {
				if snapshot.GetName() != "peoples" {
					t.Errorf("%s is left", snapshot.Path)
				}
			}
		})
	})
}

func TestAWorkloadThatIsDeployedToTheSecondaryWaitsForTheMoveWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p).formed()
		w.Do(func() { w.b.Put(workloadPath, "spec: {replicas: 2}") }) // as helm upgrade does
		w.moveByPlan()
	})
}

func TestAMoveReturnsWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p).formed()
		last := w.closeAndPromote()
		w.must(w.ask(w.b, driver.Driver.Fence, 3, w.a))
		w.Do(func() { w.a.mayWrite = true })
		w.must(w.ask(w.a, driver.Driver.Promote, 3, w.a, "a"))
		w.must(w.ask(w.b, following(false), 3, w.a))
		w.serves(w.a, last)
	}, "GET networkfences/other in a")
}

func TestADivergedCopyIsKeptBeforeItIsOverwrittenWithAFaultAtEveryStep(t *testing.T) {
	t.Parallel()
	everystep.Run(t, func(t *testing.T, p *everystep.Play) {
		w := newPair(t, p).formed()
		var sent, lost string
		w.Do(func() { w.cut, w.b.mayWrite, sent = true, true, w.b.data })
		w.must(w.ask(w.b, driver.Driver.Promote, 2, w.b, "b"))
		<-time.After(time.Second)
		if err := w.ask(w.a, following(false), 2, w.b); !errors.Is(err, errDiverged) {
			t.Fatalf("a copy with writes of its own follows: %v", err)
		}
		w.Do(func() { w.cut, w.a.mayWrite, lost = false, false, w.a.data })
		w.must(w.ask(w.a, following(true), 2, w.b))
		w.serves(w.b, sent)
		w.Do(func() {
			if kept := w.a.List("volumesnapshots"); len(kept) != 1 || w.a.kept[kept[0].GetName()] != lost || w.b.Get("networkfences/other").Text("status") == "" {
				t.Errorf("%q was lost; the snapshots hold %v, and %s", lost, w.a.kept, w.a)
			}
		})
	})
}
