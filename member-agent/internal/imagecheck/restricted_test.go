package imagecheck

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/member-agent/internal/openshift"
	"tripod.dev/tripod/test/restricted"
)

func TestThePullPodIsRestrictedAndLeavesItsUIDToOpenShift(t *testing.T) {
	for _, uidRange := range []string{"", "1000680000/10000"} {
		cluster := fake.NewClientset(&corev1.Namespace{
			ObjectMeta: metav1.ObjectMeta{Name: "shop", Annotations: map[string]string{openshift.AnnotationUIDRange: uidRange}}})
		var created *corev1.Pod
		cluster.PrependReactor("create", "pods", func(action k8stesting.Action) (bool, runtime.Object, error) {
			created = action.(k8stesting.CreateAction).GetObject().(*corev1.Pod)
			return true, nil, errors.ErrUnsupported
		})
		if err := (&puller{cluster: cluster}).pull(t.Context(), pullPod(images.Request{Namespace: "shop"}, "", &corev1.Node{})); created == nil {
			t.Fatal(err)
		}
		restricted.Require(t, "the pull pod", &created.Spec)
		if uid := created.Spec.Containers[0].SecurityContext.RunAsUser; (uid == nil) != (uidRange != "") {
			t.Errorf("with the UID range %q, runAsUser is %v", uidRange, uid)
		}
	}
}
