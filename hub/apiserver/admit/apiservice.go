package admit

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/kube-aggregator/pkg/apis/apiregistration"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// apiServiceMark labels the APIServices that name a Service, which the aggregator is then not shown.
type apiServiceMark struct{ *admission.Handler }

func newAPIServiceMark() apiServiceMark {
	return apiServiceMark{admission.NewHandler(admission.Create, admission.Update)}
}

// Admit implements admission.MutationInterface.
func (apiServiceMark) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	api, ok := a.GetObject().(*apiregistration.APIService)
	if !ok {
		return nil
	}
	if delete(api.Labels, v1alpha1.LabelTemplateOnly); api.Spec.Service == nil {
		return nil
	}
	if old, ok := a.GetOldObject().(*apiregistration.APIService); ok && old.Spec.Service == nil {
		return admission.NewForbidden(a, errors.New("this APIService would replace an API that the hub serves itself. "+
			"Apply the APIService directly to the clusters instead"))
	}
	api.Labels = labels.Merge(api.Labels, labels.Set{v1alpha1.LabelTemplateOnly: "true"})
	return nil
}
