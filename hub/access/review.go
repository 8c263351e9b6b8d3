package access

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

// Review checks the hub's objects as if they were written again under the rules. The hub does not know who
// wrote an object, so it checks each one for every subject that may change it.
func (r *Rules) Review(ctx context.Context) (accessreview.Review, error) {
	if err := r.cfg.Catalog.WaitSynced(ctx); err != nil {
		return accessreview.Review{}, err
	}
	v := &review{rules: r, enforced: r.cfg.Server.EnforcedRBAC(), bound: r.boundSubjects(), hosts: &hostOwners{}, found: sets.New[accessreview.Finding]()}
	for _, resource := range kinds.Resources(func(k kinds.Kind) bool { return k.Access == kinds.Reviewed }) {
		objects, err := r.cfg.Client.Resource(tripod(resource)).List(ctx, metav1.ListOptions{})
		for i := 0; err == nil && i < len(objects.Items); i++ {
			err = v.object(ctx, resource, &objects.Items[i])
		}
		if err != nil {
			return accessreview.Review{}, fmt.Errorf("cannot review %s: %w", resource, err)
		}
	}
	enforced := r.cfg.Server.Enforced()
	for namespace, subjects := range v.bound {
		for _, b := range subjects {
			if !enforced {
				v.lostPermissions(ctx, namespace, b)
				v.serviceAccount(ctx, namespace, b)
			}
		}
	}
	findings := v.found.UnsortedList()
	slices.SortFunc(findings, func(a, b accessreview.Finding) int {
		return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Subject.String(), b.Subject.String()),
			cmp.Compare(a.Grant.String(), b.Grant.String()), cmp.Compare(a.Reason, b.Reason))
	})
	findings = slices.CompactFunc(findings, func(a, b accessreview.Finding) bool { // one reason for a grant is enough
		a.Reason = b.Reason
		return a == b && a.Grant != permission{}
	})
	return accessreview.Review{Enforced: enforced, Findings: findings}, nil
}

// review is one call of Rules.Review.
type review struct {
	rules *Rules
	// enforced is RBAC as it will be once the rules are enforced.
	enforced authorizer.Authorizer
	bound    map[string][]boundSubject
	hosts    *hostOwners
	found    sets.Set[accessreview.Finding]
}

func (v *review) newCheck(s rbacv1.Subject) *check {
	return &check{principal: principal{userOf(s), v.enforced}, rules: v.rules, hosts: v.hosts}
}

// object records what is refused even to an administrator, and then the permissions that each writer
// lacks.
func (v *review) object(ctx context.Context, resource string, object *unstructured.Unstructured) error {
	name := describe(object.GetKind(), object)
	c := v.newCheck(rbacv1.Subject{Kind: rbacv1.GroupKind, Name: user.SystemPrivilegedGroup})
	if err := kindRules[resource](ctx, c, nil, object); err != nil {
		return err
	}
	for _, obstacle := range c.obstacles {
		c.refuse(obstacle)
	}
	for _, refusal := range c.refusals {
		v.found.Insert(accessreview.Finding{Object: name, Reason: refusal.Reason})
	}
	for s := range v.writers(ctx, onTripod("", resource, object.GetNamespace(), object.GetName())) {
		c := v.newCheck(s)
		if err := kindRules[resource](ctx, c, nil, object); err != nil {
			return err
		}
		v.missing(name, s, c)
	}
	if resource != "placements" {
		return nil
	}
	p, err := decode[v1alpha1.Placement](object)
	if err != nil {
		return err
	}
	return v.templates(ctx, p)
}

// templates records the clusters that the writers of a placement's templates may not use.
func (v *review) templates(ctx context.Context, p *v1alpha1.Placement) error {
	for _, selector := range p.Spec.Resources {
		kind := schema.FromAPIVersionAndKind(selector.APIVersion, selector.Kind)
		resource, _, err := v.rules.resourceOf(kind)
		if err != nil {
			return err
		}
		if resource.ClusterWide {
			continue
		}
		for s := range v.writers(ctx, permission{Group: resource.Group, Resource: resource.Resource, Namespace: p.Namespace, Name: selector.Name}) {
			c := v.newCheck(s)
			requireDestinations(ctx, c, p)
			v.missing(describe("Placement", p), s, c)
		}
	}
	return nil
}

func (v *review) missing(object string, s rbacv1.Subject, c *check) {
	for _, refusal := range c.refusals {
		if refusal.Grant != (permission{}) {
			v.found.Insert(accessreview.Finding{Object: object, Subject: s, Reason: strings.TrimSuffix(refusal.Reason, ","), Grant: refusal.Grant})
		}
	}
}

// writers returns the subjects that may change an object, both today and under the rules.
func (v *review) writers(ctx context.Context, object permission) sets.Set[rbacv1.Subject] {
	writers := sets.New[rbacv1.Subject]()
	for _, b := range slices.Concat(v.bound[""], v.bound[object.Namespace]) {
		for _, object.Verb = range []string{"patch", "update"} {
			if v.today(b).may(ctx, object) && v.newCheck(b.subject).may(ctx, object) {
				writers.Insert(b.subject)
			}
		}
	}
	return writers
}

func (v *review) today(b boundSubject) principal {
	return principal{userOf(b.subject), v.rules.cfg.Server.RBAC()}
}

// lostPermissions records what a binding's role grants only until the rules are enforced.
func (v *review) lostPermissions(ctx context.Context, namespace string, b boundSubject) {
	role, err := v.rules.cfg.Server.Rights().ClusterRoles().Lister().Get(b.role)
	if err != nil {
		return // a Role does not change
	}
	c := v.newCheck(b.subject)
	for _, r := range permissionsOf(role.Rules, namespace) {
		permissions := []permission{r}
		if r.Resource == rbacv1.ResourceAll { // only the gateway's routes are lost
			permissions = []permission{onTripod("get", "applications/proxy", namespace, ""), onTripod("get", "clusters/proxy", "", "")}
		}
		for _, had := range permissions {
			if r.Group == v1alpha1.GroupVersion.Group && v.today(b).may(ctx, had) {
				c.require(ctx, had, "role "+b.role+" no longer grants this permission once the access rules are enforced")
			}
		}
	}
	v.missing(b.binding, b.subject, c)
}

// serviceAccount records what changes for a service account of the hub, or a group of them.
func (v *review) serviceAccount(ctx context.Context, namespace string, b boundSubject) {
	name := cmp.Or(userOf(b.subject).GetName(), b.subject.Name)
	if v1alpha1.InClusters(name) == name {
		return
	}
	note := func(reason string) {
		v.found.Insert(accessreview.Finding{Object: b.binding, Subject: b.subject, Reason: reason})
	}
	routes := []permission{onTripod("get", "applications/proxy", namespace, "")}
	for _, cluster := range v.rules.cfg.Catalog.Clusters() {
		routes = append(routes, onTripod("get", "clusters/proxy", "", cluster.Name))
	}
	if slices.ContainsFunc(routes, func(route permission) bool { return v.today(b).may(ctx, route) }) {
		note(fmt.Sprintf("after `tripodctl access enforce`, clusters will see this service account's requests through the hub as %s. "+
			"To keep the account's access, add that name to the clusters' role bindings",
			v1alpha1.InClusters(name)))
	}
	if namespace == "" && v.today(b).may(ctx, onTripod("approve", "recoveryruns", "", "")) {
		note(serviceAccountRefusal("this account"))
	}
}
