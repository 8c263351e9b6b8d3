// Package releaseorder holds what the controller, the admission checks and the clients of ReleaseOrders share: names,
// validation, and the interfaces for checks and reports. It does no I/O.
package releaseorder

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// ResourceName identifies an order in the gRPC API and in an Approval's spec.run. No RecoveryRun can have such a name.
func ResourceName(o *v1alpha1.ReleaseOrder) string {
	return "namespaces/" + o.Namespace + "/releaseOrders/" + o.Name
}

// ParseResourceName is the inverse of ResourceName. It returns false for any other text.
func ParseResourceName(text string) (types.NamespacedName, bool) {
	rest, found := strings.CutPrefix(text, "namespaces/")
	namespace, name, _ := strings.Cut(rest, "/releaseOrders/")
	if !found || len(validation.IsDNS1123Label(namespace))+len(validation.IsDNS1123Label(name)) > 0 {
		return types.NamespacedName{}, false
	}
	return types.NamespacedName{Namespace: namespace, Name: name}, true
}

// PlacementOf returns the Placement that an application of the order names.
func PlacementOf(o *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication) types.NamespacedName {
	return types.NamespacedName{Namespace: cmp.Or(app.Namespace, o.Namespace), Name: cmp.Or(app.Placement, app.Name)}
}

// Namespaces returns the sorted namespaces of an order's Placements.
func Namespaces(o *v1alpha1.ReleaseOrder) []string {
	names := sets.New[string]()
	for _, app := range o.Spec.Applications {
		names.Insert(PlacementOf(o, app).Namespace)
	}
	return sets.List(names)
}

// Stages returns the stages of the spec, followed by the implicit last stage.
func Stages(o *v1alpha1.ReleaseOrder) []v1alpha1.ReleaseOrderStage {
	return append(slices.Clone(o.Spec.Stages), v1alpha1.ReleaseOrderStage{Name: v1alpha1.StageRemaining, OneAtATime: v1alpha1.ReleaseByCenter})
}

// Digest hashes the order's UID and the immutable part of its spec. The controller stores it once. All other code reads
// status.digest, because another version of Tripod may encode the spec differently.
func Digest(o *v1alpha1.ReleaseOrder) string {
	return fmt.Sprintf("%x", sha256.Sum256(append(immutableJSON(o), o.UID...)))
}

func immutableJSON(o *v1alpha1.ReleaseOrder) []byte {
	spec := o.Spec
	spec.Control = v1alpha1.ReleaseControl{}
	text, _ := json.Marshal(spec) // The spec holds only strings, integers, lists and maps.
	return text
}

// PendingApproval returns the step that is waiting for approvals and its policy. Both are nil if there is none.
func PendingApproval(o *v1alpha1.ReleaseOrder) (*v1alpha1.ReleaseStep, *v1alpha1.ApprovalPolicy) {
	i := slices.IndexFunc(o.Status.Steps, func(step v1alpha1.ReleaseStep) bool {
		return step.Type == v1alpha1.ReleaseStepApproval && step.Phase == v1alpha1.ReleaseProgressing
	})
	for _, stage := range o.Spec.Stages {
		if i >= 0 && stage.Name == o.Status.Steps[i].Stage && stage.Approval != nil {
			return &o.Status.Steps[i], stage.Approval
		}
	}
	return nil, nil
}
