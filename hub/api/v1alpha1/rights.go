package v1alpha1

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// LabelPlace with the value "true" marks a role or binding in the hub as meant for clusters. Without it, a role or
// binding is placed only if it is selected by name or as part of a release, so that the hub's own permissions stay in
// the hub. On a cluster's own role, the label allows placed bindings to refer to that role.
const LabelPlace = "tripod.dev/place"

// LabelRelease is the label by which charts mark the objects of one release.
const LabelRelease = "app.kubernetes.io/instance"

// LabelAggregateToAgent adds a ClusterRole in a cluster to the permissions of that cluster's agent.
const LabelAggregateToAgent = "tripod.dev/aggregate-to-agent"

// VerbPlace is the hub permission to place a cluster-scoped object. It is required to write placements that select the
// object, and to write the object while a placement selects it or it has LabelPlace.
const VerbPlace = "place"

// GroupRights is the API group of roles and bindings.
const GroupRights = "rbac.authorization.k8s.io"

// AnnotationClusterWide is set by the hub on a Placement. It lists the cluster-scoped kinds for which the author had
// the verb place, as KIND.GROUP separated by commas.
const AnnotationClusterWide = "tripod.dev/cluster-wide"

// MayPlaceClusterWide is true for a kind in AnnotationClusterWide.
func (p *Placement) MayPlaceClusterWide(kind schema.GroupKind) bool {
	return slices.Contains(strings.Split(p.Annotations[AnnotationClusterWide], ","), kind.String())
}

// PlacesLabelledRights is true if a placement selects a kind under the rule for users' cluster-wide permissions: in
// NamespaceSystem, by name, and only objects with LabelPlace.
func (p *Placement) PlacesLabelledRights(kind schema.GroupKind) bool {
	return p.Namespace == NamespaceSystem && ClusterWideRights(kind.Group, kind.Kind)
}

// NeverPlaced is true for the kinds that mean something in the hub alone.
func NeverPlaced(kind schema.GroupKind) bool {
	return kind.Group == GroupVersion.Group || kind.String() == "Namespace" || kind.String() == "CertificateSigningRequest.certificates.k8s.io"
}

// ClusterWideRights is true for ClusterRoles and their bindings.
func ClusterWideRights(group, kind string) bool {
	return group == GroupRights && (kind == "ClusterRole" || kind == "ClusterRoleBinding")
}

// RolesOfEveryCluster are the user-facing ClusterRoles that Kubernetes creates.
var RolesOfEveryCluster = []string{"admin", "cluster-admin", "edit", "view"}

// ReservedRights reports whether a ClusterRole or ClusterRoleBinding name belongs to Kubernetes or Tripod in every
// cluster. Such an object cannot be placed.
func ReservedRights(name string) bool {
	return slices.Contains(RolesOfEveryCluster, name) || strings.HasPrefix(name, "system:") || strings.HasPrefix(name, "tripod")
}

// VerbRunJobs is the permission to make the named RecoveryPlan run Jobs in clusters. The Jobs are created with the
// permissions of the clusters' agents, not those of the plan's author.
const VerbRunJobs = "runjobs"

// ReservedNamespace is true for the namespaces in which a plan may not run Jobs, because their service accounts have
// cluster-wide permissions.
func ReservedNamespace(name string) bool {
	return name == NamespaceSystem || strings.HasPrefix(name, "kube-")
}
