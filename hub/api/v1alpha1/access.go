package v1alpha1

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Annotations, labels and RBAC verbs of the access rules in docs/permissions.md.
const (
	// AnnotationAccess on the hub's kube-system namespace is set to AccessEnforced to reject requests that violate the
	// access rules. Without that value, as on a hub created by an older version, a violation only causes a warning.
	AnnotationAccess = "tripod.dev/access"
	AccessEnforced   = "Enforced"

	// VerbUse on a Cluster, granted in a namespace, is the permission to run that namespace's objects in the cluster.
	VerbUse = "use"
	// VerbMove on applications is the permission to request runs for them, without a permission on all runs.
	VerbMove = "move"
	// VerbRedirect on a Cluster is the permission to set the address of its API server.
	VerbRedirect = "redirect"

	// AnnotationClusters is set by the hub on a Placement that was validated against the access rules. It lists the
	// clusters that the author may use, separated by commas, or is AllClusters.
	AnnotationClusters = "tripod.dev/clusters"
	AllClusters        = "*"
	// AnnotationJudged is set by the hub on a RecoveryPlan that was validated against the access rules.
	AnnotationJudged = "tripod.dev/judged"

	// AnnotationHosts on a hub namespace reserves DNS names, with their subdomains, for the GlobalServices of that
	// namespace. The names are separated by commas.
	AnnotationHosts = "tripod.dev/hosts"
	// AnnotationRequiredApprovals on a hub namespace is the number of users, from 1 to 16, who must approve each release
	// in that namespace. Changing it requires the cluster-wide verb mandate on releaseorders.
	AnnotationRequiredApprovals = "tripod.dev/required-approvals"
	// LabelHubNamespace on a cluster's namespace opts it in to being managed from the hub namespace of the same name.
	// The value is the UID of the hub namespace, or "true" to accept any UID.
	LabelHubNamespace = "tripod.dev/hub-namespace"
)

// Judged is true for a placement that was validated against the access rules. Other placements keep working as they
// were accepted.
func (p *Placement) Judged() bool { return metav1.HasAnnotation(p.ObjectMeta, AnnotationClusters) }

// MayUse is false for a cluster that the placement's author had no permission to use.
func (p *Placement) MayUse(cluster string) bool {
	usable := p.Annotations[AnnotationClusters]
	return !p.Judged() || usable == AllClusters || slices.Contains(strings.Split(usable, ","), cluster)
}

// Judged is true for a plan that was validated against the access rules. Other plans keep working as they were
// accepted.
func (p *RecoveryPlan) Judged() bool { return metav1.HasAnnotation(p.ObjectMeta, AnnotationJudged) }

// HubNamespace is a namespace of the hub. UID is empty if the hub has none of that name.
// +kubebuilder:object:generate=false
type HubNamespace struct {
	Name string
	UID  types.UID
}

// Has reports whether the labels of a cluster's namespace of the same name opt it in to n.
func (n HubNamespace) Has(labels map[string]string) bool {
	to := labels[LabelHubNamespace]
	return strings.EqualFold(to, "true") || to != "" && strings.EqualFold(to, string(n.UID))
}

// Refusal explains why n may not manage a cluster's namespace, and how to opt that namespace in.
func (n HubNamespace) Refusal(labels map[string]string) string {
	whose, to := "is not opted in to management by the hub", string(n.UID)
	if labels[LabelHubNamespace] != "" {
		whose = "is opted in to another hub, or the hub's namespace of that name was re-created after the opt-in"
	}
	if to == "" {
		to = "true"
	}
	return fmt.Sprintf("namespace %s %s. To let this hub manage everything in it, run in that cluster: `kubectl label namespace %[1]s %[3]s=%[4]s --overwrite`",
		n.Name, whose, LabelHubNamespace, to)
}

// InClusters is the name that a hub user or group has in the clusters. Service accounts are renamed, so that they do
// not get the permissions of a cluster's service accounts of the same names.
func InClusters(name string) string {
	if rest, ok := strings.CutPrefix(name, "system:serviceaccount"); ok {
		return "tripod:serviceaccount" + rest
	}
	return name
}
