package staged

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/internal/release/workload"
	"tripod.dev/tripod/proto/agent/delta"
)

// Rule names a reason for which a change cannot be released without failed requests. docs/release-rules.md lists them.
type Rule string

// The rules for all staged Placements.
const (
	RuleObjectStillUsed    Rule = "ObjectStillUsed"
	RuleRouteBackendLost   Rule = "RouteBackendLost"
	RuleServiceLosesPods   Rule = "ServiceLosesPods"
	RuleServicePortChanged Rule = "ServicePortChanged"
)

// The rules for Placements with spec.release.pods.
const (
	RuleSelectorChanged Rule = "SelectorChanged"
	RuleSharedService   Rule = "SharedService"
	RuleSingleReplica   Rule = "SingleReplica"
	RuleNotInPlace      Rule = "NotInPlace"
)

// Refusal is the error for a change that breaks a Rule.
type Refusal struct {
	Rule Rule
	// Message names the objects and the remedy.
	Message string
}

func (r *Refusal) Error() string { return fmt.Sprintf("%s (rule %s)", r.Message, r.Rule) }

func refuse(rule Rule, format string, args ...any) error {
	return &Refusal{Rule: rule, Message: fmt.Sprintf(format, args...)}
}

// Check returns why a cluster cannot make the change under a Placement's policy, or nil. routes are the GlobalServices
// of the Placement's namespace.
func (c Change) Check(policy v1alpha1.ReleasePolicy, routes []v1alpha1.GlobalService) error {
	for _, id := range c.To.objects(workload.IsKind) {
		to := c.To.Manifest(id)
		if to == nil {
			continue
		}
		if err := cmp.Or(c.checkPodUpdate(id, to, policy), c.checkReferences(id, to)); err != nil {
			return err
		}
	}
	for _, id := range c.To.objects(func(string, string) bool { return policy.Pods != nil }) {
		if _, err := c.To.render(id); err != nil {
			return err
		}
	}
	return c.checkServices(routes)
}

func (c Change) cluster() string { return c.To.target.Cluster.Name }

// checkReferences refuses the deletion of an object that pods need. They would start, and fail only at their next restart.
func (c Change) checkReferences(id delta.ID, to *unstructured.Unstructured) error {
	for _, ref := range workload.RequiredReferences(to) {
		had := c.From.Manifest(c.From.idOf(ref))
		if had == nil || c.To.template(c.To.idOf(ref)) != nil {
			continue
		}
		marked, _ := v1alpha1.RetentionOf(had.GetAnnotations())
		if placement.FateOf(c.To.target.WhenRemoved, placement.ReferenceOf(had), marked).Stays == "" {
			return refuse(RuleObjectStillUsed, "it deletes %s %s, which the pods of %s %s still use. Restore the object, or remove the reference to it",
				ref.Kind, ref.Name, id.Kind, id.Name)
		}
	}
	return nil
}

func (c Change) checkPodUpdate(id delta.ID, to *unstructured.Unstructured, policy v1alpha1.ReleasePolicy) error {
	from := c.From.Manifest(id)
	if policy.Pods == nil || from == nil {
		return nil
	}
	if err := c.checkSelectors(id, from, to); err != nil {
		return err
	}
	inPlace := policy.Pods.Method == v1alpha1.PodUpdateInPlace
	if why := c.whyNotInPlace(id, from, to); inPlace && why != "" {
		return refuse(RuleNotInPlace, "%s %s cannot be updated in place in cluster %s (%s). Set `method: Replace` in the Placement's spec.release.pods",
			id.Kind, id.Name, c.cluster(), why)
	}
	if !changesPods(from, to) {
		return nil
	}
	percent := policyOf(id, policy.Pods, policy.Workloads).MinAvailablePercent
	if (inPlace || id.Kind == "StatefulSet") && (percent == nil || *percent > 0) && c.To.replicas(id) == 1 {
		return refuse(RuleSingleReplica, "%s %s has one replica in cluster %s, which its update would stop. Add a replica, or accept the downtime by adding "+
			"{kind: %[1]s, name: %[2]s, minAvailablePercent: 0} to the Placement's spec.release.workloads", id.Kind, id.Name, c.cluster())
	}
	return c.checkOwnServices(id, to)
}

func (c Change) checkSelectors(id delta.ID, from, to *unstructured.Unstructured) error {
	if !workload.Managed(to) {
		return nil
	}
	for _, object := range slices.Concat([]delta.ID{id}, c.From.servicesOf(from), c.To.servicesOf(to)) {
		if before, after := c.From.Manifest(object), c.To.Manifest(object); before != nil && after != nil && !workload.SameSelector(before, after) {
			return refuse(RuleSelectorChanged, "the selector of %s %s changes in cluster %s, so its pods cannot be drained. "+
				"Keep the selector, or give %s %s a new name", object.Kind, object.Name, c.cluster(), id.Kind, id.Name)
		}
	}
	return nil
}

// checkOwnServices refuses the update of pods whose Service the agent could not take control of.
func (c Change) checkOwnServices(id delta.ID, to *unstructured.Unstructured) error {
	for _, name := range c.To.servicesOf(to) {
		service := c.To.Manifest(name)
		if workload.SkipsDrain(service) {
			continue
		}
		for _, other := range slices.Concat(c.To.selectedBy(service), c.removed(c.From.selectedBy(service))) {
			if other.GetKind() != id.Kind || other.GetName() != id.Name {
				return refuse(RuleSharedService, "the pods of %s %s cannot be drained from Service %s, which also selects %s %s. "+
					"Narrow its selector, or annotate the Service with %s=true", id.Kind, id.Name, name.Name, other.GetKind(), other.GetName(), v1alpha1.AnnotationSkipDrain)
			}
		}
	}
	return nil
}

func (c Change) whyNotInPlace(id delta.ID, from, to *unstructured.Unstructured) string {
	switch config, path := c.changedConfig(to), workload.ChangeBesidesImages(from, to); {
	case len(config) > 0:
		return fmt.Sprintf("its %s %s changes", config[0].Kind, config[0].Name)
	case path != "":
		return "the field " + path + " changes"
	case c.From.template(id).GetUID() != c.To.template(id).GetUID():
		return "it was deleted and re-created on the hub"
	case !workload.SamePods(from, to) && !workload.Managed(to):
		return "it is paused, has a partition, or uses the strategy Recreate or OnDelete"
	}
	return ""
}
