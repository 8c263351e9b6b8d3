package istio

import (
	"fmt"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const sharedHost = "all.pay.example.test"

// testKeys expects an ActiveOnly route that is active in north-2.
func (f *fixture) testKeys() {
	stored := func(template string) string { return f.stored(kindVirtualService, keysName(f.service.Name), template) }
	keys := &v1alpha1.KeyRoute{Cell: "a", Host: sharedHost, Modulus: 10, Slots: "0-4"}
	f.service.Status.Keys = keys
	for location, want := range map[v1alpha1.KeyLocation]string{
		{Header: "X-User"}:  `{"x-user":{"regex":"^[-+]?(\\d*[0-4])$"}}`,
		{PathPrefix: "/u/"}: `{"regex":"^/u/[-+]?(\\d*[0-4])(/.*)?$"}`,
	} {
		keys.KeyLocation = location
		f.await("NotServed")
		f.await(proven)
		f.expect("the match of keys", stored(`{.spec.http[1].match[1]['headers','uri','withoutHeaders','port']}`), want+` {"tripod-cell":{"regex":".+"}} 443`)
	}
	f.expect("the scope", stored(`{.spec.hosts[*]} {.spec.gateways[*]}`), sharedHost+" edge/public")
	f.expect("the destination", stored(`{.spec.http[1].route[*].destination.subset} {.spec.http[1].headers.request.set.tripod-cell}`), "north-2 a")
	f.expect("the peer route of a standby", stored(`{.spec.http[2]['match','directResponse']}`), `[{"headers":{"tripod-cell":{"exact":"a"}},"port":9443}] {"status":503}`)
	f.expect("the report", fmt.Sprint(f.status.ProvenPods, f.status.Targets[3]), "2 {keys of "+sharedHost+" Active [{north-2 3}]}")

	front := f.service.DeepCopy()
	front.Name, front.Spec.Host = "front", sharedHost
	must(f.t, checkHostConflict(f.t.Context(), f.cluster.NewPass(front), &gateway{key: "edge/public"}))

	f.service.Status.Keys = nil
	f.await(proven)
	if got := stored(`{.kind}`); !strings.Contains(got, "not found") {
		f.t.Errorf("after the removal of the keys: %s", got)
	}
}
