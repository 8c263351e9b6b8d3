package standby

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Classes are the resources of a whole cluster that objects name, by the field that names them.
var Classes = map[string]schema.GroupVersionResource{
	"storageClassName":  {Group: "storage.k8s.io", Version: "v1", Resource: "storageclasses"},
	"ingressClassName":  {Group: "networking.k8s.io", Version: "v1", Resource: "ingressclasses"},
	"priorityClassName": {Group: "scheduling.k8s.io", Version: "v1", Resource: "priorityclasses"},
	"runtimeClassName":  {Group: "node.k8s.io", Version: "v1", Resource: "runtimeclasses"},
}

// Fields that name another object of the namespace: by their value, or by the name in their value.
var (
	namingFields    = map[string]string{"secretName": secrets, "claimName": claims, "serviceAccountName": "serviceaccounts"}
	referringFields = map[string]string{
		"secretRef": secrets, "secretKeyRef": secrets, "secret": secrets, "imagePullSecrets": secrets,
		"configMapRef": "configmaps", "configMapKeyRef": "configmaps", "configMap": "configmaps",
	}
)

// inspect names what the cluster lacks for a copy to run.
func (p planner) inspect(key Key, o *unstructured.Unstructured) {
	site := p.Sites[p.cluster]
	if slices.Contains(site.Unserved, key.Resource) {
		p.findings.add(checkKinds, fmt.Sprintf("some of the application's objects cannot be copied, "+
			"because this cluster does not serve the resource %s (API version %s). Install its CustomResourceDefinition",
			key.Resource, o.GetAPIVersion()))
	}
	if key.Resource == claims || key.Resource == statefulSets && !p.replicated(o) {
		p.findings.add(checkData, fmt.Sprintf("the volume data of %s is not replicated to standby clusters, so it would be missing after a failover. "+
			"Protect the data with a Dataset or a backup", key))
	}
	walk(o.Object["spec"], func(parent map[string]any, field string) {
		name, _ := parent[field].(string)
		if class, names := Classes[field]; names && name != "" {
			p.needClass(key, Key{class.GroupResource().String(), name})
		}
		if field == "image" && site.Cluster != nil && site.Cluster.Status.Kubernetes != nil && slices.Contains(site.Cluster.Status.Kubernetes.MissingImages, name) {
			p.findings.add(checkImages,
				fmt.Sprintf("pods cannot pull image %s, which workload %s uses. Push the image, or set this cluster's registry in spec.standby.clusters",
					name, key))
		}
		for _, needed := range references(parent, field) {
			p.need(key, needed)
		}
	})
}

// replicated is true when datasets name a claim of each template of a StatefulSet.
func (p planner) replicated(set *unstructured.Unstructured) bool {
	named := map[string]bool{}
	for _, d := range p.Datasets {
		for _, claim := range claimsOf(d) {
			named[ordinal.ReplaceAllString(claim, "")] = true
		}
	}
	return !slices.ContainsFunc(list(set.Object, "spec", "volumeClaimTemplates"), func(template map[string]any) bool {
		return !named[text(template, "metadata", "name")+"-"+set.GetName()]
	})
}

// needClass passes over a class that has no object in the source either, as with volumes that are made by hand.
func (p planner) needClass(key, class Key) {
	if p.all[class] != nil {
		return
	}
	remedy, known := "Create the class", p.Sites[p.status.Active].Objects[class] != nil
	if class.Resource == Classes["storageClassName"].GroupResource().String() {
		remedy, known = fmt.Sprintf("Create the class, or name a substitute in spec.storageClasses of Cluster %s. To apply a substitute, "+
			"delete %s in this cluster, and the hub copies it again",
			p.cluster, key), true
	}
	if known {
		p.findings.add(checkClasses, fmt.Sprintf("%s, which %s refers to, does not exist in this cluster. %s", class, key, remedy))
	}
}

// need passes over what is copied, and over what the source does without.
func (p planner) need(key, needed Key) {
	if p.all[needed] == nil && p.source[needed] == nil && p.Sites[p.status.Active].Objects[needed] != nil && !slices.Contains(madeByClusters, needed) {
		p.findings.add(checkReferences, fmt.Sprintf(
			"object %s, which %s needs, is missing from this standby cluster. "+
				"Create the object here, or give it the application's labels in cluster %s so that the hub copies it",
			needed, key, p.status.Active))
	}
}

// references are the objects that a field names and that are not optional.
func references(parent map[string]any, field string) (keys []Key) {
	add := func(resource string, holder map[string]any, field string) {
		if name, _ := holder[field].(string); resource != "" && name != "" && holder["optional"] != true {
			keys = append(keys, Key{resource, name})
		}
	}
	add(namingFields[field], parent, field)
	if resource := referringFields[field]; resource != "" {
		one, _ := parent[field].(map[string]any)
		for _, holder := range append(list(parent, field), one) {
			add(resource, holder, "name")
		}
	}
	return keys
}
