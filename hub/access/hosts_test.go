package access

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
)

func TestAReservedHostNeedsNoListOfGlobalServices(t *testing.T) {
	for host, want := range map[string]int{"api.pay.test": 0, "api.free.test": 1} {
		client := fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(),
			map[schema.GroupVersionResource]string{tripod("globalservices"): "GlobalServiceList"})
		owners := hostOwners{reserved: []claim{claimOf("pay.test", "pay")}}
		err := owners.read(t.Context(), &Rules{cfg: Config{Client: client}}, claimOf(host, "pay"))
		if got := len(client.Actions()); err != nil || got != want {
			t.Errorf("host %s caused %d requests and the error %v, want %d requests", host, got, err, want)
		}
	}
}
