package traffic

import (
	"cmp"
	"reflect"
	"sync"
	"time"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// splitProofDelay is how long the proof of a new Split may take before the hub sees the route as Pending.
const splitProofDelay = 2 * time.Second

// reportDelays saves the hub several status writes for each Split of a pod update. The gateways serve the same epoch
// and destinations before and after such a change. The pod update itself does not use the reports.
// Calls for one route must not overlap.
type reportDelays struct {
	// proven maps a route's key to a *provenReport while its last report is Proven.
	proven sync.Map
}

type provenReport struct {
	route        *route
	splitID      string
	status       v1alpha1.ClusterRoute
	pendingSince time.Time
}

// observe returns how long the report of a pass must wait, or zero.
func (d *reportDelays) observe(r *route, splitID string, status v1alpha1.ClusterRoute, now time.Time) time.Duration {
	if status.State == v1alpha1.RouteProven {
		d.proven.Store(r.key(), &provenReport{route: r, splitID: splitID, status: status})
		return 0
	}
	value, _ := d.proven.Load(r.key())
	if last, ok := value.(*provenReport); ok && last.splitID != splitID && r.equivalent(last.route) && lacksOnlyProof(status, last.status) {
		last.pendingSince = cmp.Or(last.pendingSince, now)
		if left := splitProofDelay - now.Sub(last.pendingSince); left > 0 {
			return left
		}
	}
	d.forget(r.key())
	return 0
}

func (d *reportDelays) forget(key string) { d.proven.Delete(key) }

func lacksOnlyProof(status, proven v1alpha1.ClusterRoute) bool {
	proven.State, proven.Reason, proven.Message, proven.ProvenPods = v1alpha1.RoutePending, "NotServed", status.Message, status.ProvenPods
	return reflect.DeepEqual(status, proven)
}
