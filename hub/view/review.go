package view

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/pkg/authorization/authorizer"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/kubernetes/scheme"

	"tripod.dev/tripod/syncer"
)

// reviewLimit bounds the body of a review, in bytes.
const reviewLimit = 64 << 10

// reviewKinds are the questions of people about themselves. Creating one changes nothing.
var reviewKinds = map[schema.GroupResource]string{
	{Group: authorizationv1.GroupName, Resource: "selfsubjectaccessreviews"}: "SelfSubjectAccessReview",
	{Group: authorizationv1.GroupName, Resource: "selfsubjectrulesreviews"}:  "SelfSubjectRulesReview",
	{Group: authenticationv1.GroupName, Resource: "selfsubjectreviews"}:      "SelfSubjectReview",
}

func reviewKind(info *request.RequestInfo) schema.GroupVersionKind {
	return schema.GroupVersionKind{Group: info.APIGroup, Version: "v1", Kind: reviewKinds[schema.GroupResource{Group: info.APIGroup, Resource: info.Resource}]}
}

func isReview(info *request.RequestInfo) bool {
	return info.Verb == "create" && info.Subresource == "" && reviewKind(info).Kind != ""
}

// review tells people who they are and what the view lets them do.
func (h *Handler) review(w http.ResponseWriter, r *http.Request, info *request.RequestInfo) error {
	person, ok := request.UserFrom(r.Context())
	if !ok {
		return apierrors.NewUnauthorized("the request is not authenticated")
	}
	kind := reviewKind(info)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, reviewLimit))
	if err != nil {
		return apierrors.NewBadRequest(fmt.Sprintf("cannot read the request body, which must be a %s of at most %d bytes: %v", kind.Kind, reviewLimit, err))
	}
	question, sent, err := scheme.Codecs.UniversalDeserializer().Decode(body, &kind, nil)
	if err != nil || *sent != kind {
		return apierrors.NewBadRequest(fmt.Sprintf("the request body must be a %s of API version %s", kind.Kind, kind.GroupVersion()))
	}
	switch review := question.(type) {
	case *authorizationv1.SelfSubjectAccessReview:
		if (review.Spec.ResourceAttributes == nil) == (review.Spec.NonResourceAttributes == nil) {
			return apierrors.NewBadRequest("the access review must set either spec.resourceAttributes or spec.nonResourceAttributes")
		}
		review.Status = h.reviewAccess(r.Context(), person, review.Spec)
	case *authorizationv1.SelfSubjectRulesReview:
		review.Status = h.reviewRules(r.Context(), person, review.Spec.Namespace)
	case *authenticationv1.SelfSubjectReview:
		extra := map[string]authenticationv1.ExtraValue{}
		for key, values := range person.GetExtra() {
			extra[key] = values
		}
		review.Status.UserInfo = authenticationv1.UserInfo{Username: person.GetName(), UID: person.GetUID(), Groups: person.GetGroups(), Extra: extra}
	}
	question.GetObjectKind().SetGroupVersionKind(kind)
	writeJSON(w, http.StatusCreated, "application/json", question)
	return nil
}

// reviewAccess allows a request that the hub's authorizer lets in and the view serves.
func (h *Handler) reviewAccess(ctx context.Context, person user.Info,
	spec authorizationv1.SelfSubjectAccessReviewSpec) authorizationv1.SubjectAccessReviewStatus {
	var asked authorizer.AttributesRecord
	if a := spec.ResourceAttributes; a != nil {
		asked = authorizer.AttributesRecord{User: person, ResourceRequest: true, Verb: a.Verb, APIGroup: a.Group, APIVersion: a.Version,
			Resource: a.Resource, Subresource: a.Subresource, Namespace: a.Namespace, Name: a.Name}
	} else {
		asked = authorizer.AttributesRecord{User: person, Verb: spec.NonResourceAttributes.Verb, Path: spec.NonResourceAttributes.Path}
	}
	decision, reason, err := h.config.Authorizer.Authorize(ctx, asked)
	status := authorizationv1.SubjectAccessReviewStatus{Allowed: decision == authorizer.DecisionAllow, Denied: decision == authorizer.DecisionDeny, Reason: reason}
	if err != nil {
		status.EvaluationError = err.Error()
	}
	if err := h.serves(asked); status.Allowed && err != nil {
		return authorizationv1.SubjectAccessReviewStatus{Denied: true, Reason: err.Error()}
	}
	return status
}

// serves returns the reason why the view serves a request to nobody, if there is one.
func (h *Handler) serves(asked authorizer.AttributesRecord) error {
	info := &request.RequestInfo{Verb: asked.Verb, APIGroup: asked.APIGroup, Resource: asked.Resource, Subresource: asked.Subresource}
	if isReview(info) {
		return nil
	}
	if err := readOnly(info); err != nil || !asked.ResourceRequest {
		return err
	}
	if !slices.ContainsFunc(h.config.View.Resources(), func(r syncer.Resource) bool {
		return (asked.APIGroup == "*" || asked.APIGroup == r.Group) && (asked.Resource == "*" || asked.Resource == r.Resource)
	}) {
		return fmt.Errorf("no cluster reports the resource %s to the hub's multi-cluster view",
			schema.GroupResource{Group: asked.APIGroup, Resource: asked.Resource})
	}
	return nil
}

// reviewRules are the person's rules in the hub, without writes and subresources.
func (h *Handler) reviewRules(ctx context.Context, person user.Info, namespace string) authorizationv1.SubjectRulesReviewStatus {
	status := authorizationv1.SubjectRulesReviewStatus{
		ResourceRules: []authorizationv1.ResourceRule{}, NonResourceRules: []authorizationv1.NonResourceRule{}, Incomplete: true,
	}
	if h.config.Rules == nil {
		return status
	}
	ofResources, ofPaths, incomplete, err := h.config.Rules.RulesFor(ctx, person, namespace)
	status.Incomplete = incomplete
	if err != nil {
		status.EvaluationError = err.Error()
	}
	for _, rule := range ofResources {
		resources := slices.DeleteFunc(slices.Clone(rule.GetResources()), func(name string) bool { return strings.Contains(name, "/") })
		if reads := granted(verbs, rule.GetVerbs()); len(reads) > 0 && len(resources) > 0 {
			status.ResourceRules = append(status.ResourceRules, authorizationv1.ResourceRule{
				Verbs: reads, APIGroups: rule.GetAPIGroups(), Resources: resources, ResourceNames: rule.GetResourceNames(),
			})
		}
	}
	for _, rule := range ofPaths {
		if reads := granted([]string{"get"}, rule.GetVerbs()); len(reads) > 0 {
			status.NonResourceRules = append(status.NonResourceRules, authorizationv1.NonResourceRule{Verbs: reads, NonResourceURLs: rule.GetNonResourceURLs()})
		}
	}
	return status
}

// granted are the served verbs that a rule has.
func granted(served, ofRule []string) []string {
	return slices.DeleteFunc(slices.Clone(served), func(verb string) bool {
		return !slices.Contains(ofRule, verb) && !slices.Contains(ofRule, "*")
	})
}
