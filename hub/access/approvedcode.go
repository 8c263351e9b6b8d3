package access

import (
	"context"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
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

func proxyCode(service *v1alpha1.GlobalService) []codeField {
	if proxy := service.Spec.Proxy; proxy != nil && proxy.Image != v1alpha1.DefaultProxyImage {
		return []codeField{{path: "spec.proxy.image", value: proxy.Image}}
	}
	return nil
}

func backupCode(policy *v1alpha1.BackupPolicy) []codeField {
	check := policy.Spec.Check
	fields := []codeField{{path: "spec.check", key: check.Image, value: fmt.Sprintf("%q", check.Command)}}
	for _, hook := range policy.Spec.Hooks {
		target := fmt.Sprintf("%q %q", hook.Pods, hook.Container)
		fields = append(fields, codeField{path: "spec.hooks", key: target, value: fmt.Sprintf("%q %q", hook.Before, hook.After)})
	}
	return fields
}
