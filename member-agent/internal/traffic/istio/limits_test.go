package istio

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (f *fixture) testLimits() {
	before := f.service.DeepCopy()
	http := f.service.Spec.HTTP
	http.Limits, http.CircuitBreaker = &v1alpha1.RequestLimits{ConcurrentRequestsPerPod: 9}, &v1alpha1.CircuitBreaker{ErrorPercent: 50, OpenSeconds: 7}
	http.ShedWhenCenterLost = []v1alpha1.ShedPath{{PathPrefix: "/statements"}}
	f.service.Status.Sites = []v1alpha1.RouteSite{{Cluster: "north-1", Center: "a"}, {Cluster: "north-2", Center: "a"}, {Cluster: "south-1", Center: "b"}}
	f.await(proven)
	f.expect("the limits of two gateway pods", fmt.Sprint(*f.status.Limits), "{1 5 0}")
	f.expect("the backend's policy", f.stored(kindDestinationRule, localName(f.service, "north-1"),
		`{..http2MaxRequests} {..outlierDetection['consecutive5xxErrors','baseEjectionTime']}`), "5 5 7s")
	f.expect("what ejects a peer", f.stored(kindDestinationRule, peersName(f.service),
		`{..outlierDetection['consecutive5xxErrors','consecutiveGatewayErrors','consecutiveLocalOriginFailures']}`), "0 0 3")
	f.expect("the shed paths", f.destinationsOf("shed"), "")

	f.servers["south-1"].Stop()
	f.reconcileUntil(f.driver.Apply, func(reason string) bool { return reason == proven && f.destinationsOf("shed") == "503" })
	f.expect("the first routes", f.stored(kindVirtualService, routeName(f.service), `{.spec.http[:2].name} {.spec.http[1].match[0].uri.exact}`),
		"proof shed /statements")
	f.startPeer("south-1", peerAddress["south-1"])
	f.reconcileUntil(f.driver.Apply, func(reason string) bool { return reason == proven && f.destinationsOf("shed") == "" })
	f.service = before
	f.await(proven)
}
