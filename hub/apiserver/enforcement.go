package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/authorization/authorizerfactory"
	"k8s.io/apiserver/pkg/authorization/union"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	rbacvalidation "k8s.io/component-helpers/auth/rbac/validation"
	rbacauthorizer "k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
	"tripod.dev/tripod/internal/retry"
)

// A hub that an older version has made keeps its wider roles until a person enforces the rules
// of docs/permissions.md. Upstream's reconciliation of roles only ever adds.

const labelAggregateToEdit = "rbac.authorization.k8s.io/aggregate-to-edit"

// widerRules are what roles have only while the rules are not enforced.
var widerRules = map[string][]rbacv1.PolicyRule{
	RoleViewer:   {ownRule([]string{"*"}, reading...)},
	RoleApprover: {ownRule([]string{"*"}, reading...)},
	RoleOperator: {ownRule([]string{"*"}, reading...), ownRule(append(kinds.WrittenBy(kinds.Teams), "recoveryplans"), writing...)},
}

func enforcedBy(system *corev1.Namespace) bool {
	return strings.EqualFold(system.Annotations[v1alpha1.AnnotationAccess], v1alpha1.AccessEnforced)
}

// enforceIfNew enforces the rules in a hub that has no roles yet, and so nobody to be stopped.
func enforceIfNew(ctx context.Context, config *rest.Config) error {
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("cannot create a client for roles: %w", err)
	}
	roles, err := kube.RbacV1().ClusterRoles().List(ctx, metav1.ListOptions{LabelSelector: "kubernetes.io/bootstrapping"})
	if err != nil || len(roles.Items) > 0 {
		return err
	}
	system := corev1apply.Namespace(metav1.NamespaceSystem).WithAnnotations(map[string]string{v1alpha1.AnnotationAccess: v1alpha1.AccessEnforced})
	_, err = kube.CoreV1().Namespaces().Apply(ctx, system, metav1.ApplyOptions{FieldManager: "tripod-hub", Force: true})
	return err
}

// fitted is one of Tripod's roles with the rules enforced or not. Rules that people have added
// stay, unless they are among the wider ones; a role that people have taken over stays whole.
func fitted(live *rbacv1.ClusterRole, wanted rbacv1.ClusterRole, enforced bool) *rbacv1.ClusterRole {
	role, wider := live.DeepCopy(), widerRules[live.Name]
	if role.Annotations[rbacv1.AutoUpdateAnnotationKey] == "false" {
		return role
	}
	if enforced {
		role.Rules = slices.DeleteFunc(role.Rules, func(r rbacv1.PolicyRule) bool { return covers(wider, r) && !covers(wanted.Rules, r) })
		wider = nil
	}
	for _, r := range slices.Concat(wider, wanted.Rules) {
		if !covers(role.Rules, r) {
			role.Rules = append(role.Rules, r)
		}
	}
	if role.Name == RoleTeam { // editors may place only where the rules hold
		delete(role.Labels, labelAggregateToEdit)
		if enforced {
			metav1.SetMetaDataLabel(&role.ObjectMeta, labelAggregateToEdit, "true")
		}
	}
	return role
}

func covers(rules []rbacv1.PolicyRule, r rbacv1.PolicyRule) bool {
	covered, _ := rbacvalidation.Covers(rules, []rbacv1.PolicyRule{r})
	return covered
}

// runRoleFitting keeps the rules of Tripod's ClusterRoles equal to those that the hub's mode of enforcement requires.
func runRoleFitting(ctx context.Context, c *controllerClients) error {
	changed := make(chan struct{}, 1)
	wake := func(object any) {
		if namespace, ok := object.(*corev1.Namespace); ok && namespace.Name != metav1.NamespaceSystem {
			return // fitRoles reads no other
		}
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	for _, informer := range []cache.SharedIndexInformer{c.Core().V1().Namespaces().Informer(), c.Rbac().V1().ClusterRoles().Informer()} {
		if _, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: wake, UpdateFunc: func(_, next any) { wake(next) }}); err != nil {
			return err
		}
	}
	c.with(ctx, func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-changed:
				_ = retry.Until(ctx, 200*time.Millisecond, func() error { return fitRoles(ctx, c) }) // ends only well or with the term
			}
		}
	})
	return nil
}

func fitRoles(ctx context.Context, c *controllerClients) error {
	system, err := c.Core().V1().Namespaces().Lister().Get(metav1.NamespaceSystem)
	if err != nil {
		return err
	}
	for _, wanted := range clusterRoles() {
		live, err := c.Rbac().V1().ClusterRoles().Lister().Get(wanted.Name)
		if err != nil {
			continue // the next start of a member makes it
		}
		if role := fitted(live, wanted, enforcedBy(system)); !equality.Semantic.DeepEqual(role, live) {
			if _, err := c.kube.RbacV1().ClusterRoles().Update(ctx, role, metav1.UpdateOptions{}); err != nil {
				return err
			}
		}
	}
	return nil
}

// EnforcedRBAC judges by the ClusterRoles of this moment, as they are once the rules are enforced.
func (a *Access) EnforcedRBAC() authorizer.Authorizer {
	roles := roleSet{}
	all, _ := a.rights.ClusterRoles().Lister().List(labels.Everything()) // memory never fails
	for _, role := range all {
		roles[role.Name] = role.DeepCopy()
	}
	for _, wanted := range clusterRoles() {
		if live := roles[wanted.Name]; live != nil {
			roles[wanted.Name] = fitted(live, wanted, true)
		}
	}
	for _, role := range roles {
		role.Rules = roles.aggregated(role, sets.New[string]())
	}
	return union.New(authorizerfactory.NewPrivilegedGroups(user.SystemPrivilegedGroup), rbacauthorizer.New(
		&rbacauthorizer.RoleGetter{Lister: a.rights.Roles().Lister()}, &rbacauthorizer.RoleBindingLister{Lister: a.rights.RoleBindings().Lister()},
		roles, &rbacauthorizer.ClusterRoleBindingLister{Lister: a.rights.ClusterRoleBindings().Lister()}))
}

// roleSet has ClusterRoles by name.
type roleSet map[string]*rbacv1.ClusterRole

// GetClusterRole serves upstream's authorizer.
func (s roleSet) GetClusterRole(_ context.Context, name string) (*rbacv1.ClusterRole, error) {
	return cmp.Or(s[name], &rbacv1.ClusterRole{}), nil
}

// aggregated are a role's rules once upstream's controller has gathered them.
func (s roleSet) aggregated(role *rbacv1.ClusterRole, seen sets.Set[string]) []rbacv1.PolicyRule {
	if role.AggregationRule == nil {
		return role.Rules
	}
	seen.Insert(role.Name)
	var rules []rbacv1.PolicyRule
	for _, selecting := range role.AggregationRule.ClusterRoleSelectors {
		selector, err := metav1.LabelSelectorAsSelector(&selecting)
		for _, part := range s {
			if err == nil && !seen.Has(part.Name) && selector.Matches(labels.Set(part.Labels)) {
				rules = append(rules, s.aggregated(part, seen)...)
			}
		}
	}
	return rules
}
