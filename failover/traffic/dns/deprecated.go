package dns

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Withdraw removes a service's records.
//
// Deprecated: use Forget.
func (t *Table) Withdraw(_ context.Context, service string) error {
	t.Forget(func(name string) bool { return name == service })
	return nil
}

// storedInAPI implements traffic.Stored for the deprecated Config.RESTConfig.
type storedInAPI struct {
	config *rest.Config
	api    client.Reader
}

func (*storedInAPI) HasLeader() bool { return true }

// Linearize has nothing to wait for, because a list is a consistent read.
func (*storedInAPI) Linearize(context.Context) error { return nil }

func (s *storedInAPI) GlobalServices(ctx context.Context) (services []*v1alpha1.GlobalService, err error) {
	if s.api == nil {
		scheme := runtime.NewScheme()
		if err := v1alpha1.AddToScheme(scheme); err != nil {
			return nil, err
		}
		if s.api, err = client.New(s.config, client.Options{Scheme: scheme}); err != nil {
			return nil, err
		}
	}
	var list v1alpha1.GlobalServiceList
	err = s.api.List(ctx, &list)
	for i := range list.Items {
		services = append(services, &list.Items[i])
	}
	return services, err
}
