package view

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"iter"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/syncer/rawjson"
)

// traits are what a search asks of an object, apart from its name, node and age. The pods of
// a workload have equal traits and are neighbours in the order of names. So traits are
// interned, and a search judges each run of equal ones once.
type traits struct {
	labels pairs
	// images have no values; owners are kinds with names, conditions types with statuses.
	images, owners, conditions pairs
	status                     string
}

// traitsOf reads what is there, of any kind, and passes over values of other types.
func traitsOf(resource schema.GroupResource, metadata, spec, status rawjson.Object) traits {
	var labels, owners, conditions []byte
	for _, label := range metadata.Child("labels") {
		labels = appendPair(labels, label.Name, rawjson.Unquote(label.Value))
	}
	for owner := range elements(metadata.Get("ownerReferences")) {
		owners = appendPair(owners, owner.Text("kind"), owner.Text("name"))
	}
	for condition := range elements(status.Get("conditions")) {
		conditions = appendPair(conditions, condition.Text("type"), condition.Text("status"))
	}
	t := traits{labels: pairs(labels), images: imagesOf(spec), owners: pairs(owners), conditions: pairs(conditions)}
	if t.status = "Terminating"; metadata.Text("deletionTimestamp") == "" {
		t.status = statusOf(resource, spec, status, t.conditions)
	}
	return t
}

// elements yields the objects of an encoded array.
func elements(array []byte) iter.Seq[rawjson.Object] {
	return func(yield func(rawjson.Object) bool) {
		var values []jsontext.Value
		if len(array) == 0 || json.Unmarshal(array, &values, rawjson.Lenient) != nil {
			return
		}
		for _, value := range values {
			if element, err := rawjson.Parse(value); err == nil && !yield(element) {
				return
			}
		}
	}
}

// imagesOf are those of a pod, or of the template of a workload or a CronJob.
func imagesOf(spec rawjson.Object) pairs {
	for _, template := range []string{"jobTemplate", "template"} {
		if spec.Get(template) != nil {
			spec = spec.Child(template).Child("spec")
		}
	}
	var images []string
	var text []byte
	for _, list := range []string{"containers", "initContainers", "ephemeralContainers"} {
		for container := range elements(spec.Get(list)) {
			if image := container.Text("image"); image != "" && !slices.Contains(images, image) {
				images, text = append(images, image), appendPair(text, image, "")
			}
		}
	}
	return pairs(text)
}

// statusOf is the one word that a person looks at first.
func statusOf(resource schema.GroupResource, spec, status rawjson.Object, conditions pairs) string {
	number := func(of rawjson.Object, name string) string { return cmp.Or(scalar(of.Get(name)), "0") }
	switch resource {
	case schema.GroupResource{Resource: "pods"}:
		return cmp.Or(waitingReason(status), status.Text("phase"))
	case schema.GroupResource{Group: "apps", Resource: "daemonsets"}:
		return number(status, "numberReady") + "/" + number(status, "desiredNumberScheduled")
	case schema.GroupResource{Group: "batch", Resource: "jobs"}:
		for _, end := range []string{"Complete", "Failed", "Suspended"} {
			if value, _ := conditions.lookup(end); value == "True" {
				return end
			}
		}
		return "Running"
	}
	ready, reported := conditions.lookup("Ready")
	switch phase := status.Text("phase"); {
	case resource.Group == "apps" && spec.Get("replicas") != nil:
		return number(status, "readyReplicas") + "/" + number(spec, "replicas")
	case phase != "" || !reported:
		return phase
	case ready == "True":
		return "Ready"
	}
	return "NotReady"
}

// waitingReason is why the first container waits that does not merely wait for its turn.
func waitingReason(status rawjson.Object) string {
	for _, list := range []string{"initContainerStatuses", "containerStatuses"} {
		if !strings.Contains(string(status.Get(list)), `"waiting"`) {
			continue
		}
		for container := range elements(status.Get(list)) {
			if reason := container.Child("state").Child("waiting").Text("reason"); reason != "" && reason != "PodInitializing" {
				return reason
			}
		}
	}
	return ""
}

func (o *object) labels() pairs { return o.traits.Value().labels }
