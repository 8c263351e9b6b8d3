package v1alpha1

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Placement says which templates of its namespace run in which clusters.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:shortName=pl
// +kubebuilder:printcolumn:name="Strategy",type=string,JSONPath=`.spec.replicas.strategy`
// +kubebuilder:printcolumn:name="Scheduled",type=string,JSONPath=`.status.conditions[?(@.type=="Scheduled")].status`
// +kubebuilder:printcolumn:name="Applied",type=string,JSONPath=`.status.conditions[?(@.type=="Applied")].status`
// +kubebuilder:printcolumn:name="Healthy",type=string,JSONPath=`.status.conditions[?(@.type=="Healthy")].status`
// +kubebuilder:printcolumn:name="Clusters",type=string,JSONPath=`.status.clusterNames`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Placement struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// Spec selects templates and clusters.
	Spec PlacementSpec `json:"spec"`
	// Status is what was decided, and what became of it.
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
	// Resources select the templates, in the placement's namespace or in none. Objects without a
	// namespace take the verb place.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=512
	Resources []ResourceSelector `json:"resources"`
	// Clusters select the candidates; empty selects every accepted cluster that the
	// placement's author may use.
	Clusters ClusterSelector `json:"clusters,omitempty"`
	// Spread bounds how many regions, centers and clusters are used.
	// +kubebuilder:validation:MaxItems=4
	Spread []SpreadConstraint `json:"spread,omitempty"`
	// Replicas says how many replicas run in each cluster.
	Replicas ReplicaPolicy `json:"replicas,omitempty"`
	// Overrides change what some clusters get, in their order.
	// +kubebuilder:validation:MaxItems=64
	Overrides []Override `json:"overrides,omitempty"`
	// WhenLost says what happens to a lost cluster's share. Nothing is ever
	// deleted on the lost side.
	// +kubebuilder:default=Keep
	WhenLost WhenLost `json:"whenLost,omitempty"`
	// WhenRemoved says what becomes of the objects in a cluster when this placement
	// no longer places them there: it or a template was deleted, or the cluster is no
	// longer selected. Another placement that selects the template goes on with them.
	//
	// KeepData, the default, deletes them, but for claims, volumes and CRDs, for what was
	// in the cluster before and was adopted, and for what is marked to be kept by the
	// annotation tripod.dev/when-removed=Keep, helm.sh/resource-policy=keep or their
	// like. KeepAll leaves everything as it runs. DeleteAll deletes data, too, and spares
	// only what is marked to be kept. What stays is listed in status.leftBehind, and a
	// placement that selects its template again goes on with it.
	// +kubebuilder:default=KeepData
	WhenRemoved WhenRemoved `json:"whenRemoved,omitempty"`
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
// +kubebuilder:validation:XValidation:rule="has(self.name) != has(self.labelSelector)",message="give either name or labelSelector"
type ResourceSelector struct {
	// APIVersion is that of the templates, such as apps/v1.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	APIVersion string `json:"apiVersion"`
	// Kind is that of the templates.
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

// SpreadConstraint bounds the number of domains used.
//
// +kubebuilder:validation:XValidation:rule="!has(self.max) || !has(self.min) || self.min <= self.max",message="min must not exceed max"
type SpreadConstraint struct {
	// Over is the kind of failure domain.
	Over SpreadOver `json:"over"`
	// Min is how many domains are used at least.
	// +kubebuilder:validation:Minimum=1
	Min int32 `json:"min,omitempty"`
	// Max is how many domains are used at most.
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
	// Strategy Duplicate runs the template's replicas in every cluster, Divide shares them out.
	// +kubebuilder:default=Duplicate
	Strategy ReplicaStrategy `json:"strategy,omitempty"`
	// By is for Divide.
	// +kubebuilder:default=Weight
	By DivideBy `json:"by,omitempty"`
	// Weights by cluster name, for By: Weight; a cluster not named weighs 1.
	// +kubebuilder:validation:MaxProperties=256
	Weights map[string]int32 `json:"weights,omitempty"`
	// Survive asks that the declared replicas still run after the loss of
	// any that many centers.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2
	Survive int32 `json:"survive,omitempty"`
}

// Override changes what some clusters get.
type Override struct {
	// Clusters selects the clusters that get the patched objects.
	Clusters ClusterSelector `json:"clusters"`
	// Patches are applied in their order.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	Patches []OverridePatch `json:"patches"`
}

// OverridePatch is an RFC 6902 patch of one selected template.
type OverridePatch struct {
	// Kind is that of the templates to patch.
	// +kubebuilder:validation:MaxLength=63
	Kind string `json:"kind"`
	// Name is empty for every selected template of the kind.
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name,omitempty"`
	// JSONPatch is a patch by RFC 6902.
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
	// Value is for add, replace and test.
	// +kubebuilder:pruning:PreserveUnknownFields
	Value *apiextensionsv1.JSON `json:"value,omitempty"`
}

// PlacementStatus is what placement computed and what became of it.
type PlacementStatus struct {
	// ObservedGeneration is that of the spec which this status speaks of.
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`
	// Decisions are the clusters that have a share.
	Decisions []PlacementDecision `json:"decisions,omitempty"`
	// ClusterNames are those of Decisions in one line, for tables.
	ClusterNames string `json:"clusterNames,omitempty"`
	// Rejected says why each other cluster has none.
	Rejected []RejectedCluster `json:"rejected,omitempty"`
	// Placed lists templates that the decisions cover, so that the next decision knows what
	// to bury when one leaves: up to 100. More are in PlacementSlices.
	Placed []PlacedTemplate `json:"placed,omitempty"`
	// Templates counts them all.
	Templates int32 `json:"templates,omitempty"`
	// Basis is absent in a decision of a hub that knows no PlacementSlices.
	Basis *DecisionBasis `json:"basis,omitempty"`
	// LeftBehind are objects that this placement has placed and no longer does, and
	// that were left in a cluster. One that is placed again, or deleted there, leaves the
	// list. It names 100 at most; `tripodctl left-behind` finds all.
	// +kubebuilder:validation:MaxItems=100
	LeftBehind []LeftObject `json:"leftBehind,omitempty"`
	// Left are clusters whose share moved away while they were lost. What
	// they hold is not deleted; taint such a cluster with effect Evacuate to have
	// it deleted.
	Left []string `json:"left,omitempty"`
	// Revision orders the decisions, in revisions of the hub's store. It grows with each change
	// of a template, too. A tombstone that came before the decision is older.
	Revision int64 `json:"revision,omitempty"`
	// Digest covers the versions of the templates at Revision.
	Digest string `json:"digest,omitempty"`
	// Clusters counts what each cluster has reported.
	Clusters []PlacementClusterStatus `json:"clusters,omitempty"`
	// Needs is what the templates ask of a cluster.
	Needs *PlacementNeeds `json:"needs,omitempty"`
	// Conditions are Scheduled, Applied, Healthy and Available, and while they hold Conflict, NamesTaken, Notice and LeftBehind.
	// +listType=map
	// +listMapKey=type
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// PlacementNeeds is what a cluster must have to run a share.
type PlacementNeeds struct {
	// Shares are the requests of each cluster's share, without overrides.
	Shares []ShareRequests `json:"shares,omitempty"`
	// StorageClasses that claims name.
	StorageClasses []string `json:"storageClasses,omitempty"`
	// CustomKinds as KIND.GROUP.
	CustomKinds []string `json:"customKinds,omitempty"`
	// Images are those that pods name.
	Images []string `json:"images,omitempty"`
}

// ShareRequests are what the pods of one cluster's share request.
type ShareRequests struct {
	// Cluster has the share.
	Cluster string `json:"cluster"`
	// Requests are those of all its pods together.
	Requests Resources `json:"requests,omitempty"`
}

// PlacementDecision gives a cluster its share. Replicas is nil where the
// strategy leaves the template's own number.
type PlacementDecision struct {
	// Cluster has the share.
	Cluster string `json:"cluster"`
	// Replicas is the cluster's share of the only template with replicas.
	Replicas *int32 `json:"replicas,omitempty"`
	// Templates holds the shares of single templates by Kind/name, where a
	// placement selects several with replicas.
	Templates map[string]int32 `json:"templates,omitempty"`
}

// RejectedCluster says why a cluster gets nothing.
type RejectedCluster struct {
	// Cluster has no share.
	Cluster string `json:"cluster"`
	// Reasons are all that keep the cluster out.
	Reasons []string `json:"reasons"`
}

// TemplateReference names a template or an object made from it.
type TemplateReference struct {
	// APIVersion is the object's group and version.
	APIVersion string `json:"apiVersion"`
	// Kind is the object's kind.
	Kind string `json:"kind"`
	// Namespace is empty for an object of the whole cluster.
	Namespace string `json:"namespace,omitempty"`
	// Name is the object's name.
	Name string `json:"name"`
}

// GroupVersionKind of the template.
func (r TemplateReference) GroupVersionKind() schema.GroupVersionKind {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind)
}

// LeftObject is an object that stayed in a cluster.
type LeftObject struct {
	// Cluster that has the object.
	Cluster string `json:"cluster"`
	// Object that stayed.
	Object TemplateReference `json:"object"`
	// Reason is for people.
	Reason string `json:"reason"`
}

// PlacementClusterStatus counts objects in one cluster.
type PlacementClusterStatus struct {
	// Cluster has reported.
	Cluster string `json:"cluster"`
	// Applied counts the objects that are as their templates say now.
	Applied int32 `json:"applied"`
	// Healthy counts the objects that do what they are for.
	Healthy int32 `json:"healthy"`
	// Stuck counts the objects that are not applied or not healthy for a cause that waiting will not remove.
	Stuck int32 `json:"stuck,omitempty"`
	// ReadyPods counts the ready pods of the workloads, including those that an autoscaler has added.
	ReadyPods int32 `json:"readyPods,omitempty"`
	// Failures name the first objects that are not applied or not healthy.
	Failures []string `json:"failures,omitempty"`
	// Adopted counts the applied objects that were in the cluster before.
	Adopted int32 `json:"adopted,omitempty"`
	// UpdatedAt is when these figures last changed.
	UpdatedAt metav1.Time `json:"updatedAt,omitempty"`
}

// Tombstone is the committed order to delete one object in named clusters.
// It is the only thing an applier deletes for (invariant I3). Placement makes
// it when a template or a decision goes; it ends when every cluster has
// acknowledged it.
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

	// Spec is the order.
	Spec TombstoneSpec `json:"spec"`
	// Status says which clusters have carried it out.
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

// TombstoneSpec never changes.
//
// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="a tombstone is immutable: make another"
type TombstoneSpec struct {
	// Object is to be deleted.
	Object TemplateReference `json:"object"`
	// Clusters are those in which it is deleted.
	Clusters []string `json:"clusters"`
	// Placement is the one that placed the object.
	Placement string `json:"placement,omitempty"`
	// NamespaceUID is that of the placement's namespace. With it, nothing is deleted in a
	// cluster's namespace that is not lent to that namespace.
	// +kubebuilder:validation:MaxLength=63
	NamespaceUID string `json:"namespaceUID,omitempty"`
	// Revision orders the tombstone among the decisions: newer than the one that
	// placed the object, older than the next.
	Revision int64 `json:"revision,omitempty"`
	// Data is Delete when a person asked that the object be deleted also if it holds
	// data or was in the cluster before. Otherwise the cluster's agent leaves it there.
	Data Retention `json:"data,omitempty"`
	// Reason is for people.
	// +kubebuilder:validation:MaxLength=1024
	Reason string `json:"reason,omitempty"`
}

// TombstoneStatus lists the clusters where the object is surely gone.
type TombstoneStatus struct {
	// Acknowledged are the clusters that have carried the order out.
	Acknowledged []string `json:"acknowledged,omitempty"`
}
