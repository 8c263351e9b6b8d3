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

type right = accessreview.Right

// onTripod is a right to one of Tripod's own resources.
func onTripod(verb, resource, namespace, name string) right {
	return right{Verb: verb, Group: v1alpha1.GroupVersion.Group, Resource: resource, Namespace: namespace, Name: name}
}

func toUse(cluster, namespace string) right {
	return onTripod(v1alpha1.VerbUse, "clusters", namespace, cluster)
}

// person is a user, and the RBAC that knows their rights.
type person struct {
	user user.Info
	rbac authorizer.Authorizer
}

// may is false on an error, too.
func (p person) may(ctx context.Context, r right) bool {
	resource, subresource, _ := strings.Cut(r.Resource, "/")
	decision, _, _ := p.rbac.Authorize(ctx, authorizer.AttributesRecord{
		User: p.user, Verb: r.Verb, APIGroup: r.Group, Resource: resource, Subresource: subresource,
		Namespace: r.Namespace, Name: r.Name, ResourceRequest: true,
	})
	return decision == authorizer.DecisionAllow
}

// judgement collects what the rules have against one person's write. One goroutine has it.
type judgement struct {
	person
	rules *Rules
	// refusals have a reason, and a grant where a right is missing.
	refusals []accessreview.Finding
	// obstacles will stop the object in a cluster, and warnings stop nothing. Neither refuses.
	obstacles, warnings []string
	// strict refuses also while the rules only warn: no older hub has taken such a write.
	strict bool
	// hosts are read once; a review shares them among its judgements.
	hosts *hostOwners
}

// rule judges the change of an object. before is nil for a creation, after for a deletion.
type rule[T any] func(ctx context.Context, j *judgement, before, after *T) error

// need refuses unless the person has a right. purpose begins the sentence "… takes the verb …".
func (j *judgement) need(ctx context.Context, r right, purpose string) {
	if !j.may(ctx, r) && !slices.ContainsFunc(j.refusals, func(f accessreview.Finding) bool { return f.Grant == r }) {
		j.refusals = append(j.refusals, accessreview.Finding{Reason: purpose, Grant: r})
	}
}

// needClusters refuses unless the person may use each cluster for a namespace.
func (j *judgement) needClusters(ctx context.Context, namespace string, clusters []string) {
	for _, cluster := range clusters {
		j.need(ctx, toUse(cluster, namespace), "reaching cluster "+cluster)
	}
}

// refuse does nothing without a reason.
func (j *judgement) refuse(reason string) {
	if refusal := (accessreview.Finding{Reason: reason}); reason != "" && !slices.Contains(j.refusals, refusal) {
		j.refusals = append(j.refusals, refusal)
	}
}

// foresee does nothing without an obstacle.
func (j *judgement) foresee(obstacle string) {
	if obstacle != "" && !slices.Contains(j.obstacles, obstacle) {
		j.obstacles = append(j.obstacles, obstacle)
	}
}

func (j *judgement) warn(text string) { j.warnings = append(j.warnings, text) }

// verdict says the first refusals in one line; empty if there are none.
func (j *judgement) verdict() string {
	const most = 4
	var parts []string
	for _, refusal := range j.refusals[:min(len(j.refusals), most)] {
		if refusal.Grant != (right{}) {
			refusal.Reason += fmt.Sprintf(" takes the verb %s, which %q has not", refusal.Grant, j.user.GetName())
		}
		parts = append(parts, refusal.Reason)
	}
	if more := len(j.refusals) - most; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, "; ")
}
