package order

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	"tripod.dev/tripod/placement"
)

// maxSteps and maxSeries limit the size of the status.
const maxSteps, maxSeries = 512, 512

// plan writes status.applications and status.steps, or returns why the order is refused.
func plan(o *v1alpha1.ReleaseOrder, apps applications) error {
	o.Status.Applications = make([]v1alpha1.ReleaseApplicationStatus, len(apps))
	for i, a := range apps {
		current := a.Placement.Status.Release
		a.status = &o.Status.Applications[i]
		*a.status = v1alpha1.ReleaseApplicationStatus{
			Name: a.spec.Name, Cell: a.Cell, StableRevision: current.StableRevision, Initial: slices.Clone(current.Clusters),
			InitialMinRevision: new(current.MinRevision),
		}
	}
	for _, stage := range releaseorder.Stages(o) {
		domains := domainsOf(&stage, apps)
		if len(domains) == 0 && stage.Name != v1alpha1.StageRemaining {
			return fmt.Errorf("stage %s selects no cluster of its applications. Correct its applications, cells or clusters", stage.Name)
		}
		o.Status.Steps = append(o.Status.Steps, stepsOf(&stage, domains, apps)...)
	}
	for _, a := range apps {
		for _, c := range a.Clusters {
			a.addToSteps(c)
		}
	}
	o.Status.Steps = slices.DeleteFunc(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool {
		return step.Type == v1alpha1.ReleaseStepUpdate && len(step.Clusters) == 0
	})
	return checkPlan(o, apps)
}

// stepsOf returns all possible steps of a stage, without their clusters.
func stepsOf(stage *v1alpha1.ReleaseOrderStage, domains []string, apps applications) (steps []v1alpha1.ReleaseStep) {
	if stage.Approval != nil {
		steps = append(steps, newStep(stage.Name, v1alpha1.ReleaseStepApproval))
	}
	for _, a := range apps {
		for _, migration := range a.spec.Migrations {
			if cmp.Or(migration.BeforeStage, a.firstStage()) == stage.Name {
				step := newStep(stage.Name, v1alpha1.ReleaseStepMigration, a.spec.Name, "migration", migration.Name)
				step.Application, step.Migration = a.spec.Name, migration.Name
				steps = append(steps, step)
			}
		}
	}
	percents := []int32{fullUpdate}
	if stage.Canary != nil {
		percents = []int32{0}
	} else if len(stage.GroupPercents) > 0 {
		percents = stage.GroupPercents
	}
	for _, domain := range domains {
		for _, a := range apps {
			for _, percent := range percents {
				steps = append(steps, newUpdate(stage.Name, domain, a.spec.Name, percent))
			}
		}
	}
	if stage.OnSuccess == v1alpha1.StagePause {
		steps = append(steps, newStep(stage.Name, v1alpha1.ReleaseStepPause, "pause"))
	}
	return steps
}

func newStep(stage string, stepType v1alpha1.ReleaseStepType, nameParts ...string) v1alpha1.ReleaseStep {
	parts := slices.DeleteFunc(append([]string{stage}, nameParts...), func(part string) bool { return part == "" })
	return v1alpha1.ReleaseStep{Name: strings.Join(parts, "/"), Stage: stage, Type: stepType, Phase: v1alpha1.ReleasePending}
}

func newUpdate(stage, domain, app string, percent int32) v1alpha1.ReleaseStep {
	share := "canary"
	if percent > 0 {
		share = fmt.Sprint(percent)
	}
	step := newStep(stage, v1alpha1.ReleaseStepUpdate, domain, app, share)
	step.Application, step.Domain, step.GroupPercent = app, domain, percent
	return step
}

func (a *application) firstStage() string {
	for _, stage := range a.order.Spec.Stages {
		if len(domainsOf(&stage, applications{a})) > 0 {
			return stage.Name
		}
	}
	return v1alpha1.StageRemaining
}

// domainIn returns a cluster's domain in a stage, and whether the stage selects the application in that cluster.
func (a *application) domainIn(stage *v1alpha1.ReleaseOrderStage, c Cluster) (string, bool) {
	selected, err := placement.Selects(stage.Clusters, c.Site)
	domains := map[v1alpha1.ReleaseDomain]string{
		v1alpha1.ReleaseByCluster: c.Name, v1alpha1.ReleaseByCenter: c.Center, v1alpha1.ReleaseByRegion: c.Site.Region, v1alpha1.ReleaseByCell: a.status.Cell,
	}
	return domains[stage.OneAtATime], err == nil && selected && allows(stage.Applications, a.spec.Name) && allows(stage.Cells, a.status.Cell)
}

// domainsOf sorts a stage's domains by the stage's own lists, then by the first Placement's centerOrder, and then by name.
func domainsOf(stage *v1alpha1.ReleaseOrderStage, apps applications) []string {
	rank := func(list []string, name string) int {
		if i := slices.Index(list, name); i >= 0 {
			return i
		}
		return len(list)
	}
	ranks, lists, centerOrder := map[string][]int{}, stage.Clusters, apps[0].Placement.Spec.Release.CenterOrder
	for _, a := range apps {
		for _, c := range a.Clusters {
			position := []int{rank(lists.Names, c.Name), rank(lists.Centers, c.Center), rank(lists.Regions, c.Site.Region), rank(centerOrder, c.Center)}
			if stage.OneAtATime == v1alpha1.ReleaseByCell {
				position = []int{rank(stage.Cells, a.status.Cell)}
			}
			if domain, selected := a.domainIn(stage, c); selected && (ranks[domain] == nil || slices.Compare(position, ranks[domain]) < 0) {
				ranks[domain] = position
			}
		}
	}
	return slices.SortedFunc(maps.Keys(ranks), func(a, b string) int { return cmp.Or(slices.Compare(ranks[a], ranks[b]), cmp.Compare(a, b)) })
}

// addToSteps adds a cluster to each matching update that takes it further, and appends an update if none completes it.
func (a *application) addToSteps(c Cluster) {
	var reached int32
	switch initial := a.initial(c.Name); {
	case initial.Revision == a.spec.Revision && initial.Candidate == nil:
		return
	case initial.Revision == a.spec.Revision: // Only the removal of the candidate remains.
		reached = fullUpdate - 1
	case initial.Candidate != nil && initial.Candidate.Revision == a.spec.Revision:
		reached = initial.Candidate.GroupPercent
	}
	for _, step := range a.updates() {
		if reached > 0 && step.GroupPercent <= reached {
			continue
		}
		if domain, selected := a.domainIn(stageOf(a.order, step), c); selected && domain == step.Domain {
			step.Clusters, reached = append(step.Clusters, c.Name), step.GroupPercent
		}
	}
	if reached < fullUpdate {
		step := newUpdate(v1alpha1.StageRemaining, c.Center, a.spec.Name, fullUpdate)
		step.Clusters = []string{c.Name}
		a.order.Status.Steps = append(a.order.Status.Steps, step)
	}
}

func checkPlan(o *v1alpha1.ReleaseOrder, apps applications) error {
	series := 0
	for _, a := range apps {
		if c := find(a.Clusters, func(c Cluster) bool { return c.Refusal != nil && !c.Idle }); c != nil {
			return fmt.Errorf("revision %d of Placement %s cannot be released, because %w", a.spec.Revision, a.key(), c.Refusal)
		}
		for _, migration := range a.spec.Migrations {
			if migration.Cluster != "" && a.cluster(migration.Cluster) == nil {
				return fmt.Errorf("migration %s names cluster %s, which Placement %s does not use. Choose one of its clusters",
					migration.Name, migration.Cluster, a.key())
			}
		}
		for _, check := range o.Spec.Checks {
			if allows(check.Applications, a.spec.Name) {
				series += len(a.Clusters)
			}
		}
	}
	if len(o.Status.Steps) > maxSteps || series > maxSeries {
		return fmt.Errorf("the order has %d steps and %d combinations of check, application and cluster, but the limits are %d and %d. Split the order",
			len(o.Status.Steps), series, maxSteps, maxSeries)
	}
	for _, stage := range o.Spec.Stages {
		if err := checkCanary(o, stage, apps); err != nil {
			return err
		}
	}
	return nil
}

// checkCanary refuses a canary stage that would test nothing.
func checkCanary(o *v1alpha1.ReleaseOrder, stage v1alpha1.ReleaseOrderStage, apps applications) error {
	if stage.Canary == nil {
		return nil
	}
	hasUpdates, routed := false, map[string]bool{}
	for _, step := range o.Status.Steps {
		if step.Stage != stage.Name {
			continue
		}
		for _, name := range step.Clusters {
			hasUpdates = true
			if c := apps.named(step.Application).cluster(name); c.ChangesPods {
				routed[name] = routed[name] || c.HasGateway
			}
		}
	}
	if hasUpdates && len(routed) == 0 {
		return fmt.Errorf("stage %s has a canary, but the release changes the pods of no Deployment or StatefulSet with rolling updates. Remove the canary",
			stage.Name)
	}
	weight := ptr.Deref(stage.Canary.TrafficPercent, 0)
	for _, name := range slices.Sorted(maps.Keys(routed)) {
		if !routed[name] && (stage.Canary.Header != nil || weight > 0 && weight < 100) {
			return fmt.Errorf("the canary of stage %s needs a gateway, but no GlobalService with the driver Gateway or Istio routes to a changed workload "+
				"in cluster %s. Add such a GlobalService, or remove the canary's header and trafficPercent", stage.Name, name)
		}
	}
	return nil
}
