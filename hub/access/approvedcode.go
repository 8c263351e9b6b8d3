package access

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// codeRules has a rule for each of Tripod's resources through which a team can choose code that runs in a cluster. The rules
// apply in namespaces that require approvals. checkOrderApprovals covers ReleaseOrders, which can name other namespaces.
var codeRules = map[string]func(ctx context.Context, c *check, before, after runtime.Object) error{
	"placements":     decoded(checkUnstagedPlacement),
	"datasets":       decoded(checkCodeFields(datasetCode)),
	"applications":   decoded(checkCodeFields(standbyCode)),
	"globalservices": decoded(checkCodeFields(proxyCode)),
	"backuppolicies": decoded(checkCodeFields(backupCode)),
}

// codeField is the value of a field that names a program or an image. key distinguishes the entries of a list.
type codeField struct{ path, key, value string }

// checkCodeFields returns a rule that requires break-glass for each new value. Removing a value needs none.
func checkCodeFields[T any](fieldsOf func(*T) []codeField) rule[T] {
	return func(ctx context.Context, c *check, before, after *T) error {
		known := map[codeField]bool{}
		for _, object := range present(before) {
			for _, field := range fieldsOf(object) {
				known[field] = true
			}
		}
		object := any(after).(metav1.Object)
		for _, field := range fieldsOf(after) {
			if !known[field] {
				c.requireBreakGlass(ctx, object.GetNamespace(), fmt.Sprintf("setting %s of %s", field.path, object.GetName()))
			}
		}
		return nil
	}
}

// datasetCode includes all parameters, because settings such as archive_command run programs, and the hub does not know
// those of an external driver. A new member may repeat the parameters of another one.
func datasetCode(d *v1alpha1.Dataset) (fields []codeField) {
	for _, member := range d.Spec.Members {
		for name, value := range member.Parameters {
			fields = append(fields, codeField{path: "spec.members[].parameters", key: name, value: value})
		}
	}
	return fields
}

// standbyCode returns the values that replace parts of the copied workloads' images and configuration.
func standbyCode(app *v1alpha1.Application) (fields []codeField) {
	if app.Spec.Standby == nil {
		return nil
	}
	for _, cluster := range app.Spec.Standby.Clusters {
		for path, names := range map[string]map[string]v1alpha1.StandbyName{"registries": cluster.Registries, "hosts": cluster.Hosts} {
			for key, name := range names {
				fields = append(fields, codeField{path: "spec.standby.clusters[]." + path, key: cluster.Name + "/" + key, value: string(name)})
			}
		}
	}
	return fields
}

func proxyCode(service *v1alpha1.GlobalService) (fields []codeField) {
	if proxy := service.Spec.Proxy; proxy != nil && proxy.Image != v1alpha1.DefaultProxyImage {
		fields = append(fields, codeField{path: "spec.proxy.image", value: proxy.Image})
	}
	if pooler := service.Pooler(); pooler != nil && pooler.Image != v1alpha1.DefaultPoolerImage {
		fields = append(fields, codeField{path: "spec.proxy.pooler.image", value: pooler.Image})
	}
	return fields
}

func backupCode(policy *v1alpha1.BackupPolicy) []codeField {
	var fields []codeField
	if continuous := policy.Spec.Continuous; continuous != nil { // The default sidecar also changes the databases' pods without a release.
		fields = append(fields, codeField{path: "spec.continuous", value: continuous.Sidecar.Image})
		for _, network := range continuous.EgressCIDRs {
			fields = append(fields, codeField{path: "spec.continuous.egressCIDRs", value: network})
		}
	}
	if check := policy.Spec.Check; check.Image != "" {
		fields = append(fields, codeField{path: "spec.check", key: check.Image, value: fmt.Sprintf("%q", check.Command)})
	}
	for _, hook := range policy.Spec.Hooks {
		target := fmt.Sprintf("%q %q", hook.Pods, hook.Container)
		fields = append(fields, codeField{path: "spec.hooks", key: target, value: fmt.Sprintf("%q %q", hook.Before, hook.After)})
	}
	return fields
}

// checkPlanJobs requires break-glass for a Job step that is new in a namespace that requires approvals. The approval of a run
// is no substitute, because the plan's author chooses whether runs need one.
func checkPlanJobs(ctx context.Context, c *check, before, after *v1alpha1.RecoveryPlan) error {
	for _, step := range after.Spec.Hooks {
		if step.Job == nil {
			continue
		}
		all, err := c.rules.allNamespaces(ctx)
		if err != nil {
			return err
		}
		for _, namespace := range all {
			if releaseorder.RequiredApprovals(namespace) > 0 && mayRunJob(after, step.Job, namespace.Name) && !mayRunJob(before, step.Job, namespace.Name) {
				c.requireBreakGlass(ctx, namespace.Name, fmt.Sprintf("adding or changing the Job of step %s in RecoveryPlan %s", step.Name, after.Name))
			}
		}
	}
	return nil
}

// mayRunJob reports whether a plan, which may be nil, has a step that can run a Job in a namespace.
func mayRunJob(plan *v1alpha1.RecoveryPlan, job *v1alpha1.JobHook, namespace string) bool {
	return plan != nil && slices.ContainsFunc(plan.Spec.Hooks, func(step v1alpha1.PlanHook) bool {
		return reflect.DeepEqual(step.Job, job) &&
			slices.ContainsFunc(stepNamespaces(plan, step), func(name string) bool { return name == metav1.NamespaceAll || name == namespace })
	})
}
