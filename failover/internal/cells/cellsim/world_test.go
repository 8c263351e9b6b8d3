package cellsim

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	"tripod.dev/tripod/internal/cells/slots/keyspaces"
)

var trace = flag.Bool("trace", false, "print every event")

const (
	tickLength = 250 * time.Millisecond
	namespace  = "pay"
	password   = "replication-secret"
)

var clusters = [...]string{"north-1", "north-2", "south-1"}

// world is one KeySpace with its databases, routers and hub. Its cells are named c0, c1 and so on.
type world struct {
	store
	random *rand.Rand
	now    int
	timers map[int][]func()

	revision     int
	incarnation  int64
	leaders      []*leader
	backups      []store
	applications []*v1alpha1.Application
	services     []*v1alpha1.GlobalService
	orders       []*v1alpha1.ReleaseOrder
	observed     map[snapshot.Copy]snapshot.Observed
	databases    []*database
	// routers holds the map of each router. The first router is frozen.
	routers [3]*v1alpha1.KeySpace

	faulty bool
	// congested holds commands back until later ones have overtaken them.
	congested bool
	bug       bug
	// intercept may change the response of a database.
	intercept func(*cellcommand.Request, *cellcommand.Response)

	writes       int32
	acknowledged rows
	violation    string
	counts       map[string]int
}

func newWorld(seed uint64, cells int, slots int32) *world {
	w := &world{random: rand.New(rand.NewPCG(seed, 0)), timers: map[int][]func(){}, incarnation: 1, counts: map[string]int{},
		observed: map[snapshot.Copy]snapshot.Observed{}}
	w.keySpace = &v1alpha1.KeySpace{ObjectMeta: w.newObject(namespace, "accounts"), Spec: v1alpha1.KeySpaceSpec{Slots: slots, Database: "ledger",
		Tables: []v1alpha1.KeyedTable{{Schema: "public", Name: "accounts", Key: "id"}}, RetainMovedRowsSeconds: 5}}
	for i := range cells {
		name := fmt.Sprint("c", i)
		d := &database{w: w, name: name, wal: []record{{}}, primary: i % len(clusters), dataset: &v1alpha1.Dataset{ObjectMeta: w.newObject(namespace, name)}}
		d.dataset.Spec.Driver, d.dataset.Status = "postgresql", v1alpha1.DatasetStatus{Phase: v1alpha1.DatasetSteady, Primary: clusters[d.primary], Epoch: 1}
		for _, cluster := range clusters {
			d.dataset.Spec.Members = append(d.dataset.Spec.Members, v1alpha1.DatasetMember{Cluster: cluster})
			// The hub never notices a stalled replica, so safety must not depend on its observations.
			w.observed[snapshot.Copy{Dataset: snapshot.Key(d.dataset), Cluster: cluster}] = snapshot.Observed{State: v1alpha1.StateStreaming}
		}
		w.databases = append(w.databases, d)
		w.applications = append(w.applications, &v1alpha1.Application{ObjectMeta: d.dataset.ObjectMeta, Spec: v1alpha1.ApplicationSpec{Datasets: []string{name}}})
		w.keySpace.Spec.Cells = append(w.keySpace.Spec.Cells, v1alpha1.Cell{Name: name})
	}
	w.elect()
	return w
}

func (w *world) newObject(namespace, name string) metav1.ObjectMeta {
	revision := w.nextRevision()
	return metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(revision), ResourceVersion: revision, Generation: 1,
		CreationTimestamp: metav1.NewTime(w.clock())}
}

func (w *world) uptime() time.Duration { return time.Duration(w.now) * tickLength }
func (w *world) clock() time.Time      { return time.Unix(1_800_000_000, 0).Add(w.uptime()) }

// fault is true in one of n calls while faults are enabled.
func (w *world) fault(n int) bool { return w.faulty && w.random.IntN(n) == 0 }

func (w *world) after(ticks int, f func()) { w.timers[w.now+ticks] = append(w.timers[w.now+ticks], f) }

func (w *world) log(format string, args ...any) {
	if *trace {
		fmt.Printf("%5d %s\n", w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) database(name string) *database {
	return w.databases[slices.IndexFunc(w.databases, func(d *database) bool { return d.name == name })]
}

func (w *world) tick() {
	w.now++
	for _, f := range w.timers[w.now] {
		f()
	}
	delete(w.timers, w.now)
	w.request()
	for _, d := range w.databases {
		d.tick()
	}
	w.leaders = slices.DeleteFunc(w.leaders, func(l *leader) bool { return l.deposedUntil != 0 && l.deposedUntil < w.now })
	for _, l := range w.leaders {
		l.turn()
	}
}

// runUntil returns false if the condition does not hold within some simulated minutes.
func (w *world) runUntil(condition func() bool) bool {
	for limit := w.now + 1000; !condition() && w.violation == "" && w.now < limit; {
		w.tick()
	}
	return condition()
}

// request begins a client's transaction through any router. A cell that does not own the key forwards it once.
func (w *world) request() {
	router, key := w.random.IntN(len(w.routers)), w.random.IntN(keys)
	if len(w.keySpace.Status.Ranges) > 0 && (w.routers[router] == nil || router > 0 && w.random.IntN(4) == 0) {
		w.routers[router] = w.keySpace
	}
	k := w.routers[router]
	if k == nil {
		return
	}
	route, _ := keyspaces.Map(k).Find(slotOf(keyspaces.Scheme(k), key))
	for range 2 {
		d := w.database(route.Cell)
		if d.downUntil > 0 || d.head().epoch == 0 {
			return
		}
		if d.head().open.has(key) || w.bug == noOwnershipCheck {
			w.checkPlacement(d, key)
			t := transaction{key: key, commitAt: w.now}
			if w.fault(5) {
				t.commitAt += w.random.IntN(12)
			}
			d.transactions = append(d.transactions, t)
			return
		}
		w.counts["refused requests"]++
		route, _ = d.head().ranges.Find(slotOf(d.head().scheme, key))
	}
}

func (w *world) editSpec(edit func(*v1alpha1.KeySpaceSpec)) {
	w.keySpace = w.keySpace.DeepCopy()
	edit(&w.keySpace.Spec)
	w.keySpace.Generation++
	w.keySpace.ResourceVersion = w.nextRevision()
}

func (w *world) recreateKeySpace() {
	w.log("the KeySpace is re-created")
	w.counts["re-created key spaces"]++
	w.keySpace = &v1alpha1.KeySpace{ObjectMeta: w.newObject(namespace, w.keySpace.Name), Spec: w.keySpace.Spec}
}

// startRun replaces the previous run with one of the same name.
func (w *world) startRun(moves ...v1alpha1.SlotMove) {
	w.approvals = nil
	w.run = &v1alpha1.RecoveryRun{ObjectMeta: w.newObject("", "move"), Spec: v1alpha1.RecoveryRunSpec{Action: v1alpha1.ActionMoveSlots, Requester: "ana",
		Application:       v1alpha1.ApplicationReference{Namespace: namespace, Name: moves[0].From},
		PauseLimitSeconds: 4, Slots: &v1alpha1.SlotMoves{KeySpace: w.keySpace.Name, Moves: moves}}}
}

func (w *world) answer(user, step string, decision v1alpha1.Decision) {
	w.approvals = append(slices.Clip(w.approvals), &v1alpha1.Approval{ObjectMeta: w.newObject("", user+"."+step),
		Spec: v1alpha1.ApprovalSpec{Run: w.run.Name, RunUID: w.run.UID, Step: step, Decision: decision, Approver: user}})
}

func (w *world) abort() { w.answer("ana", v1alpha1.StepAbort, v1alpha1.DecisionReject) }

func (w *world) runEnded() bool { return w.run == nil || w.run.Status.Phase.Finished() }

func (w *world) phase() v1alpha1.SlotMovePhase {
	if m := w.keySpace.Status.Move; m != nil {
		return m.Phase
	}
	return ""
}

// idle is true when the KeySpace is Ready and the hub has nothing left to do.
func (w *world) idle() bool {
	st := &w.keySpace.Status
	return w.runEnded() && st.Move == nil && len(st.Cleanups) == 0 && meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionReady) &&
		st.Incarnation == w.incarnation && st.ObservedGeneration == w.keySpace.Generation
}

// settled is true when the hub is idle, every database has its map, and every key accepts writes.
func (w *world) settled() bool {
	var open keySet
	if !w.idle() {
		return false
	}
	for _, d := range w.databases {
		if w.keySpace.Cell(d.name) != nil && (d.downUntil > 0 || !slices.Equal(d.head().ranges, keyspaces.Map(w.keySpace))) {
			return false
		}
		open |= d.head().open
	}
	return open == 1<<keys-1
}
