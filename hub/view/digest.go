package view

import (
	"bytes"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/search"
)

// askAgainAfter keeps a difference that snapshots cannot mend, such as an object that the view
// cannot decode, from having a cluster read without end.
const askAgainAfter = 10 * time.Minute

// prove compares the shard with the agent's digest.
func (s *shard) prove(agents []byte) {
	switch {
	case len(agents) == 0 || s.seen != nil:
		s.proof = search.Unproven
	case bytes.Equal(agents, s.digest[:]):
		s.proof = search.Equal
	default:
		s.proof = search.Differs
	}
}

// mend has a cluster read again whose agent holds other objects than the view.
func (v *View) mend(name string, gvr schema.GroupVersionResource) {
	now := v.config.Clock.Now()
	v.mu.Lock()
	c := v.clusterLocked(name)
	due := c.askedAgain.IsZero() || now.Sub(c.askedAgain) >= askAgainAfter
	if due {
		c.askedAgain = now
	}
	v.mu.Unlock()
	if !due {
		return
	}
	v.metrics.differences.Inc()
	v.config.Logger.Warn("the hub's cache of a cluster's objects differs from the cluster; resynchronizing the cache",
		"cluster", name, "resource", gvr.GroupResource().String())
	if v.config.ReadAgain != nil {
		v.config.ReadAgain(name)
	}
}

// digests are those of the collection's shards, by cluster.
func (c *collection) digests() map[string]search.Digest {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := map[string]search.Digest{}
	for cluster, s := range c.shards {
		found[cluster] = search.Digest{
			Cluster: cluster, APIVersion: c.resource.GroupVersion().String(), Resource: c.resource.Resource,
			Objects: s.tree.Len(), Digest: s.digest.String(), State: s.proof,
		}
	}
	return found
}

// digests answers only for a whole kind of a whole cluster that the person may read: a digest
// and a count tell when something changes, and confirm guessed names.
func (h *Handler) digests(s *scope) search.Digests {
	answer := search.Digests{Items: []search.Digest{}}
	for _, k := range s.kinds {
		if !s.mayList(k.resource, "") {
			continue
		}
		held := k.collection.digests()
		for _, f := range h.config.View.Freshness(k.resource.GroupVersionResource) {
			digest, there := held[f.Cluster]
			if !there || !s.asked[f.Cluster] || !s.audience.sees(f.Cluster) {
				continue
			}
			if digest.AgeSeconds = f.Age.Seconds(); f.Reason != "" {
				digest.State = search.Unproven
			}
			answer.Items = append(answer.Items, digest)
		}
	}
	return answer
}
