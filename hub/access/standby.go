package access

import (
	"context"
	"fmt"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/crontab"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// judgeApplication asks for what the hub does on the word of spec.standby: in each of the clusters
// it reads, writes and deletes the application's resources in the application's namespace.
func judgeApplication(ctx context.Context, j *judgement, before, after *v1alpha1.Application) error {
	for _, app := range present(before, after) {
		if app.Spec.Standby != nil {
			j.strict = true
			j.needClusters(ctx, app.Namespace, app.Spec.Standby.ClusterNames())
		}
	}
	if after != nil && after.Spec.Drills != nil && (before == nil || !reflect.DeepEqual(before.Spec.Drills, after.Spec.Drills)) {
		validateDrillSchedule(ctx, j, after)
	}
	if after == nil || after.Spec.Standby == nil {
		return nil
	}
	for _, resource := range after.Spec.Standby.Resources() {
		for _, verb := range verbsToCopy(resource.GroupResource()) {
			j.need(ctx, right{Verb: verb, Group: resource.Group, Resource: resource.Resource, Namespace: after.Namespace}, "copying "+resource.GroupResource().String())
		}
	}
	if _, err := metav1.LabelSelectorAsSelector(&after.Spec.Standby.Selector); err != nil {
		j.refuse("spec.standby.selector cannot be read: " + err.Error())
	}
	if v1alpha1.ReservedNamespace(after.Namespace) {
		j.refuse(fmt.Sprintf("what is in namespace %s has rights over whole clusters, and is never copied", after.Namespace))
	}
	namespace, err := j.rules.namespace(ctx, after.Namespace)
	for _, cluster := range after.Spec.Standby.ClusterNames() {
		j.foresee(j.rules.notLent(cluster, namespace)) // the hub stays out until it is lent
	}
	return err
}

// verbsToCopy has more for roles and bindings: the hub does not see what they give before it copies them.
func verbsToCopy(resource schema.GroupResource) []string {
	verbs := []string{"get", "list", "create", "patch", "delete"}
	if resource.Group == v1alpha1.GroupRights {
		verbs = append(verbs, "bind", "escalate")
	}
	return verbs
}

// validateDrillSchedule requires the permission to request the drills that the hub will start.
func validateDrillSchedule(ctx context.Context, j *judgement, app *v1alpha1.Application) {
	j.strict = true
	if _, err := crontab.ParseHourly(app.Spec.Drills.Schedule); err != nil {
		j.refuse(fmt.Sprintf(`spec.drills.schedule %q: %v: write the five fields of a crontab line, such as "0 3 1 * *", or @daily, @weekly or @monthly`, app.Spec.Drills.Schedule, err))
	}
	if !j.may(ctx, onTripod("create", "recoveryruns", "", "")) {
		j.need(ctx, onTripod(v1alpha1.VerbMove, "applications", app.Namespace, app.Name), "scheduling drills")
	}
}
