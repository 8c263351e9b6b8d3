package v1alpha1

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Conditions of an Application with spec.standby. It may also have ConditionConflict: an older
// application selects some of its objects.
const (
	// ConditionStandbyReady: every other cluster holds the objects and has what they need.
	ConditionStandbyReady = "StandbyReady"
	// ConditionRunning: the workloads are started in the active cluster, and available.
	ConditionRunning = "Running"
)

const (
	// AnnotationStandby is written by the hub on the objects that it keeps for an application, as
	// APPLICATION/EPOCH/CLUSTER. CLUSTER was the active one at EPOCH.
	AnnotationStandby = "tripod.dev/standby"
	// LabelLocal with the value "true" keeps an object of a cluster out of every standby
	// application: the object is not copied, stopped, changed or deleted.
	LabelLocal = "tripod.dev/local"
	// DriverPlace is the driver of a Dataset that holds no data, and only says where an application runs.
	DriverPlace = "place"
)

// Standby selects objects that were deployed straight into a cluster, in the application's
// namespace. The hub keeps stopped copies of them in the other clusters.
type Standby struct {
	// Selector selects the objects by their labels; {} selects all of the namespace.
	Selector metav1.LabelSelector `json:"selector"`
	// Clusters hold the objects. The application runs where its datasets have their primary.
	// Without datasets it runs in the first of these clusters until it is moved.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	Clusters []StandbyCluster `json:"clusters"`
	// Include names resources to select beside the usual ones: ConfigMaps, Secrets, ServiceAccounts,
	// claims, Services, Deployments, StatefulSets, DaemonSets, CronJobs, autoscalers, disruption
	// budgets, Ingresses and NetworkPolicies.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	Include []StandbyResource `json:"include,omitempty"`
	// Exclude names usual resources that are not selected, such as secrets.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Enum=configmaps;secrets;serviceaccounts;persistentvolumeclaims;services;deployments;statefulsets;daemonsets;cronjobs;horizontalpodautoscalers;poddisruptionbudgets;ingresses;networkpolicies
	// +listType=set
	Exclude []string `json:"exclude,omitempty"`
}

// StandbyCluster is one cluster of a standby application, and what things are called there.
// Clusters that use the same key in Registries or Hosts mean the same thing by its values.
type StandbyCluster struct {
	// Name is the cluster's.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Registries are the beginnings of images here, such as {apps: registry.north.example/pay}.
	// +kubebuilder:validation:MaxProperties=16
	Registries map[string]StandbyName `json:"registries,omitempty"`
	// Hosts are DNS names here, with all names below them, such as {web: north.example.test}.
	// +kubebuilder:validation:MaxProperties=16
	Hosts map[string]StandbyName `json:"hosts,omitempty"`
}

// StandbyName is a host, or a registry with its port and path.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9._:/]*[a-z0-9])?$`
type StandbyName string

// StandbyResource names a resource whose objects are in namespaces.
// +kubebuilder:validation:XValidation:rule="!(self.apiVersion in ['v1', 'batch/v1'] && self.resource in ['pods', 'jobs', 'events'])",message="pods, Jobs and events belong to one cluster, and a copy would run or happen again: take it out"
type StandbyResource struct {
	// APIVersion is such as monitoring.coreos.com/v1.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^([a-z0-9][-a-z0-9.]*/)?[a-z0-9]+$`
	APIVersion string `json:"apiVersion"`
	// Resource is the plural in lower case, such as servicemonitors.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z][-a-z0-9]*$`
	Resource string `json:"resource"`
}

// usualResources are in the order in which their objects are written: what pods need comes first.
var usualResources = []schema.GroupVersionResource{
	{Version: "v1", Resource: "serviceaccounts"},
	{Version: "v1", Resource: "secrets"},
	{Version: "v1", Resource: "configmaps"},
	{Version: "v1", Resource: "persistentvolumeclaims"},
	{Version: "v1", Resource: "services"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "networkpolicies"},
	{Group: "apps", Version: "v1", Resource: "statefulsets"},
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Group: "apps", Version: "v1", Resource: "daemonsets"},
	{Group: "batch", Version: "v1", Resource: "cronjobs"},
	{Group: "autoscaling", Version: "v2", Resource: "horizontalpodautoscalers"},
	{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"},
	{Group: "networking.k8s.io", Version: "v1", Resource: "ingresses"},
}

// Resources are all that the application selects from, each once.
func (s *Standby) Resources() []schema.GroupVersionResource {
	all := slices.DeleteFunc(slices.Clone(usualResources), func(r schema.GroupVersionResource) bool { return slices.Contains(s.Exclude, r.Resource) })
	for _, more := range s.Include {
		r := schema.FromAPIVersionAndKind(more.APIVersion, "").GroupVersion().WithResource(more.Resource)
		if !slices.ContainsFunc(all, func(had schema.GroupVersionResource) bool { return had.GroupResource() == r.GroupResource() }) {
			all = append(all, r)
		}
	}
	return all
}

// ClusterNames are the names of Clusters, in their order.
func (s *Standby) ClusterNames() []string {
	names := make([]string, len(s.Clusters))
	for i, c := range s.Clusters {
		names[i] = c.Name
	}
	return names
}

// PlaceDataset names the Dataset of DriverPlace that the hub makes for a standby application
// without datasets, so that the application moves as any other. It is empty for other applications.
// Agents remember epochs by a Dataset's name, so a later application of the same name gets another one.
func (a *Application) PlaceDataset() string {
	if a.Spec.Standby == nil || len(a.Spec.Datasets) > 0 {
		return ""
	}
	return fmt.Sprintf("%s-place-%.5s", strings.TrimRight(fmt.Sprintf("%.40s", a.Name), ".-"), a.UID)
}

// DatasetNames are the Datasets that move when the application moves.
func (a *Application) DatasetNames() []string {
	if place := a.PlaceDataset(); place != "" {
		return []string{place}
	}
	return a.Spec.Datasets
}

// StandbyStatus is the direction in which an application's objects flow, and how far they have come.
type StandbyStatus struct {
	// Active is the cluster whose objects are copied, and whose workloads run.
	Active string `json:"active,omitempty"`
	// Epoch grows with each change of Active. No object is overwritten from a lower one.
	Epoch int64 `json:"epoch,omitempty"`
	// Former are the clusters that were active before.
	Former []string `json:"former,omitempty"`
	// Checkpoints say, by resource, up to which resource version the deletions in Active have
	// become tombstones.
	Checkpoints map[string]string `json:"checkpoints,omitempty"`
	// Tombstones are the deletions that some clusters have not followed yet.
	// +kubebuilder:validation:MaxItems=1000
	Tombstones []StandbyTombstone `json:"tombstones,omitempty"`
	// Clusters say what each cluster holds and lacks.
	// +listType=map
	// +listMapKey=name
	Clusters []StandbyClusterStatus `json:"clusters,omitempty"`
}

// StandbyTombstone records that an object was seen to be deleted in the active cluster.
type StandbyTombstone struct {
	// Resource is such as deployments.apps.
	Resource string `json:"resource"`
	// Name is the object's.
	Name string `json:"name"`
	// UID is that of the deleted object.
	UID string `json:"uid"`
	// Clusters have not followed yet.
	Clusters []string `json:"clusters"`
}

// StandbyClusterStatus is one cluster of a standby application.
type StandbyClusterStatus struct {
	// Name is the cluster's.
	Name string `json:"name"`
	// Objects counts the application's objects there.
	Objects int32 `json:"objects"`
	// Checks say what the cluster lacks to run them. They are part of the application's preflight.
	Checks []PreflightCheck `json:"checks,omitempty"`
}
