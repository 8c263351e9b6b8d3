package order

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release"
)

const referenceOrder = `
requester: rita
applications:
- {name: ledger, revision: 2, migrations: [{name: schema, beforeStage: centers}]}
- {name: web, revision: 2}
stages:
- {name: beta, clusters: {names: [n1]}, canary: {trafficPercent: 10}, onSuccess: Pause}
- {name: centers, clusters: {centers: [south, north]}, oneAtATime: Center, groupPercents: [50, 100], approval: {required: 1}}
checks:
- {name: errors, http: {port: 80}, successThreshold: 2, failureThreshold: 2}
`

const soakTicks = 2

// history holds the committed versions of an object, and the index of the version in the other controller's cache.
type history[T any] struct {
	versions []T
	cached   int
}

func (h *history[T]) latest() T { return h.versions[len(h.versions)-1] }

func (h *history[T]) read(lags bool) T {
	if !lags {
		h.cached = len(h.versions) - 1
	}
	return h.versions[h.cached]
}

type simulatedOrder struct {
	history[*v1alpha1.ReleaseOrder]
	timers  Timers
	results []Result
	entries []releaseorder.Entry
}

type simulatedCluster struct {
	name, center string
	lostUntil    int
	// runs and since hold, by Placement, the applied assignment and the tick at which it was applied.
	runs  map[string]v1alpha1.ClusterRevision
	since map[string]int
}

// world runs the real order core and the real copying rule. One tick is one second. The hub's store, the agents and the
// users are simulated.
type world struct {
	// random is nil in a world without delays and lost writes.
	random     *rand.Rand
	clusters   []*simulatedCluster
	placements []*history[*v1alpha1.Placement]
	orders     []*simulatedOrder
	approvals  []*v1alpha1.Approval

	tick, writes, leaderSince int
	// These faults last until a tick.
	frozenUntil, noDataUntil, checkFailsUntil, migrationFailsUntil, pausedUntil int
	// unhealthy is a revision whose pods never become ready.
	unhealthy int64
	// migrated is true once a migration's Job has run.
	migrated bool
	// unattended is true if no user approves or resumes.
	unattended bool
	// beforeWrite reports whether a write of an order reaches the store.
	beforeWrite func() bool
	// distort changes what the core sees.
	distort    func(*v1alpha1.ReleaseOrder, *Input)
	violations []string
}

func newWorld(spec string) *world {
	w := &world{beforeWrite: func() bool { return true }, distort: func(*v1alpha1.ReleaseOrder, *Input) {}}
	w.join("n1", "north")
	w.join("n2", "north")
	w.join("s1", "south")
	for _, name := range []string{"ledger", "web"} {
		p := &v1alpha1.Placement{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}}
		p.Spec.Release = &v1alpha1.ReleasePolicy{Trigger: v1alpha1.ReleaseManual, MinHealthySeconds: soakTicks, ProgressDeadlineSeconds: 40, Pods: &v1alpha1.PodUpdatePolicy{}}
		p.Status.Release = release.First(v1alpha1.PlacementRevision{})
		release.Record(p.Status.Release, v1alpha1.PlacementRevision{})
		release.Record(p.Status.Release, v1alpha1.PlacementRevision{}, 2)
		w.placements = append(w.placements, &history[*v1alpha1.Placement]{versions: []*v1alpha1.Placement{p}})
	}
	w.create(spec)
	return w
}

func (w *world) join(name, center string) {
	w.clusters = append(w.clusters, &simulatedCluster{name: name, center: center, runs: map[string]v1alpha1.ClusterRevision{}, since: map[string]int{}})
}

func (w *world) cluster(name string) *simulatedCluster {
	return ptr.Deref(find(w.clusters, func(c *simulatedCluster) bool { return c.name == name }), &simulatedCluster{lostUntil: forever})
}

func (w *world) placementOf(app string) *history[*v1alpha1.Placement] {
	return *find(w.placements, func(h *history[*v1alpha1.Placement]) bool { return h.latest().Name == app })
}

func (w *world) create(spec string) {
	name := fmt.Sprint("order-", len(w.orders))
	o := &v1alpha1.ReleaseOrder{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name, UID: types.UID(name), Generation: 1}}
	if err := yaml.UnmarshalStrict([]byte(spec), &o.Spec); err != nil {
		panic(err)
	}
	w.orders = append(w.orders, &simulatedOrder{history: history[*v1alpha1.ReleaseOrder]{versions: []*v1alpha1.ReleaseOrder{o}}})
}

func (s *simulatedOrder) control(change func(*v1alpha1.ReleaseControl)) {
	o := s.latest().DeepCopy()
	if change(&o.Spec.Control); o.Spec.Control != s.latest().Spec.Control && len(releaseorder.ValidateUpdate(s.latest(), o)) == 0 {
		o.Generation++
		s.versions = append(s.versions, o)
	}
}

func (w *world) setState(state v1alpha1.ReleaseControlState) {
	w.orders[0].control(func(c *v1alpha1.ReleaseControl) { c.State = state })
}

func (w *world) status() *v1alpha1.ReleaseOrderStatus { return &w.orders[0].latest().Status }

func (w *world) now() time.Time { return time.Unix(int64(w.tick), 0) }

func (w *world) oneIn(n int) bool { return w.random != nil && w.random.IntN(n) == 0 }

func (w *world) killLeader() {
	w.leaderSince = w.tick
	for _, s := range w.orders {
		s.timers, s.results = Timers{}, nil
	}
}

func (w *world) approve(o *v1alpha1.ReleaseOrder) *v1alpha1.ApprovalSpec {
	a := &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(w.now())}, Spec: v1alpha1.ApprovalSpec{
		Run: releaseorder.ResourceName(o), RunUID: o.UID, Step: o.Status.CurrentStep, Digest: o.Status.Digest, Decision: v1alpha1.DecisionApprove, Approver: "ann",
	}}
	w.approvals = append(w.approvals, a)
	return &a.Spec
}

func (w *world) step() {
	if w.tick++; w.tick == w.pausedUntil {
		w.setState(v1alpha1.ControlRunning)
	}
	for _, h := range w.placements {
		w.reconcilePlacement(h)
		for _, assigned := range h.latest().Status.Release.Clusters {
			if c, app := w.cluster(assigned.Cluster), h.latest().Name; w.tick >= c.lostUntil && !w.oneIn(3) && !reflect.DeepEqual(c.runs[app], assigned) {
				c.runs[app], c.since[app] = assigned, w.tick
			}
		}
	}
	for _, s := range slices.Backward(w.orders) {
		switch o := s.latest(); {
		case o.Status.Finished():
			continue
		case w.unattended:
		case o.Status.Reason == v1alpha1.ReasonApprovalRequired:
			w.approve(o)
		case o.Status.Reason == v1alpha1.ReasonPausedAfterStage, o.Status.Reason == v1alpha1.ReasonMigrationFailed:
			s.control(func(c *v1alpha1.ReleaseControl) { c.ResumeToken = o.Status.ResumeToken })
		}
		w.reconcileOrder(s)
	}
}

func (w *world) reconcilePlacement(h *history[*v1alpha1.Placement]) {
	p, next := h.latest(), h.latest().DeepCopy()
	step := release.Step{ReleaseStatus: next.Status.Release}
	for _, c := range w.clusters {
		step.Fleet = append(step.Fleet, release.Cluster{Name: c.name, Center: c.center})
	}
	var followed *v1alpha1.ReleaseOrder
	for _, s := range w.orders {
		if o := s.read(w.oneIn(3)); Controls(o, p) || release.MayReserve(o, p) {
			followed = o
		}
	}
	step.Follow(followed, p)
	if step.Assign(); !w.oneIn(10) {
		h.versions = append(h.versions, next)
	}
}

func (w *world) observe(p *v1alpha1.Placement) Application {
	app := Application{Placement: p}
	for _, assigned := range p.Status.Release.Clusters {
		actual := w.cluster(assigned.Cluster)
		c := Cluster{
			Cluster: release.Cluster{Name: assigned.Cluster, Center: actual.center}, Site: placement.Cluster{Name: assigned.Cluster, Center: actual.center},
			Assigned: assigned, Replicas: 2, Base: Pods{Selectors: []string{fmt.Sprint("v", assigned.Revision)}, Ready: 2}, ChangesPods: true, HasGateway: true,
		}
		if assigned.Candidate != nil {
			c.Candidate = Pods{Selectors: []string{fmt.Sprint("v", assigned.Candidate.Revision)}, Ready: 1}
		}
		switch {
		case w.tick < actual.lostUntil:
			c.Unavailable = "is disconnected"
		case !reflect.DeepEqual(actual.runs[p.Name], assigned):
			c.Unhealthy, c.Unreported = "The update is not confirmed", true
		case assigned.Revision == w.unhealthy || assigned.Candidate != nil && assigned.Candidate.Revision == w.unhealthy:
			c.Unhealthy = "The pods crash"
		}
		app.Clusters = append(app.Clusters, c)
	}
	return app
}

func (w *world) reconcileOrder(s *simulatedOrder) {
	before, next := s.latest(), s.latest().DeepCopy()
	in := Input{Now: w.now(), Approvals: w.approvals, Results: s.results}
	for _, app := range before.Spec.Applications {
		in.Applications = append(in.Applications, w.observe(w.placementOf(app.Name).read(w.oneIn(3))))
	}
	for _, other := range w.orders {
		in.Queued += WhyQueued(before, []*v1alpha1.ReleaseOrder{other.latest()})
	}
	if w.tick < w.frozenUntil {
		in.Frozen = "a freeze applies"
	}
	w.distort(next, &in)
	entries := Advance(next, in, &s.timers).Entries
	next.Status.Evidence.Records += int32(len(entries))
	if !reflect.DeepEqual(before.Status, next.Status) {
		w.checkWrite(before, next)
		if w.writes++; !w.beforeWrite() || s.latest() != before || w.oneIn(10) {
			return
		}
		if s.versions, s.entries = append(s.versions, next), append(s.entries, entries...); w.oneIn(10) {
			return // The write's response is lost.
		}
	}
	s.results = nil
	for _, task := range Tasks(next, in.Applications) {
		s.results = append(s.results, Result{task.Key, v1alpha1.Measurement{Result: w.runTask(task), At: metav1.NewMicroTime(w.now())}})
	}
}

func (w *world) runTask(task Task) v1alpha1.MeasurementResult {
	if task.Key.Cancel {
		switch {
		case w.tick < w.cluster(task.Key.Cluster).lostUntil:
			return v1alpha1.MeasurementNoData
		case w.migrated:
			return v1alpha1.MeasurementFailed
		}
		return v1alpha1.MeasurementPassed
	}
	w.migrated = w.migrated || task.Migration != nil && w.tick >= w.noDataUntil
	if task.Migration != nil && task.Migration.Compatibility == v1alpha1.MigrationPointOfNoReturn {
		w.require(w.placementOf(task.Application.Name).latest().Status.Release.MinRevision > 0, "R5: the Job ran before the point of no return was committed")
	}
	switch {
	case task.Check != nil && w.tick < w.checkFailsUntil, task.Migration != nil && w.tick < w.migrationFailsUntil:
		return v1alpha1.MeasurementFailed
	case w.tick < w.noDataUntil:
		return v1alpha1.MeasurementNoData
	}
	return v1alpha1.MeasurementPassed
}

// runUntil reports whether the condition became true.
func (w *world) runUntil(condition func() bool) bool {
	for end := w.tick + 600; w.tick < end && len(w.violations) == 0 && !condition(); {
		w.step()
	}
	return condition()
}

func (w *world) settled() bool {
	return !slices.ContainsFunc(w.orders, func(s *simulatedOrder) bool { return !s.latest().Status.Finished() }) &&
		!slices.ContainsFunc(w.placements, func(h *history[*v1alpha1.Placement]) bool { return h.latest().Status.Release.Order != nil })
}

// stepsThatWere lists the steps of the first order that have had a phase, in the order of the report.
func (w *world) stepsThatWere(phase v1alpha1.ReleasePhase) (names []string) {
	for _, entry := range w.orders[0].entries {
		if entry.Kind == releaseorder.EntryStep && strings.HasPrefix(entry.Text, string(phase)+".") {
			names = append(names, entry.Subject)
		}
	}
	return names
}
