package gatewayapi

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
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
	f.north.serve(t, canaryHost, respondWith("canary"))
	before := f.north.objects(t, "api")
	f.north.addPod(t, "pay", "api", backendHost, "app: api, tripod.dev/serving: 'true', pool.tripod.dev/main-1: 'true'")
	f.publish(t, split.Split{})
	eventually(t, func() error { // A pod update also waits for this label before it creates a canary.
		var list discoveryv1.EndpointSliceList
		must(t, f.north.api.List(t.Context(), &list, client.HasLabels{split.LabelPodUpdate, v1alpha1.LabelGlobalService}))
		return equal(len(list.Items), 1)
	})
	f.north.addPod(t, "pay", "canary", canaryHost, "app: api, pool.tripod.dev/canary-1: 'true'")
	defer f.north.exposeBackend(t, "api")
	defer f.north.api.Delete(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "canary"}})
	f.publish(t, split.Split{Preload: "canary-1"})
	f.expect(t, "north")
	earlier := httproute.PoolName(f.service("pay/api"), "main-1") // A pool of an earlier release keeps its name.
	f.stop["north"]()
	f.north.apply(t, fmt.Sprintf("apiVersion: v1\nkind: Service\nmetadata: {namespace: pay, name: %s, labels: {%s: api, %s: Gateway}}\nspec: {clusterIP: None}",
		earlier, v1alpha1.LabelGlobalService, v1alpha1.LabelTrafficDriver))
	f.annotate(t, split.Split{Preload: "main-1"})
	f.startAgent(t, f.north)
	f.commit("api")
	f.publish(t, split.Split{Canary: "canary-1", Header: v1alpha1.CanaryHeader{Name: "x-beta", Value: "true"}, Preload: "main-1"})
	f.expect(t, "north")
	f.expect(t, "canary", "X-Beta", "true")
	f.publish(t, split.Split{Main: "main-1", Canary: "canary-1", Percent: 25})
	must(t, equal(f.north.sendsTo(t, earlier) && f.north.sendsTo(t, backendName(f.service("pay/api"), "canary-1")), true))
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

// annotate changes the backend in north as a pod update does.
func (f *fleet) annotate(t *testing.T, s split.Split) {
	t.Helper()
	published := split.Published{ID: digest(s), Split: s}
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:"1"},"annotations":{%q:%q}},"spec":{"selector":{%q:"true"}}}`,
		split.LabelPodUpdate, split.AnnotationSplit, published.Encode(), split.LabelServing)
	must(t, f.north.api.Patch(t.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "api"}}, client.RawPatch(types.MergePatchType, patch)))
}

// publish annotates the backend, and waits for the proof.
func (f *fleet) publish(t *testing.T, s split.Split) {
	t.Helper()
	f.annotate(t, s)
	eventually(t, func() error {
		proof, _ := f.splits.Load("north pay/api")
		return equal(proof.(reconcile.SplitProof).Status(digest(s)), split.Status{Routed: true, Proven: true, Preloaded: s.Preload != ""})
	})
}
