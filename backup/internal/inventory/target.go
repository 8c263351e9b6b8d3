package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// apiVersions has the kinds of dependencies that name an object of that kind.
var apiVersions = map[v1alpha1.BackupRequirementKind]string{
	v1alpha1.RequireClusterRole:   "rbac.authorization.k8s.io/v1",
	v1alpha1.RequireStorageClass:  "storage.k8s.io/v1",
	v1alpha1.RequirePriorityClass: "scheduling.k8s.io/v1",
	v1alpha1.RequireRuntimeClass:  "node.k8s.io/v1",
	v1alpha1.RequireIngressClass:  "networking.k8s.io/v1",
	v1alpha1.RequirePullSecret:    "v1",
	v1alpha1.RequireClaim:         "v1",
}

// objectOf returns the object that a dependency names, or nil. It is metadata only, so the data of a
// Secret never leaves its cluster.
func objectOf(d v1alpha1.BackupDependency, namespace string) *metav1.PartialObjectMetadata {
	version, found := apiVersions[d.Kind]
	if !found {
		return nil
	}
	o := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: version, Kind: string(d.Kind)}, ObjectMeta: metav1.ObjectMeta{Name: d.Name}}
	if version == "v1" {
		o.Namespace = namespace
	}
	return o
}

// Localize renames the storage class of a dependency to the target's.
func Localize(d v1alpha1.BackupDependency, classes map[string]string) v1alpha1.BackupDependency {
	if d.Kind == v1alpha1.RequireStorageClass || d.Kind == v1alpha1.RequireDataStorageClass {
		d.Name = cmp.Or(classes[d.Name], d.Name)
	}
	return d
}

// Problems says for each dependency why the cluster does not provide it to the namespace, or "" if it does.
// The messages name no object of another namespace.
func (c Cluster) Problems(ctx context.Context, namespace string, dependencies []v1alpha1.BackupDependency) ([]string, error) {
	t := &target{Cluster: c, namespace: namespace}
	for kind, lists := range map[v1alpha1.BackupRequirementKind][]client.ObjectList{
		v1alpha1.RequireNodePort: {&t.services}, v1alpha1.RequireClusterRoleBinding: {&t.bindings}, v1alpha1.RequireDataStorageClass: {&t.classes, &t.volumes},
	} {
		if slices.ContainsFunc(dependencies, func(d v1alpha1.BackupDependency) bool { return d.Kind == kind }) {
			if err := listAll(ctx, c, metav1.NamespaceAll, lists...); err != nil {
				return nil, err
			}
		}
	}
	problems := make([]string, len(dependencies))
	for i, d := range dependencies {
		met, err := t.provides(ctx, d)
		if err != nil && !apierrors.IsNotFound(err) {
			return nil, fmt.Errorf("cannot check %s %s: %w", d.Kind, d.Name, err)
		}
		if !met || err != nil {
			problems[i] = t.describe(d)
		} else if d.Kind == v1alpha1.RequireDataStorageClass {
			problems[i] = overwriteProblem(FindClass(t.classes.Items, d.Name), t.volumes.Items, namespace)
		}
	}
	return problems, nil
}

// target holds the cluster-wide lists of one call of Problems.
type target struct {
	Cluster
	namespace string
	services  corev1.ServiceList
	bindings  rbacv1.ClusterRoleBindingList
	classes   storagev1.StorageClassList
	volumes   corev1.PersistentVolumeList
}

// provides returns false or a NotFound error for a dependency that is not met.
func (t *target) provides(ctx context.Context, d v1alpha1.BackupDependency) (bool, error) {
	switch d.Kind {
	case v1alpha1.RequireDataStorageClass:
		return FindClass(t.classes.Items, d.Name) != nil, nil
	case v1alpha1.RequireNodePort:
		return !slices.ContainsFunc(t.services.Items, func(s corev1.Service) bool {
			return s.Namespace != t.namespace && slices.ContainsFunc(nodePorts(&s), func(port int32) bool { return fmt.Sprint(port) == d.Name })
		}), nil
	case v1alpha1.RequireClusterRoleBinding:
		return slices.ContainsFunc(t.bindings.Items, func(b rbacv1.ClusterRoleBinding) bool {
			return b.RoleRef.Name == d.Name && bindsNamespace(&b, t.namespace)
		}), nil
	case v1alpha1.RequireNodeAgent:
		return true, t.Get(ctx, client.ObjectKey{Namespace: t.VeleroNamespace, Name: d.Name}, &appsv1.DaemonSet{})
	case v1alpha1.RequireAPIResource:
		if resource, _ := schema.ParseResourceArg(d.Name); resource != nil && t.Metadata != nil {
			_, err := t.Metadata.Resource(*resource).Namespace(t.namespace).List(ctx, metav1.ListOptions{Limit: 1})
			return true, err
		}
	}
	if o := objectOf(d, t.namespace); o != nil {
		return true, t.Get(ctx, client.ObjectKeyFromObject(o), o)
	}
	return true, nil // Footprint.Problem checks RequireAdmission, and a later release may add kinds.
}

func (t *target) describe(d v1alpha1.BackupDependency) string {
	switch d.Kind {
	case v1alpha1.RequireDataStorageClass, v1alpha1.RequireStorageClass:
		if d.Name == "" {
			return "there is no default StorageClass for the backup's volumes that have no class"
		}
		return fmt.Sprintf("StorageClass %s does not exist (create it, or map it in the Cluster's spec.storageClasses)", d.Name)
	case v1alpha1.RequireNodePort:
		return fmt.Sprintf("node port %s is used by a Service in another namespace", d.Name)
	case v1alpha1.RequireClusterRoleBinding:
		return fmt.Sprintf("no ClusterRoleBinding grants ClusterRole %s to a ServiceAccount of namespace %s", d.Name, t.namespace)
	case v1alpha1.RequireNodeAgent:
		return fmt.Sprintf("Velero's node agent (DaemonSet %s/%s) is not installed", t.VeleroNamespace, d.Name)
	case v1alpha1.RequireAPIResource:
		return fmt.Sprintf("the API resource %s is not installed", d.Name)
	case v1alpha1.RequirePullSecret, v1alpha1.RequireClaim:
		return fmt.Sprintf("%s %s/%s does not exist, and is not restored from the backup", d.Kind, t.namespace, d.Name)
	}
	return fmt.Sprintf("%s %s does not exist", d.Kind, d.Name)
}
