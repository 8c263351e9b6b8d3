package templates

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/registry/generic"
	"k8s.io/apiserver/pkg/registry/rest"
	genericapiserver "k8s.io/apiserver/pkg/server"
	serverstorage "k8s.io/apiserver/pkg/server/storage"
	"k8s.io/apiserver/pkg/warning"
	"k8s.io/kubernetes/pkg/apis/apps"
	"k8s.io/kubernetes/pkg/apis/core"
	appsrest "k8s.io/kubernetes/pkg/registry/apps/rest"
	statefulsetstore "k8s.io/kubernetes/pkg/registry/apps/statefulset/storage"
)

// appsProvider is upstream's, except that the sizes in a StatefulSet's claim templates may change. The agents expand the claims.
type appsProvider struct{ appsrest.StorageProvider }

func (p appsProvider) NewRESTStorage(served serverstorage.APIResourceConfigSource, options generic.RESTOptionsGetter) (genericapiserver.APIGroupInfo, error) {
	group, err := p.StorageProvider.NewRESTStorage(served, options)
	if sets, ok := group.VersionedResourcesStorageMap[appsv1.SchemeGroupVersion.Version]["statefulsets"].(*statefulsetstore.REST); ok {
		sets.UpdateStrategy = resizableStrategy{sets.UpdateStrategy}
	}
	return group, err
}

type resizableStrategy struct{ rest.RESTUpdateStrategy }

// ValidateUpdate also accepts a smaller size, so that a user can revert an expansion that a cluster has rejected.
func (s resizableStrategy) ValidateUpdate(ctx context.Context, obj, old runtime.Object) field.ErrorList {
	next, before := obj.(*apps.StatefulSet).Spec.VolumeClaimTemplates, old.(*apps.StatefulSet).DeepCopy()
	for i, template := range before.Spec.VolumeClaimTemplates[:min(len(next), len(before.Spec.VolumeClaimTemplates))] {
		requests, size := template.Spec.Resources.Requests, next[i].Spec.Resources.Requests[core.ResourceStorage]
		previous, found := requests[core.ResourceStorage]
		if !found || size.Sign() <= 0 {
			continue
		}
		if size.Cmp(previous) < 0 {
			warning.AddWarning(ctx, "", fmt.Sprintf("the existing PersistentVolumeClaims of claim template %s do not shrink", template.Name))
		}
		requests[core.ResourceStorage] = size
	}
	return s.RESTUpdateStrategy.ValidateUpdate(ctx, obj, before)
}
