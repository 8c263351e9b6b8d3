package revision

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func isSecret(template *unstructured.Unstructured) bool {
	return template != nil && template.GroupVersionKind() == corev1.SchemeGroupVersion.WithKind("Secret")
}

// SkipsReleases reports whether a template is a Secret with v1alpha1.AnnotationSkipRelease. It accepts nil.
func SkipsReleases(template *unstructured.Unstructured) bool {
	return isSecret(template) && strings.EqualFold(template.GetAnnotations()[v1alpha1.AnnotationSkipRelease], "true")
}

// RestoredSecrets returns the sorted names of the Secrets that get earlier values when a cluster returns from the
// templates in current to those of an older revision.
func RestoredSecrets(s *v1alpha1.ReleaseStatus, older int64, restored, current iter.Seq[*unstructured.Unstructured]) (names []string) {
	data := map[string]any{}
	for template := range current {
		if isSecret(template) {
			data[template.GetName()] = template.Object["data"]
		}
	}
	for template := range restored {
		name := template.GetName()
		if isSecret(template) && s.Excluded["Secret/"+name] < older && !reflect.DeepEqual(data[name], template.Object["data"]) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// SecretsWarning describes the result of RestoredSecrets.
func SecretsWarning(names []string) string {
	return fmt.Sprintf("the rollback restores earlier values of these Secrets, which may contain revoked passwords: %s. "+
		"To keep a Secret out of rollbacks, annotate it with %s=true", strings.Join(names, ", "), v1alpha1.AnnotationSkipRelease)
}
