package access

import (
	"context"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/audittrail"
	"tripod.dev/tripod/hub/api/search"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/hub/identity"
)

// Allows gives the rights that follow from others, for a request that RBAC has not allowed. Runs
// are in no namespace, and their evidence is in tripod-system; a team has rights in neither place.
func (r *Rules) Allows(ctx context.Context, asked authorizer.Attributes) bool {
	p := person{asked.GetUser(), r.cfg.Server.RBAC()}
	if !asked.IsResourceRequest() {
		// A search judges each object that it finds.
		searches := search.IsRoute(asked.GetPath()) && slices.Contains(p.user.GetGroups(), user.AllAuthenticated)
		return asked.GetVerb() == "get" && (searches || asked.GetPath() == accessreview.OwnPath && r.anywhere(ctx, p, "list", "applications"))
	}
	resource := schema.GroupResource{Group: asked.GetAPIGroup(), Resource: path.Join(asked.GetResource(), asked.GetSubresource())}
	runs := resource == v1alpha1.Resource("recoveryruns")
	switch {
	case resource == corev1.Resource("configmaps") && asked.GetNamespace() == v1alpha1.NamespaceSystem && asked.GetVerb() == "get":
		return r.readsEvidence(ctx, p, asked.GetName())
	case resource == v1alpha1.Resource("terminalsessions/log"):
		// A member fetches a recording for a person whom it has judged.
		return asked.GetVerb() == "get" && slices.Contains(p.user.GetGroups(), identity.OrganisationMembers)
	case runs && asked.IsReadOnly():
		return r.readsRuns(ctx, p, asked)
	case (runs || resource == v1alpha1.Resource("approvals")) && asked.GetVerb() == "create":
		// Admission sees whose the run is.
		return r.cfg.Server.Enforced() && r.anywhere(ctx, p, v1alpha1.VerbMove, "applications")
	}
	return false
}

// readsRuns judges a read of runs in the namespace of their application.
func (r *Rules) readsRuns(ctx context.Context, p person, asked authorizer.Attributes) bool {
	requirements, _ := asked.GetFieldSelector()
	for _, required := range requirements {
		if required.Field == v1alpha1.FieldRunNamespace && required.Operator != selection.NotEquals {
			return p.may(ctx, onTripod(asked.GetVerb(), "recoveryruns", required.Value, ""))
		}
	}
	if asked.GetName() == "" || !r.anywhere(ctx, p, asked.GetVerb(), "recoveryruns") {
		return false
	}
	run, err := get[v1alpha1.RecoveryRun](ctx, r, tripod("recoveryruns"), "", asked.GetName())
	if run != nil {
		return p.may(ctx, onTripod(asked.GetVerb(), "recoveryruns", run.Spec.Application.Namespace, run.Name))
	}
	// kubectl apply must learn that a name of the team's is free.
	namespace, _, _ := strings.Cut(asked.GetName(), ".")
	return err == nil && p.may(ctx, onTripod(asked.GetVerb(), "recoveryruns", namespace, asked.GetName()))
}

// readsEvidence lets the reader of a run read and verify its evidence, and the reader of all runs
// the heads of the audit logs.
func (r *Rules) readsEvidence(ctx context.Context, p person, configMap string) bool {
	name, ofRun := r.cfg.EvidenceOf(configMap)
	switch key := configMap == r.cfg.EvidenceKey; {
	case !ofRun && !key && configMap != audittrail.ConfigMap:
		return false
	case p.may(ctx, onTripod("get", "recoveryruns", "", name)):
		return true
	case key:
		return r.anywhere(ctx, p, "get", "recoveryruns")
	}
	run, _ := get[v1alpha1.RecoveryRun](ctx, r, tripod("recoveryruns"), "", name)
	return run != nil && p.may(ctx, onTripod("get", "recoveryruns", run.Spec.Application.Namespace, name))
}

func (r *Rules) anywhere(ctx context.Context, p person, verb, resource string) bool {
	return p.may(ctx, onTripod(verb, resource, "", "")) || len(r.namespacesWith(ctx, p, verb, resource)) > 0
}

// namespacesWith are those in which a RoleBinding gives a person a right, sorted.
func (r *Rules) namespacesWith(ctx context.Context, p person, verb, resource string) []string {
	bindings, _ := r.cfg.Server.Rights().RoleBindings().Lister().List(labels.Everything()) // memory never fails
	bound := sets.New[string]()
	for _, binding := range bindings {
		if slices.ContainsFunc(binding.Subjects, func(s rbacv1.Subject) bool {
			return s.Kind == rbacv1.GroupKind && slices.Contains(p.user.GetGroups(), s.Name) || userOf(qualified(s, binding.Namespace)).GetName() == p.user.GetName()
		}) {
			bound.Insert(binding.Namespace)
		}
	}
	return slices.DeleteFunc(sets.List(bound), func(namespace string) bool { return !p.may(ctx, onTripod(verb, resource, namespace, "")) })
}
