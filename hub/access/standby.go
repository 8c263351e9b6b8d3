package access

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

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
