package access

import (
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// policy holds the RBAC objects of the hub or of one cluster.
type policy struct {
	// source is "the hub" or "cluster NAME".
	source              string
	clusterRoles        []rbacv1.ClusterRole
	clusterRoleBindings []rbacv1.ClusterRoleBinding
	roles               []rbacv1.Role
	roleBindings        []rbacv1.RoleBinding
}

// action is the action to authorize.
type action struct {
	verb, group, resource, subresource, namespace, name string
}

func (a action) String() string {
	text := a.verb + " " + a.resource
	if a.subresource != "" {
		text += "/" + a.subresource
	}
	if a.group != "" {
		text += "." + a.group
	}
	if a.name != "" {
		text += " " + a.name
	}
	if a.namespace != "" {
		text += " in namespace " + a.namespace
	}
	return text
}

// grant is one source of a permission: a binding, its role, and the role's rule.
type grant struct {
	subject rbacv1.Subject
	binding string
	role    string
	rule    int
	text    string
}

func (r grant) String() string {
	return fmt.Sprintf("%s grants %s, whose rule %d allows %s", r.binding, r.role, r.rule+1, r.text)
}

// allows matches a rule as k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac does.
func allows(rule rbacv1.PolicyRule, a action) bool {
	resource := a.resource
	if a.subresource != "" {
		resource += "/" + a.subresource
	}
	has := func(list []string, values ...string) bool {
		return slices.ContainsFunc(values, func(v string) bool { return slices.Contains(list, v) })
	}
	return has(rule.Verbs, a.verb, rbacv1.VerbAll) && has(rule.APIGroups, a.group, rbacv1.APIGroupAll) &&
		(has(rule.Resources, resource, rbacv1.ResourceAll) || a.subresource != "" && has(rule.Resources, "*/"+a.subresource)) &&
		(len(rule.ResourceNames) == 0 || a.name != "" && slices.Contains(rule.ResourceNames, a.name))
}

// grants returns every grant that allows the action, for any subject.
func (r policy) grants(a action) []grant {
	var all []grant
	add := func(binding string, subjects []rbacv1.Subject, ref rbacv1.RoleRef, namespace string) {
		role, rules := r.role(ref, namespace)
		for i, rule := range rules {
			if !allows(rule, a) {
				continue
			}
			for _, subject := range subjects {
				if subject.Kind == rbacv1.ServiceAccountKind && subject.Namespace == "" {
					subject.Namespace = namespace
				}
				all = append(all, grant{subject, binding, role, i, describe(rule)})
			}
			return // one rule is enough as an explanation
		}
	}
	for _, b := range r.clusterRoleBindings {
		add("ClusterRoleBinding "+b.Name, b.Subjects, b.RoleRef, "")
	}
	for _, b := range r.roleBindings {
		if a.namespace != "" && b.Namespace == a.namespace {
			add("RoleBinding "+b.Namespace+"/"+b.Name, b.Subjects, b.RoleRef, b.Namespace)
		}
	}
	return all
}

func (r policy) role(ref rbacv1.RoleRef, namespace string) (string, []rbacv1.PolicyRule) {
	if ref.Kind == "ClusterRole" {
		for _, role := range r.clusterRoles {
			if role.Name == ref.Name {
				return "ClusterRole " + role.Name, role.Rules
			}
		}
		return "", nil
	}
	for _, role := range r.roles {
		if role.Name == ref.Name && role.Namespace == namespace {
			return "Role " + role.Namespace + "/" + role.Name, role.Rules
		}
	}
	return "", nil
}

func describe(rule rbacv1.PolicyRule) string {
	var groups []string
	for _, g := range rule.APIGroups {
		groups = append(groups, strings.ReplaceAll(`"`+g+`"`, `""`, "core"))
	}
	text := fmt.Sprintf("%s on %s in API group %s", strings.Join(rule.Verbs, ","), strings.Join(rule.Resources, ","), strings.Join(groups, ","))
	if len(rule.ResourceNames) > 0 {
		text += " named " + strings.Join(rule.ResourceNames, ",")
	}
	return text
}

// identity is a user as RBAC sees it.
type identity struct {
	user   string
	groups []string
}

// matches reports whether a binding's subject matches the user. Every authenticated user is in
// system:authenticated.
func (w identity) matches(subject rbacv1.Subject) bool {
	switch subject.Kind {
	case rbacv1.UserKind:
		return subject.Name == w.user
	case rbacv1.GroupKind:
		return slices.Contains(w.groups, subject.Name) || slices.Contains(w.implied(), subject.Name)
	case rbacv1.ServiceAccountKind:
		return w.user == "system:serviceaccount:"+subject.Namespace+":"+subject.Name
	}
	return false
}

func (w identity) implied() []string {
	groups := []string{"system:authenticated"}
	if rest, ok := strings.CutPrefix(w.user, "system:serviceaccount:"); ok {
		namespace, _, _ := strings.Cut(rest, ":")
		groups = append(groups, "system:serviceaccounts", "system:serviceaccounts:"+namespace)
	}
	return groups
}

// inClusters returns the identity that the gateway presents to clusters.
func (w identity) inClusters() identity {
	arrived := identity{user: v1alpha1.InClusters(w.user)}
	for _, group := range slices.Concat(w.groups, w.implied()) {
		arrived.groups = append(arrived.groups, v1alpha1.InClusters(group))
	}
	return arrived
}

// explain returns the grants that allow the user's action, or nothing if it is denied.
func (r policy) explain(w identity, a action) []string {
	var lines []string
	if slices.Contains(w.groups, "system:masters") {
		lines = append(lines, "group system:masters has every permission, regardless of RBAC bindings")
	}
	for _, found := range r.grants(a) {
		if w.matches(found.subject) {
			lines = append(lines, subjectText(found.subject)+": "+found.String())
		}
	}
	return lines
}

func subjectText(s rbacv1.Subject) string {
	if s.Kind == rbacv1.ServiceAccountKind {
		return "service account " + s.Namespace + "/" + s.Name
	}
	return strings.ToLower(s.Kind) + " " + s.Name
}
