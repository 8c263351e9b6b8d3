package view

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/filters"
	"k8s.io/apiserver/pkg/endpoints/request"
)

// audience is the person who asks: which clusters they may see. It belongs to
// one request's goroutine.
type audience struct {
	authorizer authorizer.Authorizer
	ctx        context.Context //nolint:containedctx // the request's, for as long as the request
	seen       map[string]bool
	// gets are the clusters whose Cluster the person may get.
	gets map[string]bool
	// lent is true for a cluster that has lent the hub the one namespace that is read.
	lent func(cluster string) bool
}

// audienceOf is the person of a read in one namespace, or in all if namespace is empty, at
// a moment; the zero time is now.
func (h *Handler) audienceOf(ctx context.Context, namespace string, moment time.Time) *audience {
	return &audience{authorizer: h.config.Authorizer, ctx: ctx, seen: map[string]bool{}, gets: map[string]bool{}, lent: func(cluster string) bool {
		return h.lent(cluster, namespace, moment)
	}}
}

// lent reports whether a cluster's namespace is the hub's, and has been since a moment: the past
// of a namespace may be another team's.
func (h *Handler) lent(cluster, namespace string, moment time.Time) bool {
	return namespace != "" && h.config.Lent != nil && h.config.Lent(cluster, namespace) &&
		(moment.IsZero() || h.config.View.sameNamespaceSince(cluster, namespace, moment))
}

// sees reports whether the person may get the Cluster, or reads a namespace of the hub in it.
func (a *audience) sees(cluster string) bool {
	sees, known := a.seen[cluster]
	if !known {
		sees = a.judge(cluster)
		a.seen[cluster] = sees
	}
	return sees
}

// judge denies on error: the authorizer says why in its own log and metrics.
func (a *audience) judge(cluster string) bool {
	person, ok := request.UserFrom(a.ctx)
	if !ok {
		return false
	}
	decision, _, err := a.authorizer.Authorize(a.ctx, authorizer.AttributesRecord{
		User: person, Verb: "get", APIGroup: "tripod.dev", APIVersion: "v1alpha1",
		Resource: "clusters", Name: cluster, ResourceRequest: true,
	})
	a.gets[cluster] = err == nil && decision == authorizer.DecisionAllow
	return a.gets[cluster] || a.lent(cluster)
}

// refresh judges anew and reports whether the answer for any cluster changed.
func (a *audience) refresh(clusters []string) (changed bool) {
	for _, cluster := range slices.Concat(clusters, slices.Collect(maps.Keys(a.seen))) {
		sees := a.judge(cluster)
		if before, known := a.seen[cluster]; known && before != sees {
			changed = true
		}
		a.seen[cluster] = sees
	}
	return changed
}

// stillAllowed asks again what was asked before the request was let in.
func (a *audience) stillAllowed() bool {
	attributes, err := filters.GetAuthorizerAttributes(a.ctx)
	if err != nil {
		return false
	}
	decision, _, err := a.authorizer.Authorize(a.ctx, attributes)
	return err == nil && decision == authorizer.DecisionAllow
}

// hidden answers from what was judged before, so that it can be asked under a lock.
func (a *audience) hidden(cluster string) bool {
	sees, known := a.seen[cluster]
	return known && !sees
}

// lentAfter reports whether the person sees a cluster only by a lending that may be newer than a
// version. What has happened there since that version is neither all theirs, nor all that they lack.
func (h *Handler) lentAfter(q *query, version uint64) bool {
	for cluster, sees := range q.audience.seen {
		if sees && !q.audience.gets[cluster] && q.concerns(cluster) && !h.config.View.sameNamespaceAfter(cluster, q.namespace(), version) {
			return true
		}
	}
	return false
}

// leftOut warns of clusters that may have objects for a query and are hidden from the person,
// without their names; empty if there are none.
func (h *Handler) leftOut(q *query) string {
	hidden := 0
	for cluster, sees := range q.audience.seen {
		if sees {
			continue
		}
		if _, there := h.config.View.NamespaceLabels(cluster, q.namespace()); there || q.namespace() == "" {
			hidden++
		}
	}
	if _, exact := q.only(); hidden == 0 || exact {
		return ""
	}
	return fmt.Sprintf(
		"the results omit %d of the clusters, because you lack the \"get\" permission on their Cluster objects. "+
			"Ask for that permission, or query a single hub-managed namespace",
		hidden)
}
