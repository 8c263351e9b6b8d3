package arrive

import (
	"fmt"
	"strings"
)

// placementOf places all objects of the kinds, each given as "APIVERSION KIND", in both clusters.
func placementOf(strategy string, kinds ...string) string {
	text := "---\napiVersion: tripod.dev/v1alpha1\nkind: Placement\nmetadata: {name: all}\nspec:\n" +
		"  clusters: {names: [north, south]}\n  replicas: {strategy: " + strategy + "}\n  resources:\n"
	for _, kind := range kinds {
		text += "  - {apiVersion: " + strings.Replace(kind, " ", ", kind: ", 1) + ", labelSelector: {}}\n"
	}
	return text
}

func configMap(name string) string {
	return "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: " + name + ", labels: {app: shop}}}\n"
}

// workload is named web; more are further fields of its spec.
func workload(kind, image string, more ...string) string {
	return fmt.Sprintf(`---
apiVersion: apps/v1
kind: %s
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: %s}]}}
  %s
`, kind, image, strings.Join(more, "\n  "))
}

// definition defines a kind with any fields.
func definition(group, kind, plural string) string {
	return fmt.Sprintf(`---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]s.%[3]s}
spec:
  group: %[3]s
  scope: Namespaced
  names: {kind: %[1]s, plural: %[2]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`, kind, plural, group)
}
