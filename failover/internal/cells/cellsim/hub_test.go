package cellsim

import (
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/failover/internal/cells"
	"tripod.dev/tripod/failover/internal/detection"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// store is the hub's committed state. Its objects are replaced and never changed, so a copy is a backup or a stale cache.
type store struct {
	keySpace  *v1alpha1.KeySpace
	run       *v1alpha1.RecoveryRun
	approvals []*v1alpha1.Approval
}

// leader models the controller during one term.
type leader struct {
	w        *world
	cache    store
	datasets []*v1alpha1.Dataset
	// deposedUntil is the tick at which a deposed leader stops. It is 0 for the current leader.
	deposedUntil int
	results      map[string]snapshot.Result
	sentAt       map[string]time.Duration
	inFlight     map[string]bool
}

func (w *world) elect() {
	l := &leader{w: w, results: map[string]snapshot.Result{}, sentAt: map[string]time.Duration{}, inFlight: map[string]bool{}}
	l.refresh()
	w.leaders = append(w.leaders, l)
}

// refresh updates the caches. Those of a deposed leader lag independently of each other.
func (l *leader) refresh() {
	w := l.w
	updated := func() bool { return l.deposedUntil == 0 || w.random.IntN(6) == 0 }
	if updated() {
		l.cache.keySpace = w.keySpace
	}
	if updated() {
		l.cache.run, l.cache.approvals = w.run, w.approvals
	}
	if updated() {
		l.datasets = l.datasets[:0]
		for _, d := range w.databases {
			l.datasets = append(l.datasets, d.dataset)
		}
	}
}

func (l *leader) snapshot() *snapshot.Snapshot {
	w := l.w
	s := &snapshot.Snapshot{Config: detection.DefaultConfig(time.Second, 5*time.Second), Now: w.clock(), Uptime: w.uptime(), Incarnation: w.incarnation,
		Applications: w.applications, Datasets: l.datasets, KeySpaces: []*v1alpha1.KeySpace{l.cache.keySpace}, Approvals: l.cache.approvals,
		Services: w.services, Orders: w.orders, Observed: w.observed, Results: l.results}
	if l.cache.run != nil {
		s.Runs = []*v1alpha1.RecoveryRun{l.cache.run}
	}
	s.CachedIndex = snapshot.NewIndex(s)
	return s
}

func (l *leader) turn() {
	l.refresh()
	w, s := l.w, l.snapshot()
	next, commands := cells.Reconcile(s, detection.Detection{}, l.cache.keySpace)
	w.plant(l.cache.keySpace, next, commands)
	if snapshot.Differ(&next.Status, &l.cache.keySpace.Status) {
		w.transmit(func() {
			if w.compareAndSwap(w.keySpace, next) {
				w.observeCommit(next)
				w.keySpace = next
			}
		})
	}
	for _, run := range s.Index().SlotRuns {
		if x := cells.NextRun(runstate.NewCase(s, detection.Detection{}, runstate.State{Run: run})); snapshot.Differ(x.Status(), &run.Status) {
			w.transmit(func() {
				if w.run != nil && w.compareAndSwap(w.run, x.Next.Run) {
					w.run = x.Next.Run
				}
			})
		}
	}
	for _, command := range commands {
		l.send(command)
	}
}

func (w *world) compareAndSwap(stored, next metav1.Object) bool {
	if stored == next || stored.GetResourceVersion() != next.GetResourceVersion() {
		return false
	}
	next.SetResourceVersion(w.nextRevision())
	return true
}

func (w *world) nextRevision() string {
	w.revision++
	return strconv.Itoa(w.revision)
}

// send delivers a command like the controller's sender. Unlike a real agent, the model accepts it from any incarnation.
func (l *leader) send(c snapshot.Command) {
	w := l.w
	if at, sent := l.sentAt[c.ID]; l.inFlight[c.ID] || sent && w.uptime()-at < c.Every {
		return
	}
	l.sentAt[c.ID], l.inFlight[c.ID] = w.uptime(), true
	answered := false
	answer := func(r snapshot.Result) {
		if !answered {
			r.At = w.uptime()
			l.results[c.ID], l.inFlight[c.ID], answered = r, false, true
		}
	}
	w.after(8, func() { answer(snapshot.Result{Outcome: snapshot.Unreachable, Message: "timeout"}) })
	d := w.database(c.Dataset.Name)
	execute := func() {
		if d.downUntil > 0 || c.Epoch != d.dataset.Status.Epoch {
			return
		}
		response := d.execute(c.Cell)
		if w.intercept != nil {
			w.intercept(c.Cell, &response)
		}
		w.log("%s %s at epoch %d: %s", d.name, c.Step, c.Cell.Epoch, response.Outcome)
		w.transmit(func() { answer(snapshot.Result{Outcome: snapshot.Done, Cell: &response}) })
	}
	if w.congested {
		d.overtaken = append(d.overtaken, execute)
		return
	}
	w.transmit(execute)
	if w.fault(4) {
		for _, late := range d.overtaken {
			late()
		}
		d.overtaken = nil
	}
}

// transmit loses, delays or duplicates a message.
func (w *world) transmit(deliver func()) {
	switch {
	case w.fault(60):
	case w.fault(30):
		w.after(1+w.random.IntN(12), deliver)
	default:
		if deliver(); w.fault(15) {
			w.after(1+w.random.IntN(80), deliver)
		}
	}
}

// restore replaces the hub with a backup. The commands of the previous hub stay in flight.
func (w *world) restore(backup store) {
	w.log("the hub is restored to epoch %d", backup.keySpace.Status.Epoch)
	w.counts["hub restores"]++
	w.incarnation++
	w.store = store{backup.keySpace.DeepCopy(), backup.run.DeepCopy(), slices.Clone(backup.approvals)}
	if w.keySpace.ResourceVersion = w.nextRevision(); w.run != nil {
		w.run.ResourceVersion = w.nextRevision()
	}
	if w.bug == restoredHubTrustsItsMap {
		w.keySpace.Status.Incarnation, w.keySpace.Status.Epoch = w.incarnation, 1000*w.incarnation
	}
	w.leaders, w.congested = nil, false
	w.elect()
}
