package admit

import (
	"context"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apiserver/pkg/admission"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// standbyDefaults sets spec.standby.cronJobs of a new standby application. A default in the schema would also
// apply to stored Applications, whose Jobs would then depend on the hub after an upgrade.
type standbyDefaults struct{ *admission.Handler }

func newStandbyDefaults() standbyDefaults {
	return standbyDefaults{admission.NewHandler(admission.Create, admission.Update)}
}

// Admit implements admission.MutationInterface. An update that omits the field keeps its value.
func (standbyDefaults) Admit(_ context.Context, a admission.Attributes, _ admission.ObjectInterfaces) error {
	if a.GetResource().GroupResource() != v1alpha1.Resource("applications") || a.GetSubresource() != "" {
		return nil
	}
	after, before := standbyOf(a.GetObject()), standbyOf(a.GetOldObject())
	switch {
	case after == nil || after["cronJobs"] != nil:
	case before == nil:
		after["cronJobs"] = string(v1alpha1.CronJobsAtMostOnce)
	case before["cronJobs"] != nil:
		after["cronJobs"] = before["cronJobs"]
	}
	return nil
}

// standbyOf returns an Application's spec.standby without copying it, or nil.
func standbyOf(object any) map[string]any {
	app, _ := object.(*unstructured.Unstructured)
	if app == nil {
		return nil
	}
	field, _, _ := unstructured.NestedFieldNoCopy(app.Object, "spec", "standby")
	standby, _ := field.(map[string]any)
	return standby
}
