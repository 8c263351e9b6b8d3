package apiserver

import (
	certificatesv1 "k8s.io/api/certificates/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	genericapiserver "k8s.io/apiserver/pkg/server"
	rbacrest "k8s.io/kubernetes/pkg/registry/rbac/rest"
	"k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy"

	"tripod.dev/tripod/hub/api/accessreview"
	"tripod.dev/tripod/hub/api/jointoken"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/kinds"
)

// Cluster roles that every hub has.
const (
	RoleAgent       = "tripod:agent"
	RoleJoin        = "tripod:join"
	RoleViewer      = "tripod:viewer"
	RoleOperator    = "tripod:operator"
	RoleApprover    = "tripod:approver"
	RoleAuditor     = "tripod:auditor"
	RoleTeam        = "tripod:team"
	RolePlanOwner   = "tripod:plan-owner"
	RoleBreakGlass  = "tripod:break-glass"
	RoleAllClusters = "tripod:use-all-clusters"
)

// groupAgents is the organisation in the agents' certificates.
const groupAgents = "tripod:agents"

// ensureRoles reconciles upstream's roles and Tripod's, as upstream's own hook
// does with upstream's alone.
func ensureRoles(hook genericapiserver.PostStartHookContext) error {
	if err := enforceIfNew(hook, hook.LoopbackClientConfig); err != nil {
		return err
	}
	policy := &rbacrest.PolicyData{
		ClusterRoles:               append(append(bootstrappolicy.ClusterRoles(), bootstrappolicy.ControllerRoles()...), clusterRoles()...),
		ClusterRoleBindings:        append(append(bootstrappolicy.ClusterRoleBindings(), bootstrappolicy.ControllerRoleBindings()...), clusterRoleBindings()...),
		Roles:                      bootstrappolicy.NamespaceRoles(),
		RoleBindings:               bootstrappolicy.NamespaceRoleBindings(),
		ClusterRolesToAggregate:    bootstrappolicy.ClusterRolesToAggregate(),
		ClusterRoleBindingsToSplit: bootstrappolicy.ClusterRoleBindingsToSplit(),
	}
	return policy.EnsureRBACPolicy()(hook)
}

func clusterRoles() []rbacv1.ClusterRole {
	// A certificate holds nothing secret, and clients wait for one with
	// client-go's list and watch of a single name: system:node-bootstrapper.
	requests := rule(certificatesv1.GroupName, []string{"certificatesigningrequests"}, "create", "get", "list", "watch")
	return []rbacv1.ClusterRole{
		role(RoleAgent, nil, requests),
		role(RoleJoin, nil, requests),
		role(RoleViewer, map[string]string{"rbac.authorization.k8s.io/aggregate-to-view": "true"}, viewerRules()...),
		role(RoleAuditor, nil, append(viewerRules(),
			rule(rbacv1.GroupName, []string{"roles", "rolebindings", "clusterroles", "clusterrolebindings"}, reading...),
			rbacv1.PolicyRule{NonResourceURLs: []string{accessreview.Path, "/audit/events"}, Verbs: []string{"get"}},
			ownRule([]string{"terminalsessions", "terminalsessions/log"}, reading...),
		)...),
		role(RoleOperator, nil, append(viewerRules(),
			ownRule(kinds.WrittenBy(kinds.Operators), writing...),
			ownRule([]string{"recoveryruns"}, "create", "patch", "update"),
			// To pause or abort a release. Resuming it requires permissions on its Placements.
			ownRule([]string{"releaseorders"}, "patch"),
			// To withdraw what they asked for; see stamp.
			ownRule([]string{"approvals"}, "create"),
		)...),
		role(RoleApprover, nil, append(viewerRules(),
			ownRule([]string{"approvals"}, "create"),
			ownRule([]string{"recoveryruns", "releaseorders"}, "approve"),
			ownRule([]string{"terminalsessions", "terminalsessions/log"}, reading...),
			ownRule([]string{"terminalsessions/approve", "terminalsessions/end"}, "create"),
		)...),
		role(RolePlanOwner, nil, append(viewerRules(),
			ownRule([]string{"recoveryplans"}, append([]string{v1alpha1.VerbMandate}, writing...)...),
			ownRule([]string{"keyspaces"}, v1alpha1.VerbMandate),
		)...),
		role(RoleBreakGlass, nil, ownRule([]string{"recoveryruns", "releaseorders"}, v1alpha1.VerbBreakGlass)),
		role(RoleTeam, nil, teamRules()...),
		role(RoleAllClusters, nil, ownRule([]string{"clusters"}, v1alpha1.VerbUse)),
	}
}

var (
	reading = []string{"get", "list", "watch"}
	writing = []string{"create", "update", "patch", "delete"}
)

// viewerRules name each kind: "*" would include the ways through the gateway.
func viewerRules() []rbacv1.PolicyRule {
	return []rbacv1.PolicyRule{
		ownRule(append(kinds.Resources(func(k kinds.Kind) bool { return !k.Confidential }), "members", "*/status"), reading...),
		rule("", []string{"events"}, reading...),
	}
}

func teamRules() []rbacv1.PolicyRule {
	return append(viewerRules(),
		ownRule(kinds.WrittenBy(kinds.Teams), writing...),
		ownRule([]string{"applications"}, v1alpha1.VerbMove),
		ownRule([]string{"applications/proxy"}, append([]string{"get"}, writing...)...),
	)
}

func ownRule(resources []string, verbs ...string) rbacv1.PolicyRule {
	return rule(v1alpha1.GroupVersion.Group, resources, verbs...)
}

func clusterRoleBindings() []rbacv1.ClusterRoleBinding {
	return []rbacv1.ClusterRoleBinding{
		binding(RoleAgent, groupAgents),
		binding(RoleJoin, jointoken.Group),
	}
}

func role(name string, labels map[string]string, rules ...rbacv1.PolicyRule) rbacv1.ClusterRole {
	all := map[string]string{"kubernetes.io/bootstrapping": "rbac-defaults"}
	for key, value := range labels {
		all[key] = value
	}
	return rbacv1.ClusterRole{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: all, Annotations: map[string]string{rbacv1.AutoUpdateAnnotationKey: "true"}},
		Rules:      rules,
	}
}

func rule(group string, resources []string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources, Verbs: verbs}
}

func binding(role, group string) rbacv1.ClusterRoleBinding {
	return rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{
			Name:        role,
			Labels:      map[string]string{"kubernetes.io/bootstrapping": "rbac-defaults"},
			Annotations: map[string]string{rbacv1.AutoUpdateAnnotationKey: "true"},
		},
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects: []rbacv1.Subject{{Kind: rbacv1.GroupKind, APIGroup: rbacv1.GroupName, Name: group}},
	}
}
