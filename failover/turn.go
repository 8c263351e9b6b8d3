package failover

import (
	"cmp"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Turn is one turn of the engine over the whole fleet. It is a pure function:
// the same snapshot gives the same effects.
func Turn(s *Snapshot) Effects {
	indexed := *s
	indexed.ix = newIndex(s)
	s = &indexed
	t := &turn{Snapshot: s, moved: map[types.NamespacedName]bool{}, steered: map[types.NamespacedName]bool{}}
	t.out.Reported = map[types.NamespacedName]bool{}
	t.markMaintenance()
	t.out.Detection = Detect(s.Config, s.Previous, s.Fleet, s.Uptime)
	t.plans()
	routed := map[types.NamespacedName]bool{}
	for _, app := range s.Applications {
		services := t.servicesOf(app)
		for _, g := range services {
			routed[key(g)] = true
		}
		t.application(app, services)
	}
	t.orphans()
	if !s.Brief {
		t.care()
	}
	for _, g := range s.Services {
		if !routed[key(g)] {
			t.serve(nil, []*v1alpha1.GlobalService{g})
		}
	}
	return t.out
}

// care is what may wait in a brief turn, beside the assessment of applications.
func (t *turn) care() {
	t.advanceMaintenance()
	t.assessPlans()
	t.startScheduledDrills()
	for _, run := range t.Runs {
		if echoes(run) && len(t.occasion().revived(run)) > 0 {
			x := newStep(t.caseOf(State{}, run))
			x.witness()
			t.collect(x)
		}
	}
	for _, d := range t.Datasets {
		if !t.moved[key(d)] {
			t.protect(d)
		}
	}
}

type turn struct {
	*Snapshot
	out Effects
	// covered are applications that the run of a plan moves when their turn comes.
	covered map[types.NamespacedName]string
	// moved are datasets that a run writes in this turn: one writer per object.
	moved map[types.NamespacedName]bool
	// steered are the names that a run writes in this turn, or when its hooks let it.
	steered map[types.NamespacedName]bool
}

func (t *turn) application(app *v1alpha1.Application, services []*v1alpha1.GlobalService) {
	datasets := t.datasetsOf(app)
	st := State{App: app, Datasets: datasets, Services: services}
	var run *v1alpha1.RecoveryRun
	blocked := ""
	switch moves := t.rank().movesOf(app); {
	case slices.ContainsFunc(datasets, t.usurped), len(moves) == 0 && slices.ContainsFunc(datasets, midway):
		t.bequeath(app, datasets)
	case len(moves) > 0:
		t.move(st, moves)
		run = cmp.Or(t.rank().successor(moves[0]), moves[0])
	case t.covered[key(app)] != "":
		blocked = t.covered[key(app)]
	default:
		var create *v1alpha1.RecoveryRun
		if create, blocked = Decide(t.Snapshot, t.out.Detection, app); create != nil {
			t.out.Create = append(t.out.Create, create)
		}
	}
	t.serve(datasets, services)
	drills := t.rank().drillsOf(app)
	for _, drill := range drills {
		c := t.caseOf(State{App: app, Datasets: datasets}, drill)
		t.collect(Next(c, c.claim.queued(drills[0])))
	}
	if t.Brief {
		return
	}
	next := app.DeepCopy()
	Assess(t.Snapshot, t.out.Detection, next, datasets, services, run, blocked)
	if differ(&next.Status, &app.Status) {
		t.out.Applications = append(t.out.Applications, next)
	}
}

// move carries the moves of an application on, as far as their precedence lets them.
func (t *turn) move(st State, moves []*v1alpha1.RecoveryRun) {
	cases := make([]*Case, len(moves))
	for i, run := range moves {
		cases[i] = t.caseOf(st, run)
	}
	for i, verdict := range precede(cases) {
		t.collect(Next(cases[i], verdict))
	}
	for _, g := range st.Services {
		if g.Spec.Mode != v1alpha1.AllHealthy && t.rank().changed(moves[0]) {
			t.steered[key(g)] = true
		}
	}
}

func (t *turn) caseOf(st State, run *v1alpha1.RecoveryRun) *Case {
	st.Run = run
	return newCase(t.Snapshot, t.out.Detection, st)
}

// plans carries the runs of plans on, and makes those that a loss asks for.
func (t *turn) plans() {
	t.covered = map[types.NamespacedName]string{}
	for _, run := range t.indexed().planRuns {
		if !Finished(run.Status.Phase) {
			x := NextPlan(t.caseOf(State{}, run))
			t.collect(x.step)
			t.out.Create = append(t.out.Create, x.create...)
			x.cover(t.covered)
		}
	}
	t.out.Create = append(t.out.Create, React(t.Snapshot, t.out.Detection, t.covered)...)
}

// assessPlans is the preflight of plans.
func (t *turn) assessPlans() {
	for _, plan := range t.Plans {
		next := plan.DeepCopy()
		AssessPlan(t.Snapshot, t.out.Detection, next)
		if differ(&next.Status, &plan.Status) {
			t.out.Plans = append(t.out.Plans, next)
		}
	}
}

// collect takes over what a step has changed.
func (t *turn) collect(x *step) {
	if !Finished(x.was.Run.Status.Phase) {
		if !untouched(x.now.Run) {
			x.keepPolicy()
			x.recordPlanEdits()
		}
		x.hooking.tidy()
		herald{x}.announce()
	}
	st, next := x.was, x.now
	t.out.Commands = append(t.out.Commands, x.commands...)
	t.out.Hooks = append(t.out.Hooks, x.hooks...)
	t.out.Besides = append(t.out.Besides, x.besides...)
	if differ(&next.Run.Status, &st.Run.Status) {
		t.out.Runs = append(t.out.Runs, next.Run)
		t.out.Notes = append(t.out.Notes, x.notes...)
	}
	for i, d := range next.Datasets {
		if differ(&d.Status, &st.Datasets[i].Status) {
			tell(t.Snapshot, t.out.Detection, st.Datasets[i], d)
			t.out.Datasets = append(t.out.Datasets, d)
			t.moved[key(d)] = true
		}
	}
	for i, g := range next.Services {
		if differ(&g.Status, &st.Services[i].Status) {
			t.out.Services = append(t.out.Services, g)
			t.steered[key(g)] = true
		}
	}
}

// orphans ends runs whose application is gone.
func (t *turn) orphans() {
	for _, run := range t.Runs {
		ref := run.Spec.Application
		if run.Spec.ForPlan() || Finished(run.Status.Phase) || t.Snapshot.application(applicationKey(ref)) != nil {
			continue
		}
		x := newStep(t.caseOf(State{}, run))
		x.abort(ReasonNothingToDo, "application "+ref.Namespace+"/"+ref.Name+" does not exist: create it, then start another run")
		t.collect(x)
	}
}

func (t *turn) protect(d *v1alpha1.Dataset) {
	next, commands := Protect(t.Snapshot, t.out.Detection, d)
	t.out.Commands = append(t.out.Commands, commands...)
	if differ(&next.Status, &d.Status) {
		t.out.Datasets = append(t.out.Datasets, next)
		if reported(&next.Status, &d.Status) {
			t.out.Reported[key(d)] = true
		}
	}
}

// serve keeps the routes in the steady state.
func (t *turn) serve(datasets []*v1alpha1.Dataset, services []*v1alpha1.GlobalService) {
	for _, g := range services {
		if t.steered[key(g)] {
			continue
		}
		if next := Route(t.Snapshot, t.out.Detection, datasets, g); next != nil {
			t.out.Services = append(t.out.Services, next)
		}
	}
}

// differ compares two statuses. Nearly always they are copies of one, and the standard
// library sees that without an allocation for every field; what it does not know is
// that no entries and none are the same.
func differ[T any](a, b *T) bool {
	return !reflect.DeepEqual(a, b) && !equality.Semantic.DeepEqual(a, b)
}
