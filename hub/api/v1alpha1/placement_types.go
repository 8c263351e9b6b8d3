package v1alpha1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Placement deploys templates to clusters. A template is an ordinary Kubernetes object, such as a Deployment, that is
// stored in the hub.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=pl
// +kubebuilder:printcolumn:name="Strategy",type=string,JSONPath=`.spec.replicas.strategy`
// +kubebuilder:printcolumn:name="Scheduled",type=string,JSONPath=`.status.conditions[?(@.type=="Scheduled")].status`
// +kubebuilder:printcolumn:name="Applied",type=string,JSONPath=`.status.conditions[?(@.type=="Applied")].status`
// +kubebuilder:printcolumn:name="Healthy",type=string,JSONPath=`.status.conditions[?(@.type=="Healthy")].status`
// +kubebuilder:printcolumn:name="Clusters",type=string,JSONPath=`.status.clusterNames`
// +kubebuilder:printcolumn:name="Release",type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Released")].reason`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Placement struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec selects templates and clusters.
	Spec PlacementSpec `json:"spec"`
	// Status shows the selected clusters and the state of the objects in them.
	Status PlacementStatus `json:"status,omitempty"`
}

// PlacementList is a list of Placements.
//
// +kubebuilder:object:root=true
type PlacementList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Placement `json:"items"`
}

func init() { register(&Placement{}, &PlacementList{}) }

// PlacementSpec selects templates and clusters.
type PlacementSpec struct {
	// Resources selects the templates, which are in the Placement's namespace or cluster-scoped. Selecting
	// cluster-scoped objects requires the RBAC verb place.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=512
	Resources []ResourceSelector `json:"resources"`
	// Clusters selects the candidate clusters. If it is empty, all accepted clusters that the Placement's author may
	// use are candidates.
	Clusters ClusterSelector `json:"clusters,omitempty"`
	// Spread limits how many regions, centers and clusters are used.
	// +kubebuilder:validation:MaxItems=4
	Spread []SpreadConstraint `json:"spread,omitempty"`
	// Replicas says how many replicas run in each cluster.
	Replicas ReplicaPolicy `json:"replicas,omitempty"`
	// Overrides patch the objects for particular clusters. They are applied in order.
	// +kubebuilder:validation:MaxItems=64
	Overrides []Override `json:"overrides,omitempty"`
	// WhenLost says what happens to the replicas of a lost cluster: Keep leaves them assigned to it, and Move reassigns
	// them to other clusters. Nothing is deleted in the lost cluster.
	// +kubebuilder:default=Keep
	WhenLost WhenLost `json:"whenLost,omitempty"`
	// WhileCenterLost shrinks or stops the workloads in all clusters while a center is lost, and restores them afterwards.
	WhileCenterLost *Reduction `json:"whileCenterLost,omitempty"`
	// WhenRemoved says what happens to objects in a cluster when they are no longer placed there, because the Placement
	// or a template was deleted or the cluster is no longer selected. If another Placement selects the template, it
	// takes the objects over.
	//
	// KeepData, the default, deletes the objects except for PersistentVolumeClaims, PersistentVolumes, CRDs, adopted
	// objects, and objects with an annotation such as tripod.dev/when-removed=Keep or helm.sh/resource-policy=keep.
	// KeepAll leaves everything running. DeleteAll also deletes data, and keeps only objects with such an annotation.
	//
	// Kept objects are listed in status.leftBehind. A Placement that selects their template again takes them over.
	// +kubebuilder:default=KeepData
	WhenRemoved WhenRemoved `json:"whenRemoved,omitempty"`
	// Release makes the Placement staged: changes of its templates and overrides reach one data center at a time, and
	// are rolled back if they are unhealthy. Without it, changes reach all clusters immediately.
	Release *ReleasePolicy `json:"release,omitempty"`
}

// WhenRemoved is KeepData, KeepAll or DeleteAll.
// +kubebuilder:validation:Enum=KeepData;KeepAll;DeleteAll
type WhenRemoved string

// What becomes of objects that are no longer placed; empty means KeepData.
const (
	WhenRemovedKeepData  WhenRemoved = "KeepData"
	WhenRemovedKeepAll   WhenRemoved = "KeepAll"
	WhenRemovedDeleteAll WhenRemoved = "DeleteAll"
)

// WhenLost is Keep or Move.
// +kubebuilder:validation:Enum=Keep;Move
type WhenLost string

// What happens to a lost cluster's share of the replicas.
const (
	WhenLostKeep WhenLost = "Keep"
	WhenLostMove WhenLost = "Move"
)

// ResourceSelector selects templates by name or by label.
//
// +kubebuilder:validation:XValidation:rule="has(self.name) != has(self.labelSelector)",message="set exactly one of name and labelSelector"
type ResourceSelector struct {
	// APIVersion is the API version of the templates, such as apps/v1.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	APIVersion string `json:"apiVersion"`
	// Kind is the kind of the templates.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind"`
	// Name selects one template.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// LabelSelector selects templates by their labels; {} selects all of the kind.
	LabelSelector *metav1.LabelSelector `json:"labelSelector,omitempty"`
}

// ClusterSelector selects clusters; every field that is given must match.
type ClusterSelector struct {
	// Regions selects the clusters in any of these regions.
	// +kubebuilder:validation:MaxItems=64
	Regions []string `json:"regions,omitempty"`
	// Centers selects the clusters in any of these centers.
	// +kubebuilder:validation:MaxItems=64
	Centers []string `json:"centers,omitempty"`
	// Names selects these clusters.
	// +kubebuilder:validation:MaxItems=256
	Names []string `json:"names,omitempty"`
	// LabelSelector selects clusters by their labels.
	LabelSelector *metav1.LabelSelector `json:"labelSelector,omitempty"`
}

// SpreadOver is the kind of failure domain to spread over.
// +kubebuilder:validation:Enum=Region;Center;Cluster
type SpreadOver string

// Domains to spread over.
const (
	SpreadOverRegion  SpreadOver = "Region"
	SpreadOverCenter  SpreadOver = "Center"
	SpreadOverCluster SpreadOver = "Cluster"
)

// SpreadConstraint limits the number of failure domains that are used.
//
// +kubebuilder:validation:XValidation:rule="!has(self.max) || !has(self.min) || self.min <= self.max",message="min must not exceed max"
type SpreadConstraint struct {
	// Over is the kind of failure domain.
	Over SpreadOver `json:"over"`
	// Min is the minimum number of failure domains to use.
	// +kubebuilder:validation:Minimum=1
	Min int32 `json:"min,omitempty"`
	// Max is the maximum number of failure domains to use.
	// +kubebuilder:validation:Minimum=1
	Max int32 `json:"max,omitempty"`
}

// ReplicaStrategy is Duplicate or Divide.
// +kubebuilder:validation:Enum=Duplicate;Divide
type ReplicaStrategy string

// Replica strategies.
const (
	// StrategyDuplicate runs the template's replicas in every chosen cluster.
	StrategyDuplicate ReplicaStrategy = "Duplicate"
	// StrategyDivide shares the template's replicas out over the clusters.
	StrategyDivide ReplicaStrategy = "Divide"
)

// DivideBy is what shares are proportional to.
// +kubebuilder:validation:Enum=Weight;FreeCapacity
type DivideBy string

// What shares are proportional to.
const (
	DivideByWeight       DivideBy = "Weight"
	DivideByFreeCapacity DivideBy = "FreeCapacity"
)

// ReplicaPolicy says how many replicas run where.
type ReplicaPolicy struct {
	// Strategy is Duplicate to run the template's replica count in every cluster, or Divide to split it between the
	// clusters.
	// +kubebuilder:default=Duplicate
	Strategy ReplicaStrategy `json:"strategy,omitempty"`
	// By says whether Divide splits the replicas by Weight or by FreeCapacity.
	// +kubebuilder:default=Weight
	By DivideBy `json:"by,omitempty"`
	// Weights maps cluster names to weights, for by: Weight. The default weight is 1.
	// +kubebuilder:validation:MaxProperties=256
	Weights map[string]int32 `json:"weights,omitempty"`
	// Survive is the number of centers that can be lost while the declared number of replicas keeps running.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2
	Survive int32 `json:"survive,omitempty"`
	// Autoscalers is Divide to treat the bounds of each selected HorizontalPodAutoscaler as totals for the fleet, and to
	// split them between the clusters. With Duplicate, the default, every cluster gets the bounds as they are written.
	// Divide requires strategy: Divide and by: Weight.
	Autoscalers ReplicaStrategy `json:"autoscalers,omitempty"`
}

// Override patches the objects for particular clusters.
type Override struct {
	// Clusters selects the clusters that get the patched objects.
	Clusters ClusterSelector `json:"clusters"`
	// Patches are applied in order.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Patches []OverridePatch `json:"patches"`
}

// OverridePatch is an RFC 6902 patch of one selected template.
type OverridePatch struct {
	// Kind is the kind of the templates to patch.
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind"`
	// Name is the template to patch. If it is empty, all selected templates of the kind are patched.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// JSONPatch lists RFC 6902 operations.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	JSONPatch []JSONPatchOperation `json:"jsonPatch"`
}

// JSONPatchOperation is one operation of RFC 6902.
type JSONPatchOperation struct {
	// Op is the operation.
	// +kubebuilder:validation:Enum=add;remove;replace;move;copy;test
	Op string `json:"op"`
	// Path is a JSON pointer to the field.
	// +kubebuilder:validation:MaxLength=1024
	Path string `json:"path"`
	// From is the source of a move or a copy.
	// +kubebuilder:validation:MaxLength=1024
	From string `json:"from,omitempty"`
	// Value is the operand of add, replace and test.
	// +kubebuilder:pruning:PreserveUnknownFields
	Value *apiextensionsv1.JSON `json:"value,omitempty"`
}

// PlacementStatus shows the selected clusters and the state of the objects in them.
type PlacementStatus struct {
	// ObservedGeneration is the metadata.generation that this status reflects.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Decisions lists the selected clusters with their shares of the replicas.
	Decisions []PlacementDecision `json:"decisions,omitempty"`
	// ClusterNames lists the selected clusters in one line, for table output.
	ClusterNames string `json:"clusterNames,omitempty"`
	// Rejected explains why each of the other clusters was not selected.
	Rejected []RejectedCluster `json:"rejected,omitempty"`
	// Placed lists up to 100 of the placed templates, so that the hub knows what to delete when one is removed.
	// PlacementSlices list the rest.
	Placed []PlacedTemplate `json:"placed,omitempty"`
	// Templates is the total number of placed templates.
	Templates int32 `json:"templates,omitempty"`
	// Basis identifies the version of the spec from which the objects are rendered. It is absent if the decision was
	// made by a hub version without PlacementSlices.
	Basis *DecisionBasis `json:"basis,omitempty"`
	// LeftBehind lists up to 100 objects that are no longer placed but were kept in a cluster. An object leaves the
	// list when it is placed again or deleted. `tripodctl left-behind` lists all of them.
	// +kubebuilder:validation:MaxItems=100
	LeftBehind []LeftObject `json:"leftBehind,omitempty"`
	// Left lists the clusters whose replicas were reassigned while they were lost. Their objects are not deleted. To
	// delete them, taint the cluster with the effect Evacuate.
	Left []string `json:"left,omitempty"`
	// Revision is the hub store revision of the latest decision. It also increases when a template changes. A tombstone
	// created before the decision has a lower revision.
	Revision int64 `json:"revision,omitempty"`
	// Digest is a hash of the templates' versions at that revision.
	Digest string `json:"digest,omitempty"`
	// Clusters holds the object counts that each cluster has reported.
	Clusters []PlacementClusterStatus `json:"clusters,omitempty"`
	// BlockedReleases is set while the condition Released has the reason ReleaseBlocked. It is NewChanges if stored
	// revisions can still be released and rolled back, and otherwise All.
	BlockedReleases BlockedReleases `json:"blockedReleases,omitempty"`
	// Autoscalers shows the pods of up to 100 workloads that a selected HorizontalPodAutoscaler scales.
	Autoscalers []AutoscalerStatus `json:"autoscalers,omitempty"`
	// Needs lists what the templates require of a cluster.
	Needs *PlacementNeeds `json:"needs,omitempty"`
	// Images shows whether the images are available and trusted. It is empty unless an ImagePolicy applies.
	// +listType=map
	// +listMapKey=image
	Images []PlacementImage `json:"images,omitempty"`
	// Release shows the revisions of a staged Placement, and the progress of its release.
	Release *ReleaseStatus `json:"release,omitempty"`
	// Conditions are Scheduled, Applied, Healthy and Available. Conflict, NamesTaken, Notice and LeftBehind are present
	// only while they apply. A staged Placement also has Released, and Reconciling or Stalled while Released is False.
	// A Placement with spec.whileCenterLost has Reduced.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// PlacementNeeds lists what a cluster requires to run its share.
type PlacementNeeds struct {
	// Shares are the resource requests of each cluster's share, without overrides.
	Shares []ShareRequests `json:"shares,omitempty"`
	// StorageClasses lists the storage classes that the claims use.
	StorageClasses []string `json:"storageClasses,omitempty"`
	// CustomKinds lists the custom resource kinds that are used, as KIND.GROUP.
	CustomKinds []string `json:"customKinds,omitempty"`
	// Images lists the container images that the pods use.
	Images []string `json:"images,omitempty"`
}

// ShareRequests are what the pods of one cluster's share request.
type ShareRequests struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Requests is the total CPU and memory that the pods request.
	Requests Resources `json:"requests,omitempty"`
}

// PlacementDecision assigns a cluster its share of the replicas.
type PlacementDecision struct {
	// Cluster is the name of the selected cluster.
	Cluster string `json:"cluster"`
	// Replicas is the cluster's replica count, if only one template has replicas. It is absent if the template's own
	// count applies.
	Replicas *int32 `json:"replicas,omitempty"`
	// Templates maps Kind/name to the cluster's replica count, if several templates have replicas.
	Templates map[string]int32 `json:"templates,omitempty"`
	// Autoscalers holds the cluster's bounds of each divided HorizontalPodAutoscaler. The replica count of its workload
	// in this decision is the lower bound.
	Autoscalers []AutoscalerShare `json:"autoscalers,omitempty"`
	// ReducedToPercent is set while spec.whileCenterLost applies. The cluster then runs this part of its share.
	ReducedToPercent *int32 `json:"reducedToPercent,omitempty"`
}

// RejectedCluster explains why a cluster was not selected.
type RejectedCluster struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Reasons lists all reasons why the cluster was not selected.
	Reasons []string `json:"reasons"`
}

// TemplateReference names a template or an object made from it.
type TemplateReference struct {
	// APIVersion is the object's group and version.
	APIVersion string `json:"apiVersion"`
	// Kind is the object's kind.
	Kind string `json:"kind"`
	// Namespace is the object's namespace. It is empty for a cluster-scoped object.
	Namespace string `json:"namespace,omitempty"`
	// Name is the object's name.
	Name string `json:"name"`
}

// GroupVersionKind of the template.
func (r TemplateReference) GroupVersionKind() schema.GroupVersionKind {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind)
}

// LeftObject is an object that was kept in a cluster after it was no longer placed there.
type LeftObject struct {
	// Cluster that has the object.
	Cluster string `json:"cluster"`
	// Object identifies the object.
	Object TemplateReference `json:"object"`
	// Reason explains why the object was kept.
	Reason string `json:"reason"`
}

// PlacementClusterStatus counts objects in one cluster.
type PlacementClusterStatus struct {
	// Cluster is the name of the cluster.
	Cluster string `json:"cluster"`
	// Applied counts the objects that match their current templates.
	Applied int32 `json:"applied"`
	// Healthy counts the objects that are healthy.
	Healthy int32 `json:"healthy"`
	// Stuck counts the objects that are not applied or not healthy, and will not recover without intervention.
	Stuck int32 `json:"stuck,omitempty"`
	// ReadyPods counts the ready pods of the workloads, including those that an autoscaler has added.
	ReadyPods int32 `json:"readyPods,omitempty"`
	// Failures lists the first objects that are not applied or not healthy.
	Failures []string `json:"failures,omitempty"`
	// Adopted counts the applied objects that already existed in the cluster.
	Adopted int32 `json:"adopted,omitempty"`
	// Omitted counts the placed templates that the cluster's revision does not contain, during a release.
	Omitted int32 `json:"omitted,omitempty"`
	// UpdatedAt is when these figures last changed.
	UpdatedAt metav1.Time `json:"updatedAt,omitempty"`
}

// Tombstone is a committed request to delete one object in the listed clusters. An agent deletes a placed object only
// for a tombstone. The hub creates one when a template is removed or a cluster is deselected, and removes it when every
// cluster has acknowledged it.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=tomb
// +kubebuilder:printcolumn:name="Kind",type=string,JSONPath=`.spec.object.kind`
// +kubebuilder:printcolumn:name="Object",type=string,JSONPath=`.spec.object.name`
// +kubebuilder:printcolumn:name="Clusters",type=string,JSONPath=`.spec.clusters`
// +kubebuilder:printcolumn:name="Done",type=string,JSONPath=`.status.acknowledged`
type Tombstone struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec identifies the object to delete.
	Spec TombstoneSpec `json:"spec"`
	// Status lists the clusters that have processed the tombstone.
	Status TombstoneStatus `json:"status,omitempty"`
}

// TombstoneList is a list of Tombstones.
//
// +kubebuilder:object:root=true
type TombstoneList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`
	Items           []Tombstone `json:"items"`
}

func init() { register(&Tombstone{}, &TombstoneList{}) }

// TombstoneSpec identifies the object to delete. It is immutable.
//
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a Tombstone is immutable: create another one"
type TombstoneSpec struct {
	// Object is the object to delete.
	Object TemplateReference `json:"object"`
	// Clusters lists the clusters in which to delete it.
	Clusters []string `json:"clusters"`
	// Placement is the Placement that placed the object.
	Placement string `json:"placement,omitempty"`
	// NamespaceUID is the UID of the Placement's namespace. If it is set, the object is deleted only where the
	// cluster's namespace is opted in to that hub namespace.
	// +kubebuilder:validation:MaxLength=63
	NamespaceUID string `json:"namespaceUID,omitempty"`
	// Revision is higher than the revision of the decision that placed the object, and lower than that of the next
	// decision.
	Revision int64 `json:"revision,omitempty"`
	// Data is Delete if a user requested the deletion even of an object that holds data or was adopted. Otherwise the
	// cluster's agent keeps such an object.
	Data Retention `json:"data,omitempty"`
	// Reason explains why the object is deleted.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
}

// TombstoneStatus lists the clusters that have processed the tombstone.
type TombstoneStatus struct {
	// Acknowledged lists the clusters that have processed the tombstone.
	Acknowledged []string `json:"acknowledged,omitempty"`
}
