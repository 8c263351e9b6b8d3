package apiserver

import (
	"io"

	"k8s.io/apiserver/pkg/admission"
)

// Names of Tripod's own admission plugins.
const (
	admissionStamp      = "TripodStamp"
	admissionDataset    = "TripodDataset"
	admissionPlan       = "TripodPlan"
	admissionRun        = "TripodRun"
	admissionOrder      = "TripodOrder"
	admissionWord       = "TripodWord"
	admissionRights     = "TripodRights"
	admissionAccess     = "TripodAccess"
	admissionDatabase   = "TripodDatabase"
	admissionAPIService = "TripodAPIService"
	// admissionFilledIn comes after the policies and webhooks, whose changes count as declared.
	admissionFilledIn = "TripodFilledIn"
)

// ownAdmission is their order. Rights come first: later refusals speak of what the hub has.
var ownAdmission = []string{admissionStamp, admissionRights, admissionAccess, admissionDataset, admissionPlan, admissionRun, admissionOrder, admissionWord, admissionDatabase, admissionAPIService}

func registerAdmission(plugins *admission.Plugins, c Config, runs *storedRuns) {
	plugins.Register(admissionFilledIn, func(io.Reader) (admission.Interface, error) { return newFilledInNote(), nil })
	plugins.Register(admissionAPIService, func(io.Reader) (admission.Interface, error) { return newAPIServiceMark(), nil })
	plugins.Register(admissionStamp, func(io.Reader) (admission.Interface, error) { return newStamp(), nil })
	plugins.Register(admissionDataset, func(io.Reader) (admission.Interface, error) { return newDatasetCheck(c.Drivers), nil })
	plugins.Register(admissionPlan, func(io.Reader) (admission.Interface, error) { return newPlanCheck(), nil })
	plugins.Register(admissionRun, func(io.Reader) (admission.Interface, error) { return newRunCheck(runs), nil })
	plugins.Register(admissionOrder, func(io.Reader) (admission.Interface, error) { return newOrderCheck(runs), nil })
	plugins.Register(admissionWord, func(io.Reader) (admission.Interface, error) { return newWordCheck(), nil })
	plugins.Register(admissionRights, func(io.Reader) (admission.Interface, error) { return newRightsCheck(), nil })
	plugins.Register(admissionDatabase, func(io.Reader) (admission.Interface, error) { return newDatabaseCheck(runs), nil })
	plugins.Register(admissionAccess, func(io.Reader) (admission.Interface, error) { return strangersOnly{rulesPlugin(c.Hooks.Rules)}, nil })
}
