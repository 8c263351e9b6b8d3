package mcs

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

const (
	byService  = "service"
	byNode     = "node"
	byExporter = "exporter"

	// namespaceResync bounds the time until the deletion of a hub namespace takes effect. It causes no request.
	namespaceResync = 5 * time.Minute
)

// clusterCache has the informers of one cluster. Their objects are shared, and must not be modified.
type clusterCache struct {
	exports, imports, services, slices, nodes, namespaces cache.SharedIndexInformer
}

func newClusterCache(api client.WithWatch) clusterCache {
	inform := func(object client.Object, emptyList client.ObjectList, resync time.Duration, indexers cache.Indexers) cache.SharedIndexInformer {
		return cache.NewSharedIndexInformer(&cache.ListWatch{
			ListWithContextFunc: func(ctx context.Context, options metav1.ListOptions) (runtime.Object, error) {
				list := emptyList.DeepCopyObject().(client.ObjectList)
				return list, api.List(ctx, list, &client.ListOptions{Raw: &options, Limit: options.Limit, Continue: options.Continue})
			},
			WatchFuncWithContext: func(ctx context.Context, options metav1.ListOptions) (watch.Interface, error) {
				return api.Watch(ctx, emptyList, &client.ListOptions{Raw: &options})
			},
		}, object, resync, indexers)
	}
	return clusterCache{
		exports: inform(&mcsv1.ServiceExport{}, &mcsv1.ServiceExportList{}, 0, cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}),
		imports: inform(&mcsv1.ServiceImport{}, &mcsv1.ServiceImportList{}, 0, cache.Indexers{
			cache.NamespaceIndex: cache.MetaNamespaceIndexFunc, byExporter: exportersOf,
		}),
		services:   inform(&corev1.Service{}, &corev1.ServiceList{}, 0, nil),
		slices:     inform(&discoveryv1.EndpointSlice{}, &discoveryv1.EndpointSliceList{}, 0, cache.Indexers{byService: serviceKeyOf, byNode: nodesOf}),
		nodes:      inform(&corev1.Node{}, &corev1.NodeList{}, 0, nil),
		namespaces: inform(&corev1.Namespace{}, &corev1.NamespaceList{}, namespaceResync, nil),
	}
}

func (c clusterCache) informers() []cache.SharedIndexInformer {
	return []cache.SharedIndexInformer{c.exports, c.imports, c.services, c.slices, c.nodes, c.namespaces}
}

// read leaves the fields Cluster and Excluded empty.
func (c clusterCache) read(service cache.ObjectName) plan.Local {
	namespace, name := service.Parts()
	local := plan.Local{
		NamespacedName: service.AsNamespacedName(),
		ServiceExport:  get[mcsv1.ServiceExport](c.exports.GetStore(), namespace, name),
		ServiceImport:  get[mcsv1.ServiceImport](c.imports.GetStore(), namespace, name),
		Service:        get[corev1.Service](c.services.GetStore(), namespace, name),
		ExportService:  get[corev1.Service](c.services.GetStore(), namespace, plan.ExportServiceName(name)),
		ImportService:  get[corev1.Service](c.services.GetStore(), namespace, plan.ImportServiceName(name)),
		NodeIPs:        map[string][]string{},
	}
	for _, slice := range indexed[*discoveryv1.EndpointSlice](c.slices, byService, service.String()) {
		if isManaged(slice) {
			local.Slices = append(local.Slices, slice)
			continue
		}
		local.PodSlices = append(local.PodSlices, slice)
		nodes, _ := nodesOf(slice)
		for _, node := range nodes {
			local.NodeIPs[node] = readyNodeIPs(get[corev1.Node](c.nodes.GetStore(), "", node))
		}
	}
	return local
}

// trim drops the large fields that no plan reads.
func trim(object any) (any, error) {
	if o, ok := object.(client.Object); ok {
		o.SetManagedFields(nil)
	}
	if node, ok := object.(*corev1.Node); ok {
		node.Labels, node.Annotations = nil, nil
		node.Status = corev1.NodeStatus{Addresses: node.Status.Addresses, Conditions: node.Status.Conditions}
	}
	return object, nil
}

func readyNodeIPs(node *corev1.Node) (ips []string) {
	ready := func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	}
	if node == nil || !slices.ContainsFunc(node.Status.Conditions, ready) {
		return nil
	}
	for _, address := range node.Status.Addresses {
		if address.Type == corev1.NodeInternalIP {
			ips = append(ips, address.Address)
		}
	}
	return ips
}

func isManaged(slice *discoveryv1.EndpointSlice) bool {
	return slice.Labels[discoveryv1.LabelManagedBy] == plan.Manager
}

func serviceOf(slice *discoveryv1.EndpointSlice) cache.ObjectName {
	if isManaged(slice) {
		return cache.NewObjectName(slice.Namespace, slice.Labels[plan.LabelService])
	}
	return cache.NewObjectName(slice.Namespace, slice.Labels[discoveryv1.LabelServiceName])
}

func serviceKeyOf(slice any) ([]string, error) {
	return []string{serviceOf(slice.(*discoveryv1.EndpointSlice)).String()}, nil
}

func nodesOf(slice any) (nodes []string, _ error) {
	for _, endpoint := range slice.(*discoveryv1.EndpointSlice).Endpoints {
		if endpoint.NodeName != nil {
			nodes = append(nodes, *endpoint.NodeName)
		}
	}
	return nodes, nil
}

func exportersOf(serviceImport any) (clusters []string, _ error) {
	for _, export := range plan.RecordedExports(serviceImport.(*mcsv1.ServiceImport)) {
		clusters = append(clusters, export.Cluster)
	}
	return clusters, nil
}

// get returns nil for an absent object.
func get[T any](store cache.Store, namespace, name string) *T {
	item, _, _ := store.GetByKey(cache.NewObjectName(namespace, name).String()) // An informer's store cannot fail.
	object, _ := item.(*T)
	return object
}

func indexed[T any](informer cache.SharedIndexInformer, index, value string) (objects []T) {
	items, _ := informer.GetIndexer().ByIndex(index, value) // The index exists.
	for _, item := range items {
		objects = append(objects, item.(T))
	}
	return objects
}
