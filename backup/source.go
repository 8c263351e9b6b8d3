package backup

import (
	"fmt"
	"slices"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// SourceOf says where an application is active. It goes by the datasets, which a role change
// writes first, and only without any by the application's status. app may be nil.
func SourceOf(policy *v1alpha1.BackupPolicy, app *v1alpha1.Application, datasets []v1alpha1.Dataset, fleet []v1alpha1.Cluster) Source {
	if app == nil {
		return Source{Obstacle: fmt.Sprintf("there is no application %s/%s", policy.Namespace, policy.Spec.Application)}
	}
	var s Source
	var active []string
	for _, d := range datasets {
		s.Epoch += d.Status.Epoch
		active = append(active, d.Status.Primary)
		if d.Status.Phase != v1alpha1.DatasetSteady {
			s.Obstacle = fmt.Sprintf("dataset %s has no primary that is serving", d.Name)
		}
	}
	if len(app.DatasetNames()) == 0 {
		active = slices.Clone(app.Status.Active)
	}
	slices.Sort(active)
	active = slices.Compact(active)
	for _, c := range fleet {
		if slices.Contains(active, c.Name) {
			s.Centers = append(s.Centers, c.Spec.Center)
		}
	}
	switch {
	case len(datasets) < len(app.DatasetNames()):
		s.Obstacle = "the Application refers to a Dataset that does not exist. Create the Dataset, or remove the reference"
	case len(active) == 0:
		s.Obstacle = "the application is not active in any cluster. " +
			"Add a Dataset to the application (with the driver \"velero\" if it has no database)"
	case len(active) > 1:
		s.Obstacle = fmt.Sprintf("the application is active in clusters %s, and a backup can cover only one cluster",
			strings.Join(active, " and "))
	default:
		s.Cluster = active[0]
	}
	return s
}

// Concerned are the clusters whose view of the stores counts for a policy: those that take,
// check or would restore a backup.
func Concerned(policy *v1alpha1.BackupPolicy, source Source, datasets []v1alpha1.Dataset) []string {
	clusters := slices.Clone(policy.Spec.Check.Clusters)
	if source.Cluster != "" {
		clusters = append(clusters, source.Cluster)
	}
	for _, d := range datasets {
		for _, m := range d.Spec.Members {
			clusters = append(clusters, m.Cluster)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}
