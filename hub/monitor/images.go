package monitor

import "tripod.dev/tripod/hub/api/v1alpha1"

var (
	placementImages = gauge("tripod_placement_images", "Number of a Placement's current images in each target cluster. "+
		"The state label is Available, Pulled, Pulling, Differs, Missing, AtRisk, Unknown or NotChecked.", "namespace", "placement", "cluster", "state")
	placementImageTrust = gauge("tripod_placement_image_trust", "Number of a Placement's images that need a verification. "+
		"The usage label is Current or Stored, and the trust label is Verified, Rejected or Unverified.", "namespace", "placement", "usage", "trust")
)

func (s scrape) images(p *v1alpha1.Placement) {
	states, trusts := map[[2]string]float64{}, map[[2]string]float64{}
	for _, image := range p.Status.Images {
		if image.Trust != "" {
			trusts[[2]string{string(image.Usage), string(image.Trust)}]++
		}
		if image.Usage != v1alpha1.ImageCurrent {
			continue
		}
		for _, targets := range image.Targets {
			for _, cluster := range targets.Clusters {
				states[[2]string{cluster, string(targets.State)}]++
			}
		}
	}
	for labels, count := range states {
		s.tell(placementImages, count, p.Namespace, p.Name, labels[0], labels[1])
	}
	for labels, count := range trusts {
		s.tell(placementImageTrust, count, p.Namespace, p.Name, labels[0], labels[1])
	}
}
