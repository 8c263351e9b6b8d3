package releaseorder

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// maxSpecBytes leaves space in the object for the status and the report.
const maxSpecBytes = 64 << 10

// Validate checks the rules for a new order that its schema does not express. It looks at no other object.
func Validate(o *v1alpha1.ReleaseOrder) (errs field.ErrorList) {
	spec := field.NewPath("spec")
	for _, problem := range validation.IsDNS1123Label(o.Name) {
		errs = append(errs, field.Invalid(field.NewPath("metadata", "name"), o.Name, problem))
	}
	if len(immutableJSON(o)) > maxSpecBytes {
		errs = append(errs, field.TooLong(spec, "", maxSpecBytes))
	}
	var applications, stages []string
	for _, stage := range Stages(o) {
		stages = append(stages, stage.Name)
	}
	placements := sets.New[types.NamespacedName]()
	for i, app := range o.Spec.Applications {
		path, placement := spec.Child("applications").Index(i), PlacementOf(o, app)
		if placements.Has(placement) {
			errs = append(errs, field.Duplicate(path.Child("placement"), placement.String()))
		}
		placements.Insert(placement)
		applications = append(applications, app.Name)
		for j, migration := range app.Migrations {
			if migration.BeforeStage != "" {
				errs = append(errs, validateNames(path.Child("migrations").Index(j).Child("beforeStage"), stages, migration.BeforeStage)...)
			}
		}
	}
	for i, stage := range o.Spec.Stages {
		path := spec.Child("stages").Index(i)
		errs = slices.Concat(errs, validateStage(path, stage), validateNames(path.Child("applications"), applications, stage.Applications...))
	}
	for i, check := range o.Spec.Checks {
		path := spec.Child("checks").Index(i)
		errs = slices.Concat(errs, validateCheck(path, check),
			validateNames(path.Child("applications"), applications, check.Applications...), validateNames(path.Child("stages"), stages, check.Stages...))
	}
	return errs
}

func validateNames(path *field.Path, known []string, names ...string) (errs field.ErrorList) {
	for _, name := range names {
		if !slices.Contains(known, name) {
			errs = append(errs, field.NotSupported(path, name, known))
		}
	}
	return errs
}

func validateStage(path *field.Path, stage v1alpha1.ReleaseOrderStage) field.ErrorList {
	errs := metavalidation.ValidateLabelSelector(stage.Clusters.LabelSelector, metavalidation.LabelSelectorValidationOptions{},
		path.Child("clusters", "labelSelector"))
	if stage.Name == v1alpha1.StageRemaining || stage.Name == v1alpha1.StepAttest { // The schema of Approvals reserves the second name.
		errs = append(errs, field.Invalid(path.Child("name"), stage.Name, "Tripod reserves this name. Choose another one"))
	}
	if percents := stage.GroupPercents; !slices.IsSorted(percents) || sets.New(percents...).Len() < len(percents) {
		errs = append(errs, field.Invalid(path.Child("groupPercents"), percents, "the percentages are cumulative and must increase, such as [25, 50, 100]"))
	}
	return errs
}

func validateCheck(path *field.Path, check v1alpha1.ReleaseCheck) (errs field.ErrorList) {
	if check.HTTP != nil && strings.Contains(check.HTTP.Path, "..") {
		errs = append(errs, field.Invalid(path.Child("http", "path"), check.HTTP.Path, `the path must not contain ".."`))
	}
	limits := check.Limits
	if limits == nil {
		return errs
	}
	lowest, minErr := strconv.ParseFloat(string(limits.Min), 64)
	highest, maxErr := strconv.ParseFloat(string(limits.Max), 64)
	if minErr == nil && maxErr == nil && lowest > highest {
		errs = append(errs, field.Invalid(path.Child("limits", "min"), limits.Min, "min must not exceed max"))
	}
	compares := limits.MaxAboveStable != "" || limits.MaxRatioToStable != ""
	if compares && check.Prometheus != nil && !strings.Contains(check.Prometheus.Query, "$(pods)") {
		errs = append(errs, field.Required(path.Child("prometheus", "query"), `a comparison with the stable pods needs a matcher such as pod=~"$(pods)"`))
	}
	return errs
}

// ValidateUpdate checks the change of an order's spec.
func ValidateUpdate(before, after *v1alpha1.ReleaseOrder) field.ErrorList {
	spec := field.NewPath("spec")
	switch {
	case !bytes.Equal(immutableJSON(before), immutableJSON(after)):
		return field.ErrorList{field.Forbidden(spec, "only spec.control can be changed. Create another ReleaseOrder for any other change")}
	case before.Spec.Control != after.Spec.Control && (before.Status.Finished() || before.Spec.Control.State == v1alpha1.ControlAborted):
		return field.ErrorList{field.Forbidden(spec.Child("control"), "the order has finished or was aborted. Create another ReleaseOrder")}
	}
	return nil
}

// CheckPlacement returns why the order cannot release an application's Placement, or nil. p is nil if it does not
// exist. Admission calls it, and the controller calls it again when the order starts.
func CheckPlacement(o *v1alpha1.ReleaseOrder, app v1alpha1.ReleaseApplication, p *v1alpha1.Placement) error {
	key := PlacementOf(o, app)
	if p == nil || p.DeletionTimestamp != nil {
		return fmt.Errorf("Placement %s does not exist. Correct the order's spec.applications", key)
	}
	switch policy, revision := p.Spec.Release, p.Status.Release.Revision(app.Revision); {
	case policy == nil || policy.Trigger != v1alpha1.ReleaseManual || policy.Pods == nil:
		return fmt.Errorf("Placement %s is not set up for release orders. Set its spec.release to {trigger: Manual, pods: {}}", key)
	case revision == nil:
		return fmt.Errorf("Placement %s has no revision %d. `tripodctl release history %[1]s` lists its revisions", key, app.Revision)
	case revision.Digest != app.Digest:
		return fmt.Errorf("revision %d of Placement %s does not have the digest in the order. Review the revision, and create another order", app.Revision, key)
	case o.Spec.Override == v1alpha1.OverrideBreakGlass:
		return nil
	case app.Revision < p.Status.Release.MinRevision:
		return fmt.Errorf("revision %d of Placement %s is incompatible with a migration that has already started. Release revision %d or a later one",
			app.Revision, key, p.Status.Release.MinRevision)
	}
	return CheckNotRejected(p, app.Revision)
}

// CheckAgent returns an error unless a cluster's agent supports spec.release.pods.
func CheckAgent(c *v1alpha1.Cluster) error {
	if c.Status.Agent == nil || !slices.Contains(c.Status.Agent.Features, v1alpha1.AgentFeaturePodUpdates) {
		return fmt.Errorf("the Tripod agent in cluster %s is too old to drain pods or run canaries. Upgrade that agent", c.Name)
	}
	return nil
}
