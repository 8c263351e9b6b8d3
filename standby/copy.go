package standby

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/halt"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// localMetadata are the beginnings of labels and annotations that speak of one cluster. They are
// not copied, and a copy keeps its own.
var localMetadata = []string{
	v1alpha1.LabelAdopt, "deployment.kubernetes.io/", "deprecated.daemonset.", "autoscaling.alpha.kubernetes.io/", "pv.kubernetes.io/",
	"volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner", "replication.storage.openshift.io/",
}

// localFields are the same for fields, by resource.
var localFields = map[string][][]string{
	"serviceaccounts": {{"secrets"}},
	claims:            {{"spec", "volumeName"}, {"spec", "dataSource"}, {"spec", "dataSourceRef"}},
	"services":        {{"spec", "ipFamilies"}, {"spec", "loadBalancerIP"}, {"spec", "externalIPs"}, {"spec", "healthCheckNodePort"}},
}

// Content is a copy of what people declare of an object: all but its status and the API server's bookkeeping.
func Content(o *unstructured.Unstructured) *unstructured.Unstructured {
	fields := maps.Clone(o.Object)
	delete(fields, "status")
	delete(fields, "metadata")
	content := &unstructured.Unstructured{Object: runtime.DeepCopyJSON(fields)}
	content.SetNamespace(o.GetNamespace())
	content.SetName(o.GetName())
	setMetadata(content, o.GetLabels(), o.GetAnnotations())
	return content
}

func setMetadata(o *unstructured.Unstructured, labels, annotations map[string]string) {
	if o.SetLabels(labels); len(labels) == 0 {
		o.SetLabels(nil)
	}
	if o.SetAnnotations(annotations); len(annotations) == 0 {
		o.SetAnnotations(nil)
	}
}

// copyOf is the stopped copy of a source's object, in another cluster's words. live is what
// that cluster holds under the name, or nil.
func copyOf(key Key, source, live *unstructured.Unstructured, words dictionary) *unstructured.Unstructured {
	o := Content(source)
	halt.Restore(o)
	words.translate(o)
	there := &unstructured.Unstructured{}
	if live != nil {
		there = live
	}
	setMetadata(o, withLocal(o.GetLabels(), there.GetLabels()), withLocal(o.GetAnnotations(), there.GetAnnotations()))
	for _, path := range localFields[key.Resource] {
		keep(o, there, path...)
	}
	switch {
	case key.Resource == "services":
		keepAllocated(o, source, there)
	case key.Resource == statefulSets && live != nil:
		keep(o, there, "spec", "volumeClaimTemplates") // they cannot be changed
	}
	for _, holder := range append(halt.Holders(there), Holder) {
		halt.Stop(o, holder)
	}
	return o
}

func withLocal(copied, there map[string]string) map[string]string {
	isLocal := func(name string) bool {
		return slices.ContainsFunc(localMetadata, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	all := map[string]string{}
	for name, value := range copied {
		if !isLocal(name) {
			all[name] = value
		}
	}
	for name, value := range there {
		if isLocal(name) {
			all[name] = value
		}
	}
	return all
}

// keep gives a copy the field as the cluster has it, or none.
func keep(o, there *unstructured.Unstructured, path ...string) {
	unstructured.RemoveNestedField(o.Object, path...)
	if value, found, _ := unstructured.NestedFieldNoCopy(there.Object, path...); found {
		_ = unstructured.SetNestedField(o.Object, value, path...) // both objects are of one kind
	}
}

// keepAllocated leaves a Service's addresses and node ports to each cluster. A headless Service
// stays one, and node ports that a person has chosen are copied: only those have a field manager.
func keepAllocated(o, source, there *unstructured.Unstructured) {
	if text(o.Object, "spec", "clusterIP") != "None" {
		keep(o, there, "spec", "clusterIP")
	}
	keep(o, there, "spec", "clusterIPs")
	if slices.ContainsFunc(source.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.FieldsV1 != nil && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:nodePort"`))
	}) {
		return
	}
	for _, port := range list(o.Object, "spec", "ports") {
		delete(port, "nodePort")
		for _, had := range list(there.Object, "spec", "ports") {
			if had["port"] == port["port"] && had["protocol"] == port["protocol"] && had["nodePort"] != nil {
				port["nodePort"] = had["nodePort"]
			}
		}
	}
}
