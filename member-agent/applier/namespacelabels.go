package applier

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// namespaceLabels are those of a namespace in the hub, at its version there.
type namespaceLabels struct {
	set labels.Set
	at  Seen
}

// relabel gives a namespace that the agent has made the hub's labels, but for those that the
// cluster's people have set otherwise. A lent namespace gets none: its labels can give rights in the
// cluster. notice names the labels that differ.
func (c *consent) relabel(ctx context.Context, o order, live *unstructured.Unstructured) (_ *unstructured.Unstructured, notice string, err error) {
	if o.labels.at.Revision == 0 {
		return live, "", nil
	}
	has, ours, wanted := live.GetLabels(), appliedLabels(live), labels.Set{}
	made := ours.Has(v1alpha1.LabelHubNamespace)
	delete(ours, v1alpha1.LabelHubNamespace)
	var differing []string
	for name, value := range o.labels.set {
		switch theirs, set := has[name]; {
		case made && (!set || ours.Has(name)):
			wanted[name] = value
		case !set || theirs != value:
			differing = append(differing, name+"="+value)
		}
	}
	if slices.Sort(differing); len(differing) > 0 {
		notice = fmt.Sprintf(
			"namespace %s has labels that were set in the cluster and differ from the hub's. To apply the hub's labels, "+
				"a cluster administrator runs `kubectl label namespace %[1]s --overwrite %s`",
			live.GetName(), strings.Join(differing, " "))
	}
	if made && !maps.Equal(ours, wanted) {
		live, err = c.label(ctx, o.namespace, wanted, live.GetResourceVersion())
	}
	return live, notice, err
}

// appliedLabels are those of an object that the agent has applied.
func appliedLabels(live *unstructured.Unstructured) labels.Set {
	ours := labels.Set{}
	for _, entry := range live.GetManagedFields() {
		for name, value := range live.GetLabels() {
			if entry.Manager == v1alpha1.FieldManager && !writtenByAgent(entry) && entry.FieldsV1 != nil &&
				bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:`+name+`":{}`)) {
				ours[name] = value
			}
		}
	}
	return ours
}
