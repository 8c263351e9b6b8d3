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

// roleOf returns the role that a template defines or binds, with the verb that lets a user grant the role
// without holding it. ok is false for any other template.
func roleOf(template *unstructured.Unstructured) (grant permission, ok bool) {
	if template.GroupVersionKind().Group != v1alpha1.GroupRights {
		return permission{}, false
	}
	grant = permission{Verb: "escalate", Group: v1alpha1.GroupRights, Resource: strings.ToLower(template.GetKind()) + "s",
		Namespace: template.GetNamespace(), Name: template.GetName()}
	if ref, binds, _ := unstructured.NestedStringMap(template.Object, "roleRef"); binds {
		grant.Verb, grant.Resource, grant.Name = "bind", strings.ToLower(ref["kind"])+"s", ref["name"]
	}
	return grant, true
}

// readRole reads a Role or a ClusterRole. It returns nil if the hub has none.
func readRole(ctx context.Context, c *check, grant permission) (*rbacv1.Role, error) {
	if grant.Resource == "clusterroles" {
		grant.Namespace = ""
	}
	return get[rbacv1.Role](ctx, c.rules, rbacv1.SchemeGroupVersion.WithResource(grant.Resource), grant.Namespace, grant.Name)
}

// checkNoEscalation applies RBAC's escalation prevention to the author of a placement that selects a role or
// binding: users cannot grant permissions that they do not hold.
func checkNoEscalation(ctx context.Context, c *check, template *unstructured.Unstructured) error {
	grant, ok := roleOf(template)
	if !ok || c.may(ctx, grant) {
		return nil
	}
	role, err := readRole(ctx, c, grant)
	// Non-resource and aggregated rules are not compared with the user's permissions.
	beyond := template.Object["aggregationRule"] != nil ||
		role != nil && grant.Namespace == "" && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return len(r.NonResourceURLs) > 0 })
	if role == nil || beyond || slices.ContainsFunc(permissionsOf(role.Rules, grant.Namespace), func(r permission) bool { return !c.may(ctx, r) }) {
		c.require(ctx, grant, fmt.Sprintf("distributing %s %s, which grants permissions that the user does not have",
			template.GetKind(), template.GetName()))
	}
	return err
}

// permissionsOf expands rules into single permissions in a namespace.
func permissionsOf(rules []rbacv1.PolicyRule, namespace string) []permission {
	var all []permission
	for _, rule := range rules {
		for _, one := range rbacvalidation.BreakdownRule(rule) {
			if len(one.Resources) > 0 {
				all = append(all,
					permission{Verb: one.Verbs[0], Group: one.APIGroups[0], Resource: one.Resources[0], Namespace: namespace, Name: strings.Join(one.ResourceNames, "")})
			}
		}
	}
	return all
}

// checkRoleIsUnambiguous rejects a RoleBinding whose ClusterRole may differ between a cluster and the hub, which
// checked the binding against its own.
func checkRoleIsUnambiguous(ctx context.Context, c *check, template *unstructured.Unstructured) error {
	grant, _ := roleOf(template)
	if grant.Verb != "bind" || grant.Resource != "clusterroles" || slices.Contains(v1alpha1.RolesOfEveryCluster, grant.Name) {
		return nil
	}
	role, err := readRole(ctx, c, grant)
	if role == nil || role.Labels[v1alpha1.LabelPlace] != "true" {
		c.require(ctx, grant, fmt.Sprintf("distributing %s %s, which binds a ClusterRole that the hub cannot inspect in the target clusters",
			template.GetKind(), template.GetName()))
	}
	return err
}

// warnUnselectedRole warns about a role or binding that has a selector's labels but is not selected. It rejects
// the change if that would silently remove permissions from clusters.
func warnUnselectedRole(c *check, p *v1alpha1.Placement, template *unstructured.Unstructured) {
	if _, ok := roleOf(template); !ok || template.GetLabels()["kubernetes.io/bootstrapping"] != "" {
		return
	}
	text := fmt.Sprintf("%s %s will not be distributed to clusters, because a Placement's label selector skips RBAC objects that have not opted in. "+
		"To opt in, run `kubectl -n %s label %s %[2]s %[5]s=true`",
		template.GetKind(), template.GetName(), p.Namespace, strings.ToLower(template.GetKind()), v1alpha1.LabelPlace)
	if c.rules.cfg.Places(p, placement.ReferenceOf(template)) {
		c.refuse(text)
	} else {
		c.warn(text)
	}
}
