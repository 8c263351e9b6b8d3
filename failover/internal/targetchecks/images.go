package targetchecks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Images reports the committed state of the placements' current images, once for each cluster. It returns the failures
// of the datasets' standbys apart, because only those decide about the condition Ready. No failover waits for them.
func Images(placements []*v1alpha1.Placement, datasets []*v1alpha1.Dataset) (standbys, others []v1alpha1.PreflightCheck) {
	checks := map[string]v1alpha1.PreflightCheck{}
	for _, p := range placements {
		for _, image := range p.Status.Images {
			if image.Usage == v1alpha1.ImageCurrent {
				addImage(checks, p, image)
			}
		}
	}
	for _, cluster := range slices.Sorted(maps.Keys(checks)) {
		isStandby := slices.ContainsFunc(datasets, func(d *v1alpha1.Dataset) bool {
			return d.Status.Primary != "" && d.Status.Primary != cluster &&
				slices.ContainsFunc(d.Spec.Members, func(m v1alpha1.DatasetMember) bool { return m.Cluster == cluster })
		})
		if isStandby && checks[cluster].Result == v1alpha1.PreflightFailed {
			standbys = append(standbys, checks[cluster])
		} else {
			others = append(others, checks[cluster])
		}
	}
	return standbys, others
}

// addImage keeps the first failure of each cluster, or else its first warning.
func addImage(checks map[string]v1alpha1.PreflightCheck, p *v1alpha1.Placement, image v1alpha1.PlacementImage) {
	for _, targets := range image.Targets {
		for _, cluster := range targets.Clusters {
			result, problem := imageResult(image, targets, cluster)
			c := cmp.Or(checks[cluster], NewCheck("ImagePolicy", cluster))
			if result != v1alpha1.PreflightPassed && c.Result != result && c.Result != v1alpha1.PreflightFailed {
				c.Result, c.Message = result, fmt.Sprintf("image %s of placement %s %s", image.Image, p.Name, problem)
			}
			checks[cluster] = c
		}
	}
}

func imageResult(image v1alpha1.PlacementImage, targets v1alpha1.ImageTargets, cluster string) (v1alpha1.PreflightResult, string) {
	switch {
	case targets.State == v1alpha1.ImageMissing:
		return v1alpha1.PreflightFailed, "cannot be pulled: " + targets.Message
	case targets.State == v1alpha1.ImageAtRisk:
		return v1alpha1.PreflightFailed, "may not start after an outage: " + targets.Message
	case image.Blocked:
		return v1alpha1.PreflightFailed, "cannot be deployed or scaled: " + image.Message
	case image.Trust != "" && image.Trust != v1alpha1.ImageVerified:
		return v1alpha1.PreflightWarning, "is not verified: " + image.Message
	case targets.State != v1alpha1.ImageAvailable && targets.State != v1alpha1.ImagePulled:
		return v1alpha1.PreflightWarning, fmt.Sprintf("has the state %s: %s", targets.State, targets.Message)
	case slices.Contains(targets.Unlocated, cluster):
		return v1alpha1.PreflightWarning, "needs a registry that an outage may take away. Set the registry's or mirror's field centers in the ImagePolicy"
	}
	return v1alpha1.PreflightPassed, ""
}
