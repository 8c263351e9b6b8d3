package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	rbacvalidation "k8s.io/component-helpers/auth/rbac/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
)

// roleOf is the role that a template is or binds, and the verb by which RBAC lets a person
// give that role without holding it. ok is false for any other template.
func roleOf(template *unstructured.Unstructured) (give right, ok bool) {
	if template.GroupVersionKind().Group != v1alpha1.GroupRights {
		return right{}, false
	}
	give = right{Verb: "escalate", Group: v1alpha1.GroupRights, Resource: strings.ToLower(template.GetKind()) + "s", Namespace: template.GetNamespace(), Name: template.GetName()}
	if ref, binds, _ := unstructured.NestedStringMap(template.Object, "roleRef"); binds {
		give.Verb, give.Resource, give.Name = "bind", strings.ToLower(ref["kind"])+"s", ref["name"]
	}
	return give, true
}

// readRole reads a Role or a ClusterRole; nil if the hub has none.
func readRole(ctx context.Context, j *judgement, give right) (*rbacv1.Role, error) {
	if give.Resource == "clusterroles" {
		give.Namespace = ""
	}
	return get[rbacv1.Role](ctx, j.rules, rbacv1.SchemeGroupVersion.WithResource(give.Resource), give.Namespace, give.Name)
}

// needWhatItGives holds RBAC's rule for the author of a role or binding against the author of a
// placement that selects it: nobody gives what they do not hold.
func needWhatItGives(ctx context.Context, j *judgement, template *unstructured.Unstructured) error {
	give, ok := roleOf(template)
	if !ok || j.may(ctx, give) {
		return nil
	}
	role, err := readRole(ctx, j, give)
	// Rights to URLs and aggregated ones are not compared with what the person holds.
	beyond := template.Object["aggregationRule"] != nil ||
		role != nil && give.Namespace == "" && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return len(r.NonResourceURLs) > 0 })
	if role == nil || beyond || slices.ContainsFunc(rightsOf(role.Rules, give.Namespace), func(r right) bool { return !j.may(ctx, r) }) {
		j.need(ctx, give, fmt.Sprintf("placing %s %s, which gives more than one holds,", template.GetKind(), template.GetName()))
	}
	return err
}

// rightsOf are the single rights that rules give in a namespace.
func rightsOf(rules []rbacv1.PolicyRule, namespace string) []right {
	var all []right
	for _, rule := range rules {
		for _, one := range rbacvalidation.BreakdownRule(rule) {
			if len(one.Resources) > 0 {
				all = append(all, right{Verb: one.Verbs[0], Group: one.APIGroups[0], Resource: one.Resources[0], Namespace: namespace, Name: strings.Join(one.ResourceNames, "")})
			}
		}
	}
	return all
}

// needOneRole refuses a RoleBinding whose ClusterRole may be another one in a cluster than the
// one by which the hub has judged the binding.
func needOneRole(ctx context.Context, j *judgement, template *unstructured.Unstructured) error {
	give, _ := roleOf(template)
	if give.Verb != "bind" || give.Resource != "clusterroles" || slices.Contains(v1alpha1.RolesOfEveryCluster, give.Name) {
		return nil
	}
	role, err := readRole(ctx, j, give)
	if role == nil || role.Labels[v1alpha1.LabelPlace] != "true" {
		j.need(ctx, give, fmt.Sprintf("placing %s %s, whose ClusterRole is not placed and may be any role in a cluster,", template.GetKind(), template.GetName()))
	}
	return err
}

// tellKeptInHub speaks of a role or binding that has a selector's labels and is not selected. It
// refuses where the change of the placement would take rights out of clusters unasked.
func tellKeptInHub(j *judgement, p *v1alpha1.Placement, template *unstructured.Unstructured) {
	if _, ok := roleOf(template); !ok || template.GetLabels()["kubernetes.io/bootstrapping"] != "" {
		return
	}
	text := fmt.Sprintf("a label selector picks %s %s only if it says that it is meant for clusters: `kubectl -n %s label %s %[2]s %[5]s=true`",
		template.GetKind(), template.GetName(), p.Namespace, strings.ToLower(template.GetKind()), v1alpha1.LabelPlace)
	if j.rules.cfg.Places(p, placement.ReferenceOf(template)) {
		j.refuse(text)
	} else {
		j.warn(text)
	}
}
