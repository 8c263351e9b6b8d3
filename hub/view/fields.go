package view

import (
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/syncer"
	"tripod.dev/tripod/syncer/rawjson"
)

// fieldLabel is a name by which Kubernetes lets a kind be selected.
type fieldLabel struct {
	name string
	// paths lead to the value in an object; the first that has a value counts.
	paths []string
	// absent is the value if no path has one: JSON leaves out false and 0.
	absent string
}

// texts are labels that are the paths of strings.
func texts(names ...string) []fieldLabel {
	var labels []fieldLabel
	for _, name := range names {
		labels = append(labels, fieldLabel{name: name, paths: []string{name}})
	}
	return labels
}

var replicasLabel = fieldLabel{"status.replicas", []string{"status.replicas"}, "0"}

// fieldLabels are those of built-in kinds, beside metadata.name and metadata.namespace.
// TestFieldSelectorsAgreeWithKubernetes compares them with Kubernetes' own functions.
var fieldLabels = map[schema.GroupResource][]fieldLabel{
	{Resource: "pods"}: append(texts("spec.nodeName", "spec.restartPolicy", "spec.schedulerName", "spec.serviceAccountName",
		"status.phase", "status.podIP", "status.nominatedNodeName"),
		fieldLabel{"spec.hostNetwork", []string{"spec.hostNetwork"}, "false"},
		fieldLabel{"spec.host", []string{"spec.nodeName"}, ""},
		fieldLabel{name: "status.podIPs"}), // Kubernetes accepts the label and gives it no value
	{Resource: "nodes"}:                  {{"spec.unschedulable", []string{"spec.unschedulable"}, "false"}},
	{Resource: "namespaces"}:             texts("status.phase"),
	{Resource: "secrets"}:                texts("type"),
	{Resource: "services"}:               texts("spec.clusterIP", "spec.type"),
	{Resource: "replicationcontrollers"}: {replicasLabel},
	{Resource: "events"}: append(texts("involvedObject.kind", "involvedObject.namespace", "involvedObject.name", "involvedObject.uid",
		"involvedObject.apiVersion", "involvedObject.resourceVersion", "involvedObject.fieldPath", "reason", "reportingComponent", "type"),
		fieldLabel{"source", []string{"source.component", "reportingComponent"}, ""}),
	{Group: "apps", Resource: "replicasets"}:                               {replicasLabel},
	{Group: "batch", Resource: "jobs"}:                                     {{"status.successful", []string{"status.succeeded"}, "0"}},
	{Group: "certificates.k8s.io", Resource: "certificatesigningrequests"}: texts("spec.signerName"),
	{Group: "certificates.k8s.io", Resource: "clustertrustbundles"}:        texts("spec.signerName"),
	{Group: "certificates.k8s.io", Resource: "podcertificaterequests"}:     texts("spec.signerName", "spec.podName", "spec.nodeName"),
	{Group: "resource.k8s.io", Resource: "resourceslices"}:                 texts("spec.nodeName", "spec.driver"),
}

// selectableOf reads the values of field labels. An empty value is left out.
func selectableOf(labels []fieldLabel, top rawjson.Object, parsed map[string]rawjson.Object) pairs {
	text := make([]byte, 0, 256)
	for _, label := range labels {
		value := ""
		for _, path := range label.paths {
			value = cmp.Or(value, valueAt(top, path, parsed))
		}
		if value = cmp.Or(value, label.absent); value != "" {
			text = appendPair(text, label.name, value)
		}
	}
	return pairs(text)
}

// valueAt follows a path with dots. parsed keeps the parents of values for the next call.
func valueAt(top rawjson.Object, path string, parsed map[string]rawjson.Object) string {
	last := strings.LastIndexByte(path, '.')
	if last < 0 {
		return scalar(top.Get(path))
	}
	parent, ok := parsed[path[:last]]
	if !ok {
		parent = top
		for step := range strings.SplitSeq(path[:last], ".") {
			parent = parent.Child(step)
		}
		parsed[path[:last]] = parent
	}
	return scalar(parent.Get(path[last+1:]))
}

// scalar is a string, number or boolean as a selector writes it.
func scalar(encoded []byte) string {
	switch jsontext.Value(encoded).Kind() {
	case '0', 't', 'f':
		return string(encoded)
	default:
		return rawjson.Unquote(encoded)
	}
}

// checkFields refuses a selector with a field label that the kind has not, as an API
// server does. It returns the selector's labels that a CustomResourceDefinition declares.
func (v *View) checkFields(resource syncer.Resource, selector fields.Selector) (custom []fieldLabel, err error) {
	known := []string{"metadata.name", "metadata.namespace", "metadata.cluster"}
	for _, label := range fieldLabels[resource.GroupResource()] {
		known = append(known, label.name)
	}
	for _, requirement := range selector.Requirements() {
		if slices.Contains(known, requirement.Field) {
			continue
		}
		if !v.declaresField(resource, requirement.Field) {
			return nil, fmt.Errorf("field label not supported for %s: %s", resource.Resource, requirement.Field)
		}
		known, custom = append(known, requirement.Field), append(custom, texts(requirement.Field)...)
	}
	return custom, nil
}

// fieldsWith are the object's field labels and the custom ones. Those are read for each
// request, because a definition may come or change after its objects.
func (o *object) fieldsWith(custom []fieldLabel) objectFields {
	if len(custom) == 0 {
		return objectFields{o}
	}
	top, _ := rawjson.Parse(o.json(nil)) // parse has checked the text
	read := *o
	read.selectable = selectableOf(custom, top, map[string]rawjson.Object{})
	return objectFields{&read}
}
