// Package restorerules builds Velero resource modifiers, which change objects while Velero restores them.
// Velero matches each rule against the unmodified object, and applies the rules in order.
package restorerules

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	claims = "persistentvolumeclaims"
	// noData is the name of a volume or class that does not exist, so a claim that refers to it stays Pending.
	noData = "tripod-no-data"
	// claimTemplates is how many volumeClaimTemplates of a StatefulSet get their class changed.
	claimTemplates = 8
)

// Rule has either Patches or MergePatches. Velero's own type cannot be imported.
type Rule struct {
	Conditions   conditions   `json:"conditions"`
	Patches      []operation  `json:"patches,omitempty"`
	MergePatches []mergePatch `json:"mergePatches,omitempty"`
}

type conditions struct {
	GroupResource     string                `json:"groupResource"`
	ResourceNameRegex string                `json:"resourceNameRegex,omitempty"`
	LabelSelector     *metav1.LabelSelector `json:"labelSelector,omitempty"`
	Matches           []operation           `json:"matches,omitempty"`
}

// operation is a step of a JSON patch, or a match. Value is JSON text.
type operation struct {
	Operation string `json:"operation,omitempty"`
	From      string `json:"from,omitempty"`
	Path      string `json:"path"`
	Value     string `json:"value,omitempty"`
}

type mergePatch struct {
	PatchData string `json:"patchData"`
}

type fields = map[string]any

func merge(when conditions, patch fields) Rule {
	text, _ := json.Marshal(patch) // maps and API types cannot fail to marshal
	return Rule{Conditions: when, MergePatches: []mergePatch{{string(text)}}}
}

// named matches no object if names is empty.
func named(resource string, names ...string) conditions {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = regexp.QuoteMeta(name)
	}
	return conditions{GroupResource: resource, ResourceNameRegex: "^(" + strings.Join(quoted, "|") + ")$"}
}

// renameClass holds for one restore. Velero's own mapping of classes would affect users' restores too.
func renameClass(resource, path string, classes map[string]string) (rules []Rule) {
	for _, old := range slices.Sorted(maps.Keys(classes)) {
		rules = append(rules, Rule{Conditions: conditions{GroupResource: resource, Matches: []operation{{Path: path, Value: strconv.Quote(old)}}},
			Patches: []operation{{Operation: "replace", Path: path, Value: strconv.Quote(classes[old])}}})
	}
	return rules
}

// Claims detaches each claim from its original volume. Velero keeps spec.volumeName of a claim
// with a file-system backup if it may not restore cluster-scoped objects. Such a claim gets the default class
// if it was bound statically, so that a restore cannot overwrite the original NFS share.
//
// It also removes the deprecated annotation that would override the class, and the finalizers, which belong to objects in the
// original namespace such as a VolumeReplication. The API server adds Kubernetes' own finalizer again.
func Claims(classes map[string]string, fileClaims []string) []Rule {
	static := named(claims, fileClaims...)
	static.Matches = []operation{{Path: "/spec/storageClassName", Value: `""`}}
	return append(renameClass(claims, "/spec/storageClassName", classes),
		merge(conditions{GroupResource: claims}, fields{"spec": fields{"volumeName": nil},
			"metadata": fields{"finalizers": nil, "annotations": fields{corev1.BetaStorageClassAnnotation: nil}}}),
		merge(static, fields{"spec": fields{"storageClassName": nil, "selector": nil}}))
}

// Isolated follows Claims in a restore into a separate namespace. The agent must not mistake the copies for
// objects that it has placed, no finalizer may delay the namespace's deletion, and claims without data must not take a volume.
func Isolated(emptyClaims []string) []Rule {
	return []Rule{
		merge(conditions{GroupResource: "**"}, fields{"metadata": fields{"finalizers": nil, "labels": fields{v1alpha1.LabelManagedBy: nil}}}),
		merge(named(claims, emptyClaims...), fields{"spec": fields{"volumeName": noData}}),
	}
}

// OnlyClasses follows Claims, and allows no classes other than the values of the map. A claim of an unlisted class gets the entry
// for "", or a class that does not exist. Claims with a file-system backup lose their selector, which provisioners refuse.
func OnlyClasses(classes map[string]string, fileClaims []string) []Rule {
	rules := []Rule{
		merge(conditions{GroupResource: claims}, fields{"spec": fields{"storageClassName": cmp.Or(classes[""], noData)}}),
		merge(named(claims, fileClaims...), fields{"spec": fields{"selector": nil}}),
	}
	return append(rules, renameClass(claims, "/spec/storageClassName", classes)...)
}

// Objects renames the classes of StatefulSets. It also removes the containers of kubectl debug, with which
// the API server refuses a new pod.
func Objects(classes map[string]string) []Rule {
	rules := []Rule{merge(conditions{GroupResource: "pods"}, fields{"spec": fields{"ephemeralContainers": nil}})}
	for i := range claimTemplates {
		rules = append(rules, renameClass("statefulsets.apps", fmt.Sprintf("/spec/volumeClaimTemplates/%d/spec/storageClassName", i), classes)...)
	}
	return rules
}
