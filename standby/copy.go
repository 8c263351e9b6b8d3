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
	// Load balancers take a Service's address from these annotations, or record it in them. The name of an address
	// pool is copied, because the default pool may be a public one.
	"metallb.io/loadBalancerIPs", "metallb.io/ip-allocated-from-pool", "metallb.universe.tf/loadBalancerIPs", "metallb.universe.tf/ip-allocated-from-pool",
	"lbipam.cilium.io/ips", "io.cilium/lb-ipam-ips", "kube-vip.io/loadbalancerIPs", "kube-vip.io/vipHost", "projectcalico.org/loadBalancerIPs",
	"service.beta.kubernetes.io/azure-load-balancer-ipv", "service.beta.kubernetes.io/azure-pip-name", "networking.gke.io/load-balancer-ip-addresses",
	"service.beta.kubernetes.io/aws-load-balancer-eip-allocations", "service.beta.kubernetes.io/aws-load-balancer-private-ipv4-addresses",
	"loadbalancer.openstack.org/load-balancer-id", "loadbalancer.openstack.org/load-balancer-address",
}

// localFields are the same for fields, by resource.
var localFields = map[string][][]string{
	serviceAccounts: {{"secrets"}},
	claims:          {{"spec", "volumeName"}, {"spec", "dataSource"}, {"spec", "dataSourceRef"}},
	"services":      {{"spec", "ipFamilies"}, {"spec", "loadBalancerIP"}, {"spec", "externalIPs"}, {"spec", "healthCheckNodePort"}},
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

// copyOf is the copy of a source's object for another cluster. live is what that cluster holds under
// the name, or nil. stop says whether the object is a workload to stop.
func copyOf(key Key, source, live *unstructured.Unstructured, words dictionary, stop bool) *unstructured.Unstructured {
	o := Content(source)
	halt.Restore(o)
	removeAnnotations(o, annotationUnsaved)
	words.translate(o)
	there := &unstructured.Unstructured{}
	if live != nil {
		there = live
	}
	setMetadata(o, withLocal(o.GetLabels(), there.GetLabels(), nil), withLocal(o.GetAnnotations(), there.GetAnnotations(), localAnnotations(source)))
	for _, path := range localFields[key.Resource] {
		keep(o, there, path...)
	}
	switch {
	case key.Resource == "services":
		keepAllocated(o, source, there)
	case key.Resource == statefulSets && live != nil:
		keep(o, there, "spec", "volumeClaimTemplates") // they cannot be changed
	}
	if stop {
		for _, holder := range append(halt.Holders(there), Holder) {
			halt.Stop(o, holder)
		}
	}
	return o
}

// localAnnotations returns the annotations that the user keeps per cluster. Tripod's own cannot be among them.
func localAnnotations(source *unstructured.Unstructured) []string {
	names := strings.Fields(strings.ReplaceAll(annotation(source, v1alpha1.AnnotationLocalAnnotations), ",", " "))
	return slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, v1alpha1.GroupVersion.Group+"/") })
}

func withLocal(copied, there map[string]string, alsoLocal []string) map[string]string {
	isLocal := func(name string) bool {
		return slices.Contains(alsoLocal, name) || slices.ContainsFunc(localMetadata, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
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
