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
	// ConditionStandbyReady is True when every other cluster has the application's objects and meets their
	// requirements.
	ConditionStandbyReady = "StandbyReady"
	// ConditionRunning is True when the workloads in the active cluster are started and available.
	ConditionRunning = "Running"
)

const (
	// AnnotationStandby is set by the hub on the objects that it copies for an application, as
	// APPLICATION/EPOCH/CLUSTER. CLUSTER was the active cluster at EPOCH.
	AnnotationStandby = "tripod.dev/standby"
	// LabelLocal with the value "true" keeps an object of a cluster out of every standby
	// application: the object is not copied, stopped, changed or deleted.
	LabelLocal = "tripod.dev/local"
	// AnnotationLocalAnnotations lists, separated by commas, the annotations of a standby application's object that
	// are not copied. Each cluster keeps its own values for them.
	AnnotationLocalAnnotations = "tripod.dev/local-annotations"
	// DriverPlace is the driver of a Dataset that holds no data, and only says where an application runs.
	DriverPlace = "place"
)

// Standby selects objects in the application's namespace that were deployed directly to a cluster. The hub keeps
// stopped copies of them in the other clusters.
type Standby struct {
	// Selector selects the objects by their labels. An empty selector ({}) selects the whole namespace.
	Selector metav1.LabelSelector `json:"selector"`
	// Clusters lists the clusters that have the objects. The application runs where its Datasets have their primary.
	// Without Datasets, it runs in the first of these clusters until it is moved.
	// +kubebuilder:validation:MinItems=2
	// +kubebuilder:validation:MaxItems=16
	// +listType=map
	// +listMapKey=name
	Clusters []StandbyCluster `json:"clusters"`
	// Include adds resources to the default set: ConfigMaps, Secrets, ServiceAccounts, PersistentVolumeClaims,
	// Services, Deployments, StatefulSets, DaemonSets, CronJobs, HorizontalPodAutoscalers, PodDisruptionBudgets,
	// Ingresses and NetworkPolicies.
	// +kubebuilder:validation:MaxItems=32
	// +listType=atomic
	Include []StandbyResource `json:"include,omitempty"`
	// Exclude removes resources, such as secrets, from the default set.
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Enum=configmaps;secrets;serviceaccounts;persistentvolumeclaims;services;deployments;statefulsets;daemonsets;cronjobs;horizontalpodautoscalers;poddisruptionbudgets;ingresses;networkpolicies
	// +listType=set
	Exclude []string `json:"exclude,omitempty"`
	// CronJobs says who starts scheduled Jobs. With AtMostOnce the hub starts each schedule in at most one cluster,
	// and Jobs wait while the hub is unreachable. With PerCluster a cluster starts Jobs independently, so a schedule can
	// run twice after a failover. The hub sets AtMostOnce when spec.standby is added. An older Application without
	// this field behaves like PerCluster, and gets a warning.
	CronJobs CronJobMode `json:"cronJobs,omitempty"`
}

// StandbyCluster is one cluster of a standby application, with its registries and host names. When an object is copied,
// each value is replaced by the target cluster's value for the same key.
type StandbyCluster struct {
	// Name is the name of the cluster.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`
	// Registries maps keys to this cluster's image prefixes, such as {apps: registry.north.example/pay}.
	// +kubebuilder:validation:MaxProperties=16
	Registries map[string]StandbyName `json:"registries,omitempty"`
	// Hosts maps keys to this cluster's DNS names, such as {web: north.example.test}. Each entry also covers its
	// subdomains.
	// +kubebuilder:validation:MaxProperties=16
	Hosts map[string]StandbyName `json:"hosts,omitempty"`
}

// StandbyName is a host, or a registry with its port and path.
// +kubebuilder:validation:MaxLength=253
// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9._:/]*[a-z0-9])?$`
type StandbyName string

// StandbyResource names a namespaced resource.
// +kubebuilder:validation:XValidation:rule="!(self.apiVersion in ['v1', 'batch/v1'] && self.resource in ['pods', 'jobs', 'events'])",message="pods, Jobs and events cannot be copied, because they would run or occur again in the other cluster: remove this entry"
type StandbyResource struct {
	// APIVersion is the resource's group and version, such as monitoring.coreos.com/v1.
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^([a-z0-9][-a-z0-9.]*/)?[a-z0-9]+$`
	APIVersion string `json:"apiVersion"`
	// Resource is the lower-case plural name, such as servicemonitors.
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

// StandbyStatus shows which cluster a standby application is copied from, and the state of each copy.
type StandbyStatus struct {
	// Active is the cluster whose objects are copied, and whose workloads run.
	Active string `json:"active,omitempty"`
	// Epoch increases whenever the active cluster changes. An object is never overwritten with data from an earlier
	// epoch.
	Epoch int64 `json:"epoch,omitempty"`
	// Former are the clusters that were active before.
	Former []string `json:"former,omitempty"`
	// Checkpoints maps each resource to the resource version up to which deletions in the active cluster have been
	// recorded as tombstones.
	Checkpoints map[string]string `json:"checkpoints,omitempty"`
	// Tombstones lists the deletions that some clusters have not applied yet.
	// +kubebuilder:validation:MaxItems=1000
	Tombstones []StandbyTombstone `json:"tombstones,omitempty"`
	// Clusters shows the state of the copy in each cluster.
	// +listType=map
	// +listMapKey=name
	Clusters []StandbyClusterStatus `json:"clusters,omitempty"`
	// WorkloadOwners lists the objects for which operators run workloads of the application. After a move, the
	// condition Running is False until each of them has a workload in the active cluster.
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	WorkloadOwners []StandbyWorkloadOwner `json:"workloadOwners,omitempty"`
}

// StandbyWorkloadOwner is an object, usually a custom resource, that controls workloads of a standby application.
type StandbyWorkloadOwner struct {
	// Name identifies the object as KIND.GROUP/NAME.
	// +kubebuilder:validation:MaxLength=571
	Name string `json:"name"`
	// Cluster is the last active cluster in which the object had a workload.
	// +kubebuilder:validation:MaxLength=63
	Cluster string `json:"cluster"`
}

// StandbyTombstone records that an object was seen to be deleted in the active cluster.
type StandbyTombstone struct {
	// Resource is the object's resource, such as deployments.apps.
	Resource string `json:"resource"`
	// Name is the name of the deleted object.
	Name string `json:"name"`
	// UID is the UID of the deleted object.
	UID string `json:"uid"`
	// Clusters lists the clusters that have not applied the deletion yet.
	Clusters []string `json:"clusters"`
}

// StandbyClusterStatus is one cluster of a standby application.
type StandbyClusterStatus struct {
	// Name is the name of the cluster.
	Name string `json:"name"`
	// Objects counts the application's objects in the cluster.
	Objects int32 `json:"objects"`
	// Checks report what the cluster is missing to run the objects. They are part of the application's preflight.
	Checks []PreflightCheck `json:"checks,omitempty"`
}
