package monitor

import "tripod.dev/tripod/hub/api/v1alpha1"

var (
	releasePhase = gauge("tripod_placement_release_phase", "Phase of each staged Placement's current or last release. The value is always 1, "+
		"and the phase label is Progressing, Paused, Succeeded, Failed or Aborted.", "namespace", "placement", "phase")
	releaseRevision = gauge("tripod_placement_revision", "Number of the revision that each cluster of a staged Placement is assigned.",
		"namespace", "placement", "cluster")
)

func (s scrape) release(p *v1alpha1.Placement) {
	if p.Status.Release == nil {
		return
	}
	s.tell(releasePhase, 1, p.Namespace, p.Name, string(p.Status.Release.Phase))
	for _, c := range p.Status.Release.Clusters {
		s.tell(releaseRevision, float64(c.Revision), p.Namespace, p.Name, c.Cluster)
	}
}
