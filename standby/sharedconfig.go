package standby

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// DropValues replaces the values of a Secret or ConfigMap with their digest. The digest is in the object's status,
// which is never written to a cluster.
func DropValues(o *unstructured.Unstructured) {
	if o.GetAPIVersion() != "v1" {
		return
	}
	if kind := o.GetKind(); kind == "Secret" || kind == "ConfigMap" {
		o.Object["status"] = map[string]any{"digest": digestOf(o)}
	}
	delete(o.Object, "data")
	delete(o.Object, "binaryData")
	unstructured.RemoveNestedField(o.Object, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
}

func digestOf(o *unstructured.Unstructured) string {
	if digest := text(o.Object, "status", "digest"); digest != "" {
		return digest
	}
	values, _ := json.Marshal([]any{o.Object["data"], o.Object["binaryData"]}) // The object was read from JSON.
	return fmt.Sprintf("%x", sha256.Sum256(values))
}

// inspectSharedConfig checks a Secret or ConfigMap that a workload shares with its database. `tripodctl protect` has
// placed a copy of it in the other clusters, which does not follow the original.
func inspectSharedConfig(p *objectPlan, needed Key, original *unstructured.Unstructured) {
	here := p.here.get(needed)
	if needed.Resource != secrets && needed.Resource != "configmaps" || original == nil || here == nil ||
		provided(original) == provided(here) || local(original) || local(here) || digestOf(original) == digestOf(here) {
		return
	}
	unplaced := p.status.Active
	if provided(original) {
		unplaced = p.cluster
	}
	p.reportf(checkReferences, "object %s, which %s needs, has other values here than in the active cluster %s. "+
		"Give it the same values in cluster %s and in the hub, which deploys it to the other clusters. "+
		"If the values must differ, label it %s=true in cluster %[4]s", needed, p.key, p.status.Active, unplaced, v1alpha1.LabelLocal)
}
