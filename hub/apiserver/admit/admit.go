// Package admit has the hub's own admission plugins, and chooses among upstream's.
package admit

import (
	"fmt"
	"io"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/admission"
	"k8s.io/apiserver/pkg/admission/plugin/namespace/lifecycle"
	mutatingpolicy "k8s.io/apiserver/pkg/admission/plugin/policy/mutating"
	genericoptions "k8s.io/apiserver/pkg/server/options"
	kubeoptions "k8s.io/kubernetes/pkg/kubeapiserver/options"
	certapproval "k8s.io/kubernetes/plugin/pkg/admission/certificates/approval"
	certsigning "k8s.io/kubernetes/plugin/pkg/admission/certificates/signing"
	certsubject "k8s.io/kubernetes/plugin/pkg/admission/certificates/subjectrestriction"

	"tripod.dev/tripod/hub/apiserver/direct"
)

// upstreamAdmission are the upstream plugins that make sense where no pod
// runs. ServiceAccount, LimitRanger, PodSecurity and the rest judge pods;
// ResourceQuota would count templates that run elsewhere.
var upstreamAdmission = sets.New(
	lifecycle.PluginName,
	certapproval.PluginName,
	certsigning.PluginName,
	certsubject.PluginName,
).Union(configurable)

// Names that a plugin's own messages have.
const (
	admissionStamp  = "TripodStamp"
	admissionRights = "TripodRights"
	admissionRun    = "TripodRun"
	admissionWord   = "TripodWord"
)

// Config is what the plugins ask.
type Config struct {
	// Drivers are those that a Dataset may name.
	Drivers      []string
	CheckDataset DriverCheck
	Runs         *direct.StoredRuns
	// Services is optional.
	Services ServiceRefusals
	// Rules are those of hub/access.
	Rules admission.Interface
	// Policies is told the plugins that judge by what people have installed.
	Policies *Policies
}

// Install puts the plugins into the server's options.
func Install(o *genericoptions.AdmissionOptions, c Config) {
	o.DefaultOffPlugins = sets.New(kubeoptions.AllOrderedPlugins...).Difference(upstreamAdmission)
	o.Decorators = append(o.Decorators, c.Policies)
	add := func(name string, plugin admission.Interface) string {
		o.Plugins.Register(name, func(io.Reader) (admission.Interface, error) { return plugin, nil })
		return name
	}
	// Before the policies and webhooks, which shall see what was stamped. Rights come first: later
	// refusals speak of what the hub has.
	o.RecommendedPluginOrder = slices.Insert(slices.Clone(o.RecommendedPluginOrder), slices.Index(o.RecommendedPluginOrder, mutatingpolicy.PluginName),
		add("TripodSize", strangersOnly{newSizeCheck()}),
		add(admissionStamp, newStamp()),
		add(admissionRights, newRightsCheck()),
		add("TripodAccess", strangersOnly{c.Rules}),
		add("TripodDataset", newDatasetCheck(c.Drivers, c.CheckDataset)),
		add("TripodVerification", newVerificationDefaults()),
		add("TripodService", newServiceCheck(c.Services)),
		add("TripodStandby", newStandbyDefaults()),
		add("TripodPlan", newPlanCheck()),
		add("TripodMandate", newMandateCheck()),
		add(admissionRun, newRunCheck(c.Runs)),
		add("TripodOrder", newOrderCheck(c.Runs)),
		add(admissionWord, newWordCheck()),
		add("TripodRelease", newReleaseCheck()),
		add("TripodImagePolicy", newImagePolicyCheck()),
		add("TripodDatabase", newDatabaseCheck(c.Runs)),
		add("TripodAPIService", newAPIServiceMark()))
	// After them: their changes count as declared, and are part of the template that a KeySpace's author signs.
	o.RecommendedPluginOrder = append(o.RecommendedPluginOrder, add("TripodFilledIn", newFilledInNote()), add("TripodKeySpace", newKeySpaceCheck(c.Runs)))
}

func typedObject[T any](object runtime.Object) (*T, error) {
	fields, ok := object.(*unstructured.Unstructured)
	if !ok {
		return nil, fmt.Errorf("the hub cannot validate this object. Report this as a bug (unexpected Go type %T)",
			object)
	}
	typed := new(T)
	return typed, runtime.DefaultUnstructuredConverter.FromUnstructured(fields.Object, typed)
}
