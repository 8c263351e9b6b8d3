package controller_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func passwordSecret(name string) *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name}, StringData: map[string]string{"password": "first-" + name}}
}

// rotate changes a password, and returns the text by which a manifest has it.
func (h *hub) rotate(secret, password string) string {
	h.patch(passwordSecret(secret), fmt.Sprintf(`{"stringData":{"password":%q}}`, password))
	return base64.StdEncoding.EncodeToString([]byte(password))
}

func TestUrgentChangesPassAWaitingOrder(t *testing.T) {
	h := newHubWithApprovals(t)
	p, exempt, autoscaler := stagedForOrders("ledger"), passwordSecret("exempt"), &unstructured.Unstructured{}
	exempt.Annotations = map[string]string{v1alpha1.AnnotationSkipRelease: "true"}
	p.Spec.Replicas = v1alpha1.ReplicaPolicy{Strategy: v1alpha1.StrategyDuplicate}
	for kind, version := range map[string]string{"Secret": "v1", "Deployment": "apps/v1", "HorizontalPodAutoscaler": "autoscaling/v2"} {
		p.Spec.Resources = append(p.Spec.Resources, v1alpha1.ResourceSelector{APIVersion: version, Kind: kind, LabelSelector: &metav1.LabelSelector{}})
	}
	if err := yaml.Unmarshal([]byte(`{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {namespace: pay, name: worker},
  spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: worker}, minReplicas: 2, maxReplicas: 4}}`), autoscaler); err != nil {
		t.Fatal(err)
	}
	for _, object := range []client.Object{api(2), settings("app"), exempt, passwordSecret("staged"), autoscaler, p} {
		h.create(object)
	}
	h.released(v1alpha1.ReasonApprovalRequired)
	h.state("n1", "", "")
	h.orderSays(h.orderRevision("ledger", 2), "Succeeded", "n1")
	h.releasedRevision(2, "n1")

	// The annotation on the second Secret is not approved yet.
	h.patch(passwordSecret("staged"), fmt.Sprintf(`{"metadata":{"annotations":{%q:"true"}}}`, v1alpha1.AnnotationSkipRelease))
	unapproved := h.rotate("staged", "unapproved")
	h.patch(settings("app"), `{"data":{"k":"next"}}`)
	h.released(v1alpha1.ReasonApprovalRequired)
	h.patch(api(2), `{"spec":{"replicas":5}}`)
	h.patch(autoscaler, `{"spec":{"maxReplicas":9}}`)
	rotated := h.rotate("exempt", "rotated")
	for _, text := range []string{`"replicas":5`, `"maxReplicas":9`, rotated} {
		h.delivers(text)
	}
	h.withholds(unapproved)

	// A rollback keeps the urgent changes, and names the Secret that it restores.
	o := h.orderRevision("ledger", h.placement("ledger").Status.Release.LatestRevision)
	h.delivers(unapproved)
	h.abort(o, base64.StdEncoding.EncodeToString([]byte("first-exempt")))
	for _, text := range []string{`"replicas":5`, `"maxReplicas":9`, rotated} {
		h.delivers(text)
	}
	h.orderSays(o, v1alpha1.AnnotationSkipRelease)
	if got := h.placement("ledger").Status.Release.RestoredSecrets; !slices.Equal(got, []string{"staged"}) {
		t.Errorf("the Placement names the restored Secrets %v", got)
	}
}
