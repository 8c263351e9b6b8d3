package effector

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/member-agent/pods"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestAnAddressOfAnotherNodeIsReported(t *testing.T) {
	node := func(name, address string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: address}}}}
	}
	cluster := pods.New(fake.NewClientset(node("own", "192.0.2.1"), node("other", "192.0.2.2"),
		&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"}},
		&corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db-0", UID: "1"}, Spec: corev1.PodSpec{NodeName: "own"}}))
	e := maintainer{&Effector{grants: &grants{}, cfg: Config{Cluster: "north-1", Pods: cluster}}}
	for address, want := range map[string]bool{"192.0.2.1:30432": false, "192.0.2.2:30432": true, "192.0.2.100:5432": false} {
		var s replica
		if _, err := e.observePod(t.Context(), &s, &agentv1.RoleGrant{Dataset: &agentv1.DatasetKey{Namespace: "pay", Name: "db"},
			Peers: []*agentv1.DatasetPeer{{Cluster: "north-2", Address: "192.0.2.2:30432"}, {Cluster: "north-1", Address: address}}}); err != nil {
			t.Fatal(err)
		}
		var o driver.Observation
		s.pod.Load().addTo(&o)
		if got := slices.ContainsFunc(o.Checks, func(c driver.Check) bool { return c.Name == "Address" }); got != want {
			t.Errorf("for the address %s, the checks are %v", address, o.Checks)
		}
	}
}
