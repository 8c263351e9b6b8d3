package templates

import (
	"errors"
	"net/http"
	"slices"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// The hub's Services lead nowhere. So a webhook or an APIService that names one is kept from the
// parts of the server that would call it, and is a template like any other.

// HideServiceWebhooks changes what admission reads.
func HideServiceWebhooks(shared informers.SharedInformerFactory) error {
	hide := func(object any) (any, error) {
		switch c := object.(type) {
		case *registrationv1.MutatingWebhookConfiguration:
			c.Webhooks = slices.DeleteFunc(c.Webhooks, func(w registrationv1.MutatingWebhook) bool { return w.ClientConfig.Service != nil })
		case *registrationv1.ValidatingWebhookConfiguration:
			c.Webhooks = slices.DeleteFunc(c.Webhooks, func(w registrationv1.ValidatingWebhook) bool { return w.ClientConfig.Service != nil })
		}
		return object, nil
	}
	kinds := shared.Admissionregistration().V1()
	return errors.Join(kinds.MutatingWebhookConfigurations().Informer().SetTransform(hide), kinds.ValidatingWebhookConfigurations().Informer().SetTransform(hide))
}

// HidingAPIServices is for the aggregator, which makes its informers itself.
func HidingAPIServices(loopback *rest.Config) *rest.Config {
	config := rest.CopyConfig(loopback)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return apiServiceFilter{next} })
	return config
}

type apiServiceFilter struct{ next http.RoundTripper }

func (f apiServiceFilter) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet && r.URL.Path == "/apis/apiregistration.k8s.io/v1/apiservices" {
		query := r.URL.Query()
		query.Set("labelSelector", "!"+v1alpha1.LabelTemplateOnly)
		r = r.Clone(r.Context())
		r.URL.RawQuery = query.Encode()
	}
	return f.next.RoundTrip(r)
}
