package failover

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/hooks"
	"tripod.dev/tripod/failover/internal/outages"
	"tripod.dev/tripod/failover/internal/precedence"
	"tripod.dev/tripod/failover/internal/protection"
	"tripod.dev/tripod/failover/internal/runstate"
	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/failover/internal/traffic"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Turn is one turn of the engine over the whole fleet. It is a pure function:
// the same snapshot gives the same effects.
func Turn(s *Snapshot) Effects {
	indexed := *s
	indexed.CachedIndex = snapshot.NewIndex(s)
	s = &indexed
	t := &turn{Snapshot: s, moved: map[types.NamespacedName]bool{}, routed: map[types.NamespacedName]bool{}}
	t.out.Reported = map[types.NamespacedName]bool{}
	t.markMaintenance()
	t.out.Detection = Detect(s.Config, s.Previous, s.Fleet, s.Uptime)
	t.plans()
	routed := map[types.NamespacedName]bool{}
	for _, app := range s.Applications {
		services := t.ServicesOf(app)
		for _, g := range services {
			routed[snapshot.Key(g)] = true
		}
		t.application(app, services)
	}
	t.orphans()
	t.keySpaces()
	if !s.Brief {
		t.fullTurn()
	}
	for _, g := range s.Services {
		if !routed[snapshot.Key(g)] {
			t.maintainRoutes(nil, []*v1alpha1.GlobalService{g})
		}
	}
	return t.out
}

// fullTurn does the work that a brief turn skips, except for the assessment of applications.
func (t *turn) fullTurn() {
	t.advanceMaintenance()
	t.assessPlans()
	t.startScheduledDrills()
	for _, run := range t.Runs {
		if snapshot.StillCoversOutage(run) && len(outages.Revived(t.Snapshot, run)) > 0 {
			x := runstate.NewStep(t.caseOf(State{}, run))
			x.RecordAlive()
			t.collect(x)
		}
	}
	for _, d := range t.Datasets {
		if !t.moved[snapshot.Key(d)] {
			t.protect(d)
		}
	}
}

type turn struct {
	*Snapshot
	out Effects
	// covered holds the applications that a plan run will move.
	covered map[types.NamespacedName]string
	// moved holds the datasets that a run writes in this turn. Each object has one writer.
	moved map[types.NamespacedName]bool
	// routed holds the services that a run writes, in this turn or after its hooks.
	routed map[types.NamespacedName]bool
}

func (t *turn) application(app *v1alpha1.Application, services []*v1alpha1.GlobalService) {
	datasets := t.DatasetsOf(app)
	st := State{App: app, Datasets: datasets, Services: services}
	var run *v1alpha1.RecoveryRun
	blocked := ""
	switch moves := outages.MovesOf(t.Snapshot, app); {
	case slices.ContainsFunc(datasets, t.runNameReused), len(moves) == 0 && slices.ContainsFunc(datasets, snapshot.RoleInTransit):
		t.continueRoleChange(app, datasets)
	case len(moves) > 0:
		t.move(st, moves)
		run = cmp.Or(outages.ReplacementOf(t.Snapshot, moves[0]), moves[0])
	case t.covered[snapshot.Key(app)] != "":
		blocked = t.covered[snapshot.Key(app)]
	default:
		var create *v1alpha1.RecoveryRun
		if create, blocked = Decide(t.Snapshot, t.out.Detection, app); create != nil {
			t.out.Create = append(t.out.Create, create)
		}
	}
	t.maintainRoutes(datasets, services)
	drills := outages.DrillsOf(t.Snapshot, app)
	for _, drill := range drills {
		c := t.caseOf(State{App: app, Datasets: datasets}, drill)
		t.collect(Next(c, precedence.DrillBlocker(c, drills[0])))
	}
	if t.Brief {
		return
	}
	next := app.DeepCopy()
	Assess(t.Snapshot, t.out.Detection, next, datasets, services, run, blocked)
	if snapshot.Differ(&next.Status, &app.Status) {
		t.out.Applications = append(t.out.Applications, next)
	}
}

// move advances the moves of an application, as far as precedence allows.
func (t *turn) move(st State, moves []*v1alpha1.RecoveryRun) {
	cases := make([]*Case, len(moves))
	for i, run := range moves {
		cases[i] = t.caseOf(st, run)
	}
	for i, verdict := range precedence.Blockers(cases) {
		t.collect(Next(cases[i], verdict))
	}
	for _, g := range st.Services {
		if !g.Spec.Mode.ServesEverywhere() && outages.HasChanged(t.Snapshot, moves[0]) && !t.routed[snapshot.Key(g)] {
			t.routed[snapshot.Key(g)] = true
			if next := traffic.Refresh(t.Snapshot, t.out.Detection, st.Datasets, g); next != nil {
				t.out.Services = append(t.out.Services, next)
			}
		}
	}
}

func (t *turn) caseOf(st State, run *v1alpha1.RecoveryRun) *Case {
	st.Run = run
	return runstate.NewCase(t.Snapshot, t.out.Detection, st)
}

// plans advances the plan runs, and creates those that an outage requires.
func (t *turn) plans() {
	t.covered = map[types.NamespacedName]string{}
	for _, run := range t.Index().PlanRuns {
		if !Finished(run.Status.Phase) {
			x := NextPlan(t.caseOf(State{}, run))
			t.collect(x.Step)
			t.out.Create = append(t.out.Create, x.Create...)
			x.Cover(t.covered)
		}
	}
	t.out.Create = append(t.out.Create, React(t.Snapshot, t.out.Detection, t.covered)...)
}

// assessPlans is the preflight of plans.
func (t *turn) assessPlans() {
	for _, plan := range t.Plans {
		next := plan.DeepCopy()
		AssessPlan(t.Snapshot, t.out.Detection, next)
		if snapshot.Differ(&next.Status, &plan.Status) {
			t.out.Plans = append(t.out.Plans, next)
		}
	}
}

// collect adds a step's changes to the turn's effects.
func (t *turn) collect(x *runstate.Step) {
	if !Finished(x.Committed.Run.Status.Phase) {
		if !outages.IsNew(x.Next.Run) {
			x.RecordRequest()
			x.RecordPlanEdits()
		}
		hooks.UpdateJournal(x)
		statusReporter{Step: x}.Report()
	}
	st, next := x.Committed, x.Next
	t.out.Commands = append(t.out.Commands, x.Commands...)
	t.out.Hooks = append(t.out.Hooks, x.Hooks...)
	t.out.Besides = append(t.out.Besides, x.Besides...)
	if snapshot.Differ(&next.Run.Status, &st.Run.Status) {
		t.out.Runs = append(t.out.Runs, next.Run)
		t.out.Notes = append(t.out.Notes, x.Notes...)
	}
	for i, d := range next.Datasets {
		if snapshot.Differ(&d.Status, &st.Datasets[i].Status) {
			protection.UpdateStatus(t.Snapshot, t.out.Detection, st.Datasets[i], d)
			t.out.Datasets = append(t.out.Datasets, d)
			t.moved[snapshot.Key(d)] = true
		}
	}
	for i, g := range next.Services {
		if snapshot.Differ(&g.Status, &st.Services[i].Status) {
			t.out.Services = append(t.out.Services, g)
			t.routed[snapshot.Key(g)] = true
		}
	}
}

// orphans ends the runs whose application is deleted.
func (t *turn) orphans() {
	for _, run := range t.Runs {
		ref := run.Spec.Application
		if run.Spec.ForPlan() || run.Spec.Slots != nil || Finished(run.Status.Phase) || t.Snapshot.FindApplication(snapshot.ApplicationKey(ref)) != nil {
			continue
		}
		x := runstate.NewStep(t.caseOf(State{}, run))
		x.Abort(ReasonNothingToDo, fmt.Sprintf("application %s/%s does not exist: create it, then start another run", ref.Namespace, ref.Name))
		t.collect(x)
	}
}

func (t *turn) protect(d *v1alpha1.Dataset) {
	next, commands := Protect(t.Snapshot, t.out.Detection, d)
	t.out.Commands = append(t.out.Commands, commands...)
	if snapshot.Differ(&next.Status, &d.Status) {
		t.out.Datasets = append(t.out.Datasets, next)
		if protection.OnlyObservationsDiffer(&next.Status, &d.Status) {
			t.out.Reported[snapshot.Key(d)] = true
		}
	}
}

// maintainRoutes maintains the routes that no run is moving.
func (t *turn) maintainRoutes(datasets []*v1alpha1.Dataset, services []*v1alpha1.GlobalService) {
	for _, g := range services {
		if t.routed[snapshot.Key(g)] {
			continue
		}
		if next := Route(t.Snapshot, t.out.Detection, datasets, g); next != nil {
			t.out.Services = append(t.out.Services, next)
		}
	}
}
