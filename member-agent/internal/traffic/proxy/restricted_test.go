package proxy

import (
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/restricted"
)

func TestTheProxysPodIsRestricted(t *testing.T) {
	for _, pooler := range []*v1alpha1.ProxyPooler{nil, {SecretName: "users"}} {
		template := podTemplate(&v1alpha1.GlobalService{Spec: v1alpha1.GlobalServiceSpec{Proxy: &v1alpha1.ServiceProxy{Pooler: pooler}}}, false)
		restricted.Require(t, "the proxy", &template.Spec)
	}
}
