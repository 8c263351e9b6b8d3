package order

import (
	"cmp"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const reasonMigrationBlocked = "MigrationBlocked"

// MigrationIsNext reports whether the next call of Advance may choose the cluster of a migration.
func MigrationIsNext(o *v1alpha1.ReleaseOrder) bool {
	next := find(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool { return step.Phase == v1alpha1.ReleasePending })
	return o.Status.Phase != v1alpha1.ReleaseRollingBack && (isMigration(currentStep(o)) || isMigration(next))
}

func isMigration(step *v1alpha1.ReleaseStep) bool {
	return step != nil && step.Type == v1alpha1.ReleaseStepMigration
}

func migrationOf(a *application, step *v1alpha1.ReleaseStep) *v1alpha1.ReleaseMigration {
	return find(a.spec.Migrations, func(m v1alpha1.ReleaseMigration) bool { return m.Name == step.Migration })
}

// migrationCluster returns the cluster for the next attempt, or nil if no suitable cluster is available.
func migrationCluster(a *application, step *v1alpha1.ReleaseStep) *Cluster {
	suitable := slices.DeleteFunc(slices.Clone(a.Active), func(name string) bool { return a.cluster(name) == nil })
	if name := migrationOf(a, step).Cluster; name != "" {
		suitable = []string{name}
	}
	return find(a.Clusters, func(c Cluster) bool { return allows(suitable, c.Name) && a.canUse(c) })
}

// migrationOutage holds a migration without a cluster, even if the user skips unavailable clusters.
func migrationOutage(a *application, step *v1alpha1.ReleaseStep) *cause {
	if step.Phase == v1alpha1.ReleasePending && migrationCluster(a, step) == nil {
		return because(v1alpha1.ReasonClusterUnavailable,
			"migration %s of application %s waits for its cluster, which is unavailable or which the requester may not use", step.Migration, a.spec.Name)
	}
	if step.Phase != v1alpha1.ReleaseProgressing {
		return nil
	}
	if c := a.cluster(step.Clusters[0]); c == nil || c.Unavailable != "" {
		return resumable(v1alpha1.ReasonClusterUnavailable, "cluster %s is unavailable, and migration %s may still be running there. "+
			"Wait for the cluster, or repeat the migration with %s", step.Clusters[0], step.Migration, command(a.order, "resume", "--retry", "--skip-unavailable"))
	}
	return nil
}

// keySpaceWait holds the migration of a cell until its KeySpace has excluded moves for this step.
func keySpaceWait(apps applications, step *v1alpha1.ReleaseStep) *cause {
	if !isMigration(step) || step.Phase != v1alpha1.ReleasePending || apps.named(step.Application).KeySpace == nil {
		return nil
	}
	a, why := apps.named(step.Application), "the hub is reserving it"
	switch m := a.KeySpace.Status.Migration; {
	case m == nil:
	case m.OrderUID != a.order.UID:
		why = "ReleaseOrder " + m.Order + " is migrating its cells"
	case m.Step == step.Name && m.Message == "":
		return nil
	default:
		why = cmp.Or(m.Message, why)
	}
	return working("migration %s of application %s waits for KeySpace %s/%s: %s", step.Migration, a.spec.Name, a.KeySpace.Namespace, a.KeySpace.Name, why)
}

func startMigration(a *application, step *v1alpha1.ReleaseStep) {
	step.Clusters, step.ReadyAt = []string{migrationCluster(a, step).Name}, nil
	step.Attempt++
	if migrationOf(a, step).Compatibility == v1alpha1.MigrationPointOfNoReturn {
		a.order.Status.PointOfNoReturn = cmp.Or(a.order.Status.PointOfNoReturn, step.Name)
		a.status.MinRevision = a.spec.Revision
	}
}

func migrationKey(step *v1alpha1.ReleaseStep) TaskKey {
	return TaskKey{Step: step.Name, Cluster: step.Clusters[0], Attempt: step.Attempt}
}

func applyMigrationResults(r *recorder, results []Result) {
	step := currentStep(r.order)
	for _, result := range results {
		if !isMigration(step) || step.Phase != v1alpha1.ReleaseProgressing || result.Key != migrationKey(step) {
			continue
		}
		switch step.Message = result.Message; result.Result {
		case JobRunning:
			step.ReadyAt = cmp.Or(step.ReadyAt, r.timestamp())
		case v1alpha1.MeasurementPassed:
			step.Message = ""
			r.setStep(step, v1alpha1.ReleaseSucceeded, cmp.Or(result.Message, "the migration's Job has completed"))
		case v1alpha1.MeasurementFailed:
			r.setStep(step, v1alpha1.ReleaseFailed, cmp.Or(result.Message, "the migration's Job has failed"))
		}
	}
}

func migrationProgress(step *v1alpha1.ReleaseStep) *cause {
	return working("the order waits for attempt %d of migration %s in cluster %s", step.Attempt, step.Migration, step.Clusters[0])
}

// migrationPause describes a migration that has failed, or whose Job the hub cannot start or read.
func migrationPause(o *v1alpha1.ReleaseOrder, step *v1alpha1.ReleaseStep) *cause {
	switch {
	case !isMigration(step):
	case step.Phase == v1alpha1.ReleaseProgressing && step.Message != "":
		return because(reasonMigrationBlocked, "migration %s of application %s is blocked%s. The hub keeps trying. Fix the cause, or run %s",
			step.Migration, step.Application, detail(step.Message), command(o, "abort"))
	case step.Phase == v1alpha1.ReleaseFailed:
		return resumable(v1alpha1.ReasonMigrationFailed, "migration %s of application %s has failed in cluster %s%s. To repeat it, run %s",
			step.Migration, step.Application, step.Clusters[0], detail(step.Message), command(o, "resume", "--retry"))
	}
	return nil
}
