package mcs

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	mcsv1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"tripod.dev/tripod/internal/traffic/mcs/plan"
)

// addEventHandlers maps each change in the cluster to the multi-cluster Services that it affects.
func (s *clusterSyncer) addEventHandlers() error {
	enqueueNamesake := func(object client.Object) { s.enqueue(cache.MetaObjectToName(object)) }
	return errors.Join(
		onChange(s.cache.exports, enqueueNamesake),
		onChange(s.cache.imports, enqueueNamesake),
		onChange(s.cache.services, func(service *corev1.Service) {
			if name := service.Labels[plan.LabelService]; name != "" {
				s.enqueue(cache.NewObjectName(service.Namespace, name))
			}
			s.enqueueIfExported(cache.MetaObjectToName(service))
		}),
		onChange(s.cache.slices, func(slice *discoveryv1.EndpointSlice) {
			if isManaged(slice) {
				s.toReconcile.Add(serviceOf(slice))
			} else {
				s.enqueueIfExported(serviceOf(slice))
			}
		}),
		onChange(s.cache.nodes, func(node *corev1.Node) {
			for _, slice := range indexed[*discoveryv1.EndpointSlice](s.cache.slices, byNode, node.Name) {
				s.enqueueIfExported(serviceOf(slice))
			}
		}),
		onChange(s.cache.namespaces, func(namespace *corev1.Namespace) {
			for _, service := range s.registry.servicesIn(namespace.Name) {
				s.enqueue(service)
			}
			for _, informer := range []cache.SharedIndexInformer{s.cache.exports, s.cache.imports} {
				for _, object := range indexed[client.Object](informer, cache.NamespaceIndex, namespace.Name) {
					enqueueNamesake(object)
				}
			}
		}),
	)
}

func (s *clusterSyncer) enqueue(service cache.ObjectName) {
	s.toPublish.Add(service)
	s.toReconcile.Add(service)
}

func (s *clusterSyncer) enqueueIfExported(service cache.ObjectName) {
	if get[mcsv1.ServiceExport](s.cache.exports.GetStore(), service.Namespace, service.Name) != nil {
		s.enqueue(service)
	}
}

func (s *clusterSyncer) exportChanged(service cache.ObjectName) { s.toReconcile.Add(service) }

func (s *clusterSyncer) stateChanged(cluster string) {
	for _, serviceImport := range indexed[client.Object](s.cache.imports, byExporter, cluster) {
		s.toReconcile.Add(cache.MetaObjectToName(serviceImport))
	}
}

// onChange calls handle with both versions of an updated object, because their labels may name different Services.
func onChange[T client.Object](informer cache.SharedIndexInformer, handle func(T)) error {
	notify := func(object any) {
		if deleted, ok := object.(cache.DeletedFinalStateUnknown); ok {
			object = deleted.Obj
		}
		if typed, ok := object.(T); ok {
			handle(typed)
		}
	}
	_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: notify, DeleteFunc: notify, UpdateFunc: func(before, after any) {
		if before != after { // A resync passes the same object twice.
			notify(before)
		}
		notify(after)
	}})
	return err
}
