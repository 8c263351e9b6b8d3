// Package templates says which of Kubernetes' own kinds the hub serves, and keeps them from acting there.
package templates

import (
	"errors"
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	nodev1 "k8s.io/api/node/v1"
	policyv1 "k8s.io/api/policy/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/registry/rest"
	genericapiserver "k8s.io/apiserver/pkg/server"
	serverstorage "k8s.io/apiserver/pkg/server/storage"
	"k8s.io/client-go/discovery"
	"k8s.io/kubernetes/pkg/capabilities"
	"k8s.io/kubernetes/pkg/controlplane"
	controlplaneapiserver "k8s.io/kubernetes/pkg/controlplane/apiserver"
	autoscalingrest "k8s.io/kubernetes/pkg/registry/autoscaling/rest"
	batchrest "k8s.io/kubernetes/pkg/registry/batch/rest"
	endpointstore "k8s.io/kubernetes/pkg/registry/core/endpoint/storage"
	limitstore "k8s.io/kubernetes/pkg/registry/core/limitrange/storage"
	volumestore "k8s.io/kubernetes/pkg/registry/core/persistentvolume/storage"
	claimstore "k8s.io/kubernetes/pkg/registry/core/persistentvolumeclaim/storage"
	podstore "k8s.io/kubernetes/pkg/registry/core/pod/storage"
	controllerstore "k8s.io/kubernetes/pkg/registry/core/replicationcontroller/storage"
	corerest "k8s.io/kubernetes/pkg/registry/core/rest"
	discoveryrest "k8s.io/kubernetes/pkg/registry/discovery/rest"
	networkingrest "k8s.io/kubernetes/pkg/registry/networking/rest"
	noderest "k8s.io/kubernetes/pkg/registry/node/rest"
	policyrest "k8s.io/kubernetes/pkg/registry/policy/rest"
	schedulingrest "k8s.io/kubernetes/pkg/registry/scheduling/rest"
	storagerest "k8s.io/kubernetes/pkg/registry/storage/rest"
)

// ServedResources are the built-in API versions and resources of the hub: the
// generic control plane's, and the stable ones that templates are made of. What
// is not named here is not only not served: upstream starts no informer for it.
func ServedResources() *serverstorage.ResourceConfig {
	served := controlplane.DefaultGenericAPIResourceConfigSource()
	served.EnableVersions(
		appsv1.SchemeGroupVersion,
		autoscalingv1.SchemeGroupVersion,
		autoscalingv2.SchemeGroupVersion,
		batchv1.SchemeGroupVersion,
		networkingv1.SchemeGroupVersion,
		policyv1.SchemeGroupVersion,
		discoveryv1.SchemeGroupVersion,
		nodev1.SchemeGroupVersion,
		schedulingv1.SchemeGroupVersion,
		storagev1.SchemeGroupVersion,
	)
	served.DisableResources(
		networkingv1.SchemeGroupVersion.WithResource("ipaddresses"),
		networkingv1.SchemeGroupVersion.WithResource("servicecidrs"),
		storagev1.SchemeGroupVersion.WithResource("csinodes"),
		storagev1.SchemeGroupVersion.WithResource("csistoragecapacities"),
		storagev1.SchemeGroupVersion.WithResource("volumeattachments"),
	)
	for _, runs := range []string{"nodes", "bindings"} {
		served.DisableResources(corev1.SchemeGroupVersion.WithResource(runs))
	}
	return served
}

// StorageProviders are the generic control plane's and those of the templates.
func StorageProviders(c *controlplaneapiserver.CompletedConfig, d discovery.DiscoveryInterface) ([]controlplaneapiserver.RESTStorageProvider, error) {
	capabilities.Setup(true, 0) // hub/access judges who may write a privileged container
	providers, err := c.GenericStorageProviders(d)
	if err != nil {
		return nil, err
	}
	for i, provider := range providers {
		if core, ok := provider.(*corerest.GenericConfig); ok {
			providers[i] = coreProvider{core}
		}
	}
	return append(providers,
		appsProvider{},
		autoscalingrest.RESTStorageProvider{},
		batchrest.RESTStorageProvider{},
		networkingrest.RESTStorageProvider{},
		policyrest.RESTStorageProvider{},
		discoveryrest.StorageProvider{},
		noderest.RESTStorageProvider{},
		storagerest.RESTStorageProvider{},
		// Without its start hook, which makes the classes that every cluster has.
		struct {
			controlplaneapiserver.RESTStorageProvider
		}{schedulingrest.RESTStorageProvider{}},
	), nil
}

// coreProvider adds to the generic core group the kinds that templates need.
type coreProvider struct{ *corerest.GenericConfig }

func (p coreProvider) NewRESTStorage(served serverstorage.APIResourceConfigSource, options generic.RESTOptionsGetter) (genericapiserver.APIGroupInfo, error) {
	group, err := p.GenericConfig.NewRESTStorage(served, options)
	if err != nil {
		return genericapiserver.APIGroupInfo{}, err
	}
	claims, claimStatus, err1 := claimstore.NewREST(options)
	volumes, volumeStatus, err2 := volumestore.NewREST(options)
	services, err3 := newServiceStorage(options)
	endpoints, err4 := endpointstore.NewREST(options)
	limits, err5 := limitstore.NewREST(options)
	controllers, err6 := controllerstore.NewStorage(options)
	pods, err7 := podstore.NewStorage(options, nil, nil, nil, nil)
	if err := errors.Join(err1, err2, err3, err4, err5, err6, err7); err != nil {
		return genericapiserver.APIGroupInfo{}, err
	}
	// Without a period of grace: no kubelet would end it.
	pods.Pod.DeleteStrategy = struct{ rest.RESTDeleteStrategy }{pods.Pod.DeleteStrategy}
	maps.Copy(group.VersionedResourcesStorageMap[corev1.SchemeGroupVersion.Version], map[string]rest.Storage{
		"persistentvolumeclaims": claims, "persistentvolumeclaims/status": claimStatus,
		"persistentvolumes": volumes, "persistentvolumes/status": volumeStatus,
		"services": services, "services/status": services.status(), "endpoints": endpoints, "limitranges": limits,
		"replicationcontrollers": controllers.Controller, "replicationcontrollers/status": controllers.Status, "replicationcontrollers/scale": controllers.Scale,
		"pods": pods.Pod, "pods/status": pods.Status,
	})
	return group, nil
}

// GroupPriorities order the groups in discovery, as kube-apiserver does.
func GroupPriorities() map[schema.GroupVersion]controlplaneapiserver.APIServicePriority {
	priorities := controlplaneapiserver.DefaultGenericAPIServicePriorities()
	for gv, group := range map[schema.GroupVersion]int32{
		{Group: "apps", Version: "v1"}:              17800,
		{Group: "autoscaling", Version: "v1"}:       17500,
		{Group: "batch", Version: "v1"}:             17400,
		{Group: "networking.k8s.io", Version: "v1"}: 17200,
		{Group: "policy", Version: "v1"}:            17100,
		{Group: "storage.k8s.io", Version: "v1"}:    16800,
		{Group: "scheduling.k8s.io", Version: "v1"}: 16600,
		{Group: "node.k8s.io", Version: "v1"}:       16300,
		{Group: "discovery.k8s.io", Version: "v1"}:  16200,
	} {
		priorities[gv] = controlplaneapiserver.APIServicePriority{Group: group, Version: 15}
	}
	priorities[schema.GroupVersion{Group: "autoscaling", Version: "v2"}] = controlplaneapiserver.APIServicePriority{Group: 17500, Version: 30}
	return priorities
}
