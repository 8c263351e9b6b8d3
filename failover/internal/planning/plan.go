// Package planning interprets a RecoveryPlan: its applications, waves, hooks and safety rules.
package planning

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CycleWave is the last wave, for applications in a dependency cycle. No wave of a plan can have this
// name.
const CycleWave = "rest.circle"

// sequence is the order in which applications move together.
type sequence struct {
	Waves        []v1alpha1.RunWave
	Applications []v1alpha1.RunApplication
	// Remarks describes what could not be sorted as declared.
	Remarks []string
}

// SortApplications sorts applications by wave, and then dependencies first. Teams declare the dependencies, so one
// team's mistake must not block another's move: a cycle goes last and nothing waits for it, and an
// application joins the later wave of its dependency.
func SortApplications(b snapshot.Runbook, g *snapshot.Graph, apps []*v1alpha1.Application) sequence {
	seq := sequence{Waves: slices.Clone(b.Waves)}
	waves, depth, named := make(map[types.NamespacedName]int32, len(apps)), map[types.NamespacedName]int{}, map[int]bool{}
	for _, app := range apps {
		waves[snapshot.Key(app)] = b.WaveOf(app)
		g.Depth(snapshot.Key(app), depth)
	}
	member := func(name types.NamespacedName) bool { _, in := waves[name]; return in }
	deeper := func(p, q *v1alpha1.Application) int {
		return cmp.Or(cmp.Compare(depth[snapshot.Key(p)], depth[snapshot.Key(q)]), strings.Compare(snapshot.Key(p).String(), snapshot.Key(q).String()))
	}
	for _, app := range slices.SortedFunc(slices.Values(apps), deeper) {
		name := snapshot.Key(app)
		a := v1alpha1.RunApplication{Namespace: app.Namespace, Name: app.Name, Wave: waves[name], Attempt: 1}
		if cycle := g.CycleOf[name]; cycle != 0 {
			if a.Wave = int32(len(b.Waves)); !named[cycle] {
				seq.Remarks = append(seq.Remarks,
					fmt.Sprintf("these applications form a dependency cycle, so they are moved last: %s. Remove one of the dependencies from spec.dependsOn", g.Cycle(name)))
			}
			named[cycle] = true
		}
		for _, dep := range g.Nearest(name, member) {
			if waves[dep] > a.Wave {
				seq.Remarks = append(seq.Remarks,
					fmt.Sprintf("application %s will move later than planned. It is in wave %s of the plan, but depends on application %s in the later wave %s. "+
						"Put the dependency in the same wave or an earlier one",
						name, b.Waves[a.Wave].Name, dep, b.Waves[waves[dep]].Name))
				a.Wave = waves[dep]
			}
			a.After = append(a.After, dep.String())
		}
		waves[name], seq.Applications = a.Wave, append(seq.Applications, a)
	}
	if len(named) > 0 {
		seq.Waves = append(seq.Waves, v1alpha1.RunWave{Name: CycleWave})
	}
	slices.SortStableFunc(seq.Applications, func(p, q v1alpha1.RunApplication) int { return cmp.Compare(p.Wave, q.Wave) })
	return seq
}

// RunbookOf parses the plan that a run follows.
func RunbookOf(s *snapshot.Snapshot, run *v1alpha1.RecoveryRun) (snapshot.Runbook, *snapshot.Refusal) {
	plan := PlanOf(s, run)
	if plan == nil && run.Spec.Plan != "" {
		return snapshot.Runbook{}, &snapshot.Refusal{Reason: snapshot.ReasonPlanMissing,
			Message: fmt.Sprintf("plan %s does not exist. Create it, or request the run without a plan", run.Spec.Plan)}
	}
	return snapshot.ParsePlan(plan)
}
