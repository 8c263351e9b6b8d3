package access

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func versionOf(kind string) string {
	switch kind {
	case "ConfigMap", "Secret", "Namespace", "Event", "ServiceAccount", "Pod", "Service", "PersistentVolumeClaim":
		return "v1"
	case "PriorityClass":
		return "scheduling.k8s.io/v1"
	case "Job", "CronJob":
		return "batch/v1"
	case "Deployment", "DaemonSet", "StatefulSet":
		return "apps/v1"
	case "NetworkPolicy":
		return "networking.k8s.io/v1"
	case "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding":
		return "rbac.authorization.k8s.io/v1"
	case "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding":
		return "admissionregistration.k8s.io/v1"
	}
	return v1alpha1.GroupVersion.String()
}

// manifest is a named object with the fields of body, and more of its metadata.
func manifest(name, body string, metadata ...string) string {
	kind, name, _ := strings.Cut(name, " ")
	namespace, name := path.Split(name)
	return fmt.Sprintf("{apiVersion: %s, kind: %s, metadata: {name: %q, namespace: %q, %s}, %s}",
		versionOf(kind), kind, name, strings.TrimSuffix(namespace, "/"), strings.Join(metadata, ", "), body)
}

func scoped(kind, namespace string) string {
	if namespace == "" {
		return "Cluster" + kind
	}
	return kind
}

func binds(kind, role, user string) string {
	return fmt.Sprintf("roleRef: {kind: %s, name: %q}, subjects: [{kind: User, name: %q}]", kind, role, user)
}

// binding gives a user a ClusterRole, in the whole hub if namespace is empty.
func binding(namespace, name, role, user string) string {
	return manifest(scoped("RoleBinding", namespace)+" "+namespace+"/"+name, binds("ClusterRole", role, user))
}

// grant is a role with those rules, and its binding to a user.
func grant(namespace, user string, rules ...string) []string {
	kind, name := scoped("Role", namespace), fmt.Sprintf("%s-%.4x", user, sha256.Sum256(fmt.Append(nil, rules)))
	return []string{
		manifest(kind+" "+namespace+"/"+name, "rules: ["+strings.Join(rules, ", ")+"]"),
		manifest(kind+"Binding "+namespace+"/"+name, binds(kind, name, user)),
	}
}

func toUse(cluster string) string {
	return "{apiGroups: [tripod.dev], resources: [clusters], verbs: [use], resourceNames: [" + cluster + "]}"
}

// workload is the body of a Deployment, with more fields of its pod.
func workload(pod string) string {
	return "spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}], " + pod + "}}}"
}

// placing is the body of a Placement of one template or, without a name, of all of a kind.
func placing(kind, name string, more ...string) string {
	by := "name: " + name
	if name == "" {
		by = "labelSelector: {}"
	}
	return fmt.Sprintf("spec: {resources: [{apiVersion: %s, kind: %s, %s}], %s}", versionOf(kind), kind, by, strings.Join(more, ", "))
}

func overriding(kind, field, value string) string {
	return fmt.Sprintf("overrides: [{clusters: {}, patches: [{kind: %s, jsonPatch: [{op: add, path: %s, value: %s}]}]}]", kind, field, value)
}

var asRoot = overriding("Deployment", "/spec/template/spec/containers/0/securityContext", "{privileged: true}")

const (
	hostPath = "volumes: [{name: node, hostPath: {path: /}}]"
	database = "spec: {driver: postgresql, members: [{cluster: north-1}]}"
)

func serving(host string) string {
	return fmt.Sprintf("spec: {host: %q, mode: AllHealthy, endpoints: [{cluster: north-1, address: 192.0.2.1}]}", host)
}

// ordering is the body of a run of the application app.
func ordering(namespace, plan string) string {
	return fmt.Sprintf("spec: {application: {namespace: %s, name: app}, plan: %q, action: Switchover, from: {cluster: north-1}, to: {}}", namespace, plan)
}

// stepping is the body of a plan with one step.
func stepping(applications, step string) string {
	return "spec: {applications: {" + applications + "}, hooks: [{name: step, at: BeforeRun, " + step + "}]}"
}
