package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
)

// checkImagePolicy only warns about the effect on running workloads, so that no team can block a policy with an unsigned image.
func checkImagePolicy(ctx context.Context, c *check, before, after *v1alpha1.ImagePolicy) error {
	if before == nil && after != nil {
		requireOrderSupport(c, "an ImagePolicy")
	}
	stored, err := list[v1alpha1.ImagePolicy](ctx, c.rules, tripod("imagepolicies"))
	if err != nil {
		return err
	}
	next := slices.DeleteFunc(slices.Clone(stored), func(p *v1alpha1.ImagePolicy) bool { return before != nil && p.Name == before.Name })
	if after != nil {
		next = append(next, after)
	}
	placements, err := list[v1alpha1.Placement](ctx, c.rules, tripod("placements"))
	warnAboutImages(c, placements, stored, next)
	return err
}

func warnAboutImages(c *check, placements []*v1alpha1.Placement, before, after []*v1alpha1.ImagePolicy) {
	unenforced, restarted := sets.New[string](), sets.New[string]()
	for _, p := range placements {
		previous, next := images.PoliciesFor(before, p.Namespace), images.PoliciesFor(after, p.Namespace)
		for _, image := range currentImages(p) {
			tagged, approved := !strings.Contains(image, "@"), images.Find(p.Status.Images, image).ApprovedDigest != ""
			startsEnforcing := len(previous.RequirementsFor(image).Enforced()) == 0 && len(next.RequirementsFor(image).Enforced()) > 0
			switch {
			case startsEnforcing && (tagged || !approved):
				unenforced.Insert(p.Namespace + "/" + p.Name)
			case len(previous) > 0 && len(next) == 0 && tagged:
				restarted.Insert(p.Namespace + "/" + p.Name)
			}
		}
	}
	warn := func(format string, names sets.Set[string]) {
		const maxNames = 3
		if len(names) > 0 {
			c.warn(fmt.Sprintf(format, len(names), strings.Join(sets.List(names)[:min(len(names), maxNames)], ", ")))
		}
	}
	warn("%d Placement(s), including %s, keep their running images, which may be unverified or named by a tag. "+
		"The policy applies to their next images. Check `tripodctl images`", unenforced)
	warn("this change removes the last ImagePolicy of %d Placement(s), including %s. If mode Enforce has added digests to their images, "+
		"Tripod restarts those pods in all clusters at once. Use mode Audit to avoid that", restarted)
}

// currentImages falls back to the templates' images if no policy has applied to the Placement yet.
func currentImages(p *v1alpha1.Placement) (current []string) {
	if len(p.Status.Images) == 0 {
		return cmp.Or(p.Status.Needs, &v1alpha1.PlacementNeeds{}).Images
	}
	for _, s := range p.Status.Images {
		if s.Usage == v1alpha1.ImageCurrent {
			current = append(current, s.Image)
		}
	}
	return current
}
