package view

import (
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	authorizationclient "k8s.io/client-go/kubernetes/typed/authorization/v1"
	"k8s.io/client-go/rest"
)

func TestAnAccessReviewSaysWhatTheViewWouldDo(t *testing.T) {
	f := newFleet(t, Config{})
	newAgent(t, f.View, "north-1", podResource, nodeResource).sync()
	f.rights.deny("nodes")
	api := authorizationclient.NewForConfigOrDie(&rest.Config{Host: f.server.URL, QPS: -1})
	for asked, want := range map[authorizationv1.ResourceAttributes]bool{
		{Verb: "list", Resource: "pods"}:                    true,
		{Verb: "watch", Group: "*", Resource: "*"}:          true,
		{Verb: "list", Resource: "nodes"}:                   false,
		{Verb: "list", Resource: "events"}:                  false,
		{Verb: "delete", Resource: "pods"}:                  false,
		{Verb: "*", Resource: "pods"}:                       false,
		{Verb: "get", Resource: "pods", Subresource: "log"}: false,
	} {
		review := &authorizationv1.SelfSubjectAccessReview{Spec: authorizationv1.SelfSubjectAccessReviewSpec{ResourceAttributes: &asked}}
		review, err := api.SelfSubjectAccessReviews().Create(t.Context(), review, metav1.CreateOptions{})
		if err != nil || review.Status.Allowed != want {
			t.Errorf("%+v: %+v, %v; want %v", asked, review.Status, err, want)
		}
	}
	for name, body := range map[string]string{
		"no question": `{}`, "no JSON": `{"spec`, "another kind": `{"kind":"SelfSubjectRulesReview"}`,
		"too long": `{"spec":{"resourceAttributes":{"name":"` + strings.Repeat("n", reviewLimit) + `"}}}`,
	} {
		if err := api.RESTClient().Post().Resource("selfsubjectaccessreviews").Body([]byte(body)).Do(t.Context()).Error(); !apierrors.IsBadRequest(err) {
			t.Errorf("%s: %v, want a bad request", name, err)
		}
	}
	if _, err := api.SubjectAccessReviews().Create(t.Context(), &authorizationv1.SubjectAccessReview{},
		metav1.CreateOptions{}); !apierrors.IsMethodNotSupported(err) {
		t.Errorf("a review of another person: %v, want a refusal", err)
	}
}
