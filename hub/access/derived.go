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
	"tripod.dev/tripod/internal/release/releaseorder/report"
)

// Allows grants the permissions that derive from others, for a request that RBAC has not allowed. Runs are
// cluster-scoped and their evidence is in tripod-system, and a team has permissions in neither.
func (r *Rules) Allows(ctx context.Context, request authorizer.Attributes) bool {
	p := principal{request.GetUser(), r.cfg.Server.RBAC()}
	if !request.IsResourceRequest() {
		// A search authorizes each object that it finds.
		searches := search.IsRoute(request.GetPath()) && slices.Contains(p.user.GetGroups(), user.AllAuthenticated)
		return request.GetVerb() == "get" && (searches || request.GetPath() == accessreview.OwnPath && r.anywhere(ctx, p, "list", "applications"))
	}
	resource := schema.GroupResource{Group: request.GetAPIGroup(), Resource: path.Join(request.GetResource(), request.GetSubresource())}
	runs := resource == v1alpha1.Resource("recoveryruns")
	switch {
	case resource == corev1.Resource("configmaps") && request.GetNamespace() == v1alpha1.NamespaceSystem && request.GetVerb() == "get":
		return r.readsEvidence(ctx, p, request.GetName())
	case resource == v1alpha1.Resource("terminalsessions/log"):
		// A member fetches a recording for a user whom it has authorized.
		return request.GetVerb() == "get" && slices.Contains(p.user.GetGroups(), identity.OrganisationMembers)
	case resource == v1alpha1.Resource("applicationhistories") && request.IsReadOnly():
		// The compliance report must keep working for a custom role that predates this kind.
		return p.may(ctx, onTripod(request.GetVerb(), "applications", request.GetNamespace(), request.GetName()))
	case runs && request.IsReadOnly():
		return r.readsRuns(ctx, p, request)
	case resource == v1alpha1.Resource("approvals") && request.GetVerb() == "create" && r.anywhere(ctx, p, "approve", "releaseorders"):
		return true // Admission checks whose order the user approves.
	case (runs || resource == v1alpha1.Resource("approvals")) && request.GetVerb() == "create":
		// Admission checks whose application the run moves.
		return r.cfg.Server.Enforced() && r.anywhere(ctx, p, v1alpha1.VerbMove, "applications")
	}
	return false
}

// readsRuns authorizes a read of runs in their application's namespace.
func (r *Rules) readsRuns(ctx context.Context, p principal, request authorizer.Attributes) bool {
	requirements, _ := request.GetFieldSelector()
	for _, required := range requirements {
		if required.Field == v1alpha1.FieldRunNamespace && required.Operator != selection.NotEquals {
			return p.may(ctx, onTripod(request.GetVerb(), "recoveryruns", required.Value, ""))
		}
	}
	if request.GetName() == "" || !r.anywhere(ctx, p, request.GetVerb(), "recoveryruns") {
		return false
	}
	run, err := get[v1alpha1.RecoveryRun](ctx, r, tripod("recoveryruns"), "", request.GetName())
	if run != nil {
		return p.may(ctx, onTripod(request.GetVerb(), "recoveryruns", run.Spec.Application.Namespace, run.Name))
	}
	// kubectl apply must be able to learn that one of the team's names is free.
	namespace, _, _ := strings.Cut(request.GetName(), ".")
	return err == nil && p.may(ctx, onTripod(request.GetVerb(), "recoveryruns", namespace, request.GetName()))
}

// readsEvidence lets the reader of a run or a ReleaseOrder read and verify its evidence, and lets the reader of all runs read the
// heads of the audit logs.
func (r *Rules) readsEvidence(ctx context.Context, p principal, configMap string) bool {
	if order, ok := report.OrderOf(configMap); ok {
		return p.may(ctx, onTripod("get", "releaseorders", order.Namespace, order.Name))
	}
	name, ofRun := r.cfg.EvidenceOf(configMap)
	switch key := configMap == r.cfg.EvidenceKey; {
	case !ofRun && !key && configMap != audittrail.ConfigMap:
		return false
	case p.may(ctx, onTripod("get", "recoveryruns", "", name)):
		return true
	case key:
		return r.anywhere(ctx, p, "get", "recoveryruns") || r.anywhere(ctx, p, "get", "releaseorders")
	}
	run, _ := get[v1alpha1.RecoveryRun](ctx, r, tripod("recoveryruns"), "", name)
	return run != nil && p.may(ctx, onTripod("get", "recoveryruns", run.Spec.Application.Namespace, name))
}

func (r *Rules) anywhere(ctx context.Context, p principal, verb, resource string) bool {
	return p.may(ctx, onTripod(verb, resource, "", "")) || len(r.namespacesWith(ctx, p, verb, resource)) > 0
}

// namespacesWith returns the sorted namespaces in which a RoleBinding gives the user a permission.
func (r *Rules) namespacesWith(ctx context.Context, p principal, verb, resource string) []string {
	bindings, _ := r.cfg.Server.Rights().RoleBindings().Lister().List(labels.Everything()) // a lister never fails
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
