package inspection

import (
	"crypto/ed25519"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/guardpod"
	"tripod.dev/tripod/test/restricted"
)

func TestTheProberOfARestrictedAgentIsRestricted(t *testing.T) {
	agent := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: "tripod-agent"}}
	pod := &agent.Spec.Template.Spec
	*pod = corev1.PodSpec{Containers: []corev1.Container{{Name: "agent"}},
		SecurityContext: &corev1.PodSecurityContext{SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}}}
	guardpod.Restrict(pod, &pod.Containers[0], guardpod.User{Assigned: true})
	c := cluster{Interface: fake.NewClientset(agent), key: make(ed25519.PrivateKey, ed25519.PrivateKeySize)}
	template, err := c.podTemplate(t.Context(), nodeProberName)
	if err != nil {
		t.Fatal(err)
	}
	restricted.Require(t, "the prober", &template.Spec)
}
