package outages

import (
	"time"

	"tripod.dev/tripod/failover/internal/snapshot"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// CutOff reports whether clients reach no endpoint of one of the application's services in a cluster, and for how long.
func CutOff(s *snapshot.Snapshot, app *v1alpha1.Application, cluster string) (lasted time.Duration, cutOff bool) {
	for _, g := range s.ServicesOf(app) {
		if since := g.CutOffSince(g.EndpointsIn([]string{cluster})...); since != nil {
			lasted, cutOff = max(lasted, s.Now.Sub(since.Time)), true
		}
	}
	return lasted, cutOff
}
