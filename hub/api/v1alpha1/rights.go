package v1alpha1

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

// LabelPlace with the value "true" says of a role or binding of the hub that it is meant
// for clusters. Without it one is placed only by its name or as a part of a release, so that
// the hub's own rights stay in the hub. On a cluster's own role the label lets placed bindings
// name that role.
const LabelPlace = "tripod.dev/place"

// LabelRelease is the label by which charts mark the objects of one release.
const LabelRelease = "app.kubernetes.io/instance"

// LabelAggregateToAgent adds a ClusterRole of a cluster to the agent's rights there.
const LabelAggregateToAgent = "tripod.dev/aggregate-to-agent"

// VerbPlace is the right, in the hub, to give clusters an object that is in no namespace: to write
// placements that select the object, and to write the object while one does or it carries LabelPlace.
const VerbPlace = "place"

// GroupRights is the API group of roles and bindings.
const GroupRights = "rbac.authorization.k8s.io"

// AnnotationClusterWide is written by the hub on a Placement: the kinds without a namespace for
// which the placement's author had VerbPlace, as KIND.GROUP, separated by commas.
const AnnotationClusterWide = "tripod.dev/cluster-wide"

// MayPlaceClusterWide is true for a kind in AnnotationClusterWide.
func (p *Placement) MayPlaceClusterWide(kind schema.GroupKind) bool {
	return slices.Contains(strings.Split(p.Annotations[AnnotationClusterWide], ","), kind.String())
}

// PlacesLabelledRights is true where a placement selects a kind by the rule for people's rights:
// in NamespaceSystem, by name, and only objects with LabelPlace.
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

// RolesOfEveryCluster are those that Kubernetes makes for people.
var RolesOfEveryCluster = []string{"admin", "cluster-admin", "edit", "view"}

// ReservedRights tells of a name whether a ClusterRole or ClusterRoleBinding that is
// called so belongs to Kubernetes or to Tripod in every cluster, and cannot be placed.
func ReservedRights(name string) bool {
	return slices.Contains(RolesOfEveryCluster, name) || strings.HasPrefix(name, "system:") || strings.HasPrefix(name, "tripod")
}

// VerbRunJobs is the right to have a RecoveryPlan of a name run Jobs in clusters:
// they are made with the rights of the clusters' agents, not of who wrote the plan.
const VerbRunJobs = "runjobs"

// ReservedNamespace is true for namespaces of clusters in which no Job of a plan
// runs: what is there has rights over the whole cluster.
func ReservedNamespace(name string) bool {
	return name == NamespaceSystem || strings.HasPrefix(name, "kube-")
}
