package gatewayapi

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

func (f *fleet) testPools(t *testing.T) {
	const canaryHost = backendHost + 1
	listener, err := net.Listen("tcp", f.north.ip(canaryHost)+":8080")
	must(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "canary") })}
	go server.Serve(listener)
	defer server.Close()
	defer f.north.exposeBackend(t, "api")
	before := f.north.objects(t, "api")
	for pool, host := range map[string]int{"main-1": backendHost, "canary-1": canaryHost} {
		f.north.apply(t, fmt.Sprintf(`apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {namespace: pay, name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: IPv4
ports: [{name: http, port: 8080}]
endpoints: [{addresses: [%s], conditions: {ready: true}}]`, httproute.PoolName(f.service("pay/api"), pool), f.north.ip(host)))
	}
	f.publish(t, split.Split{Preload: "canary-1"})
	f.expect(t, "north")
	f.publish(t, split.Split{Canary: "canary-1", Header: v1alpha1.CanaryHeader{Name: "x-beta", Value: "true"}, Preload: "main-1"})
	f.expect(t, "north")
	f.expect(t, "canary", "X-Beta", "true")
	f.publish(t, split.Split{Main: "main-1", Canary: "canary-1", Percent: 25})
	for _, c := range []*cluster{f.north, f.south} {
		counts := map[string]int{}
		for range 40 {
			counts[c.get(1).outcome]++
		}
		if counts["canary"] < 7 || counts["north"] < 27 || len(counts) != 2 {
			t.Errorf("a weight of 25 %% gave %v through %s", counts, c.name)
		}
	}
	f.publish(t, split.Split{})
	f.expect(t, "north", "X-Beta", "true")
	eventually(t, func() error { return equal(f.north.objects(t, "api"), before) })
}

// publish annotates the backend in north as a pod update does, and waits for the proof.
func (f *fleet) publish(t *testing.T, s split.Split) {
	t.Helper()
	published := split.Published{ID: digest(s), Split: s}
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}},"spec":{"selector":{%q:"true"}}}`, split.AnnotationSplit, published.Encode(), split.LabelServing)
	must(t, f.north.api.Patch(t.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "api"}}, client.RawPatch(types.MergePatchType, patch)))
	eventually(t, func() error {
		proof, _ := f.splits.Load("north pay/api")
		return equal(proof.(reconcile.SplitProof).Status(published.ID), split.Status{Routed: true, Proven: true, Preloaded: s.Preload != ""})
	})
}
