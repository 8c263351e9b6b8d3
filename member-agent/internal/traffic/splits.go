package traffic

import (
	"errors"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// SplitStatus reports whether the routes of all GlobalServices with a backend Service have applied the Split with an ID.
// Nothing counts as proven before the stored routes are loaded.
func (r *Router) SplitStatus(namespace, service, id string) (status split.Status) {
	r.mu.Lock()
	c := r.controller
	r.mu.Unlock()
	if c == nil {
		return split.Status{Routed: true}
	}
	for _, key := range c.table.keys() {
		if route := c.table.get(key); route == nil || !sendsTo(route.service, r.config.Cluster, namespace, service) {
			continue
		}
		if proof, known := c.splits.Load(key); known {
			status = status.And(proof.(reconcile.SplitProof).Status(id))
		} else {
			status = status.And(split.Status{Routed: true})
		}
	}
	return status
}

func sendsTo(g *v1alpha1.GlobalService, cluster, namespace, service string) bool {
	return g.Namespace == namespace && g.Spec.HTTP != nil && g.Spec.HTTP.Backend.Name == service && httproute.HasEndpoint(g, cluster)
}

// recordSplit stores what a pass has proven. After an unexpected error, the state of the routes is unknown.
func (c *controller) recordSplit(pass *reconcile.Pass, err error) {
	if problem, expected := errors.AsType[*reconcile.Problem](err); !expected || problem.Reason == "ApplyFailed" {
		pass.Split.Await(err)
	}
	c.splits.Store(pass.Key, pass.Split)
}

func (c Config) splitChanged(namespace string) {
	if c.SplitChanged != nil {
		c.SplitChanged(namespace)
	}
}
