package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

type permission = accessreview.Right

// onTripod returns a permission on one of Tripod's own resources.
func onTripod(verb, resource, namespace, name string) permission {
	return permission{Verb: verb, Group: v1alpha1.GroupVersion.Group, Resource: resource, Namespace: namespace, Name: name}
}

func toUse(cluster, namespace string) permission {
	return onTripod(v1alpha1.VerbUse, "clusters", namespace, cluster)
}

// principal is a user, with the authorizer that knows the user's permissions.
type principal struct {
	user user.Info
	rbac authorizer.Authorizer
}

// may also returns false on an error.
func (p principal) may(ctx context.Context, r permission) bool {
	resource, subresource, _ := strings.Cut(r.Resource, "/")
	decision, _, _ := p.rbac.Authorize(ctx, authorizer.AttributesRecord{
		User: p.user, Verb: r.Verb, APIGroup: r.Group, Resource: resource, Subresource: subresource,
		Namespace: r.Namespace, Name: r.Name, ResourceRequest: true,
	})
	return decision == authorizer.DecisionAllow
}

// check collects what the rules find in one user's write. It is not safe for concurrent use.
type check struct {
	principal
	rules *Rules
	// refusals have a reason, and a grant if a permission is missing.
	refusals []accessreview.Finding
	// obstacles will stop the object in a cluster, and warnings will not. Neither rejects the write.
	obstacles, warnings []string
	// strict rejects the write even while the rules are not enforced, because no older hub accepted such a
	// write.
	strict bool
	// bypasses are recorded if the write is allowed.
	bypasses []bypass
	// hosts are read once. A review shares them among its checks.
	hosts *hostOwners
}

// rule checks the change of an object. before is nil for a creation, and after is nil for a deletion.
type rule[T any] func(ctx context.Context, c *check, before, after *T) error

// require rejects the write unless the user has a permission. purpose is the subject of the message.
func (c *check) require(ctx context.Context, r permission, purpose string) {
	if !c.may(ctx, r) && !slices.ContainsFunc(c.refusals, func(f accessreview.Finding) bool { return f.Grant == r }) {
		c.refusals = append(c.refusals, accessreview.Finding{Reason: purpose, Grant: r})
	}
}

// requireClusters rejects the write unless the user may use each cluster for a namespace.
func (c *check) requireClusters(ctx context.Context, namespace string, clusters []string) {
	for _, cluster := range clusters {
		c.require(ctx, toUse(cluster, namespace), "using cluster "+cluster)
	}
}

// refuse ignores an empty reason.
func (c *check) refuse(reason string) {
	if refusal := (accessreview.Finding{Reason: reason}); reason != "" && !slices.Contains(c.refusals, refusal) {
		c.refusals = append(c.refusals, refusal)
	}
}

// addObstacle ignores an empty obstacle.
func (c *check) addObstacle(obstacle string) {
	if obstacle != "" && !slices.Contains(c.obstacles, obstacle) {
		c.obstacles = append(c.obstacles, obstacle)
	}
}

func (c *check) warn(text string) { c.warnings = append(c.warnings, text) }

// summary returns the first refusals in one line, or an empty string.
func (c *check) summary() string {
	const most = 4
	var parts []string
	for _, refusal := range c.refusals[:min(len(c.refusals), most)] {
		if refusal.Grant != (permission{}) {
			refusal.Reason = fmt.Sprintf("user %q lacks an RBAC permission (%s) that is required for %s", c.user.GetName(), refusal.Grant, refusal.Reason)
		}
		parts = append(parts, refusal.Reason)
	}
	if more := len(c.refusals) - most; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}
