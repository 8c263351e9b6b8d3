package kinds

import (
	"fmt"
	"sync"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Scheme returns the process's scheme, with the kinds of Kubernetes and Tripod. Callers must not change it.
var Scheme = sync.OnceValue(NewScheme)

// NewScheme returns a copy of Scheme, to which the caller may add the kinds of another project.
func NewScheme() *runtime.Scheme {
	scheme := runtime.NewScheme()
	utilruntime.Must(clientgoscheme.AddToScheme(scheme))
	for _, k := range Table {
		scheme.AddKnownTypes(v1alpha1.GroupVersion, k.Object, k.List)
	}
	metav1.AddToGroupVersion(scheme, v1alpha1.GroupVersion)
	return scheme
}

// NewRESTMapper maps Tripod's kinds without discovery. The caller may add others.
func NewRESTMapper() *meta.DefaultRESTMapper {
	mapper := meta.NewDefaultRESTMapper(nil)
	for _, k := range Table {
		scope := meta.RESTScopeRoot
		if k.Namespaced {
			scope = meta.RESTScopeNamespace
		}
		mapper.Add(v1alpha1.GroupVersion.WithKind(k.Name()), scope)
	}
	return mapper
}

// NewClient returns a client with Scheme. The server need not be running yet.
func NewClient(config *rest.Config) (client.WithWatch, error) {
	c, err := client.NewWithWatch(config, client.Options{Scheme: Scheme()})
	if err != nil {
		return nil, fmt.Errorf("cannot create a client for %s: %w", config.Host, err)
	}
	return c, nil
}
