package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// describeTaken sets the condition NamesTaken from the clusters' reports: which objects are not Tripod's,
// who owns them, and how a user lets the placement adopt them.
func (c *Controller) describeTaken(b *placementState, p *v1alpha1.Placement) {
	const maximum = 8
	var objects, commands []string
	for _, share := range p.Status.Decisions {
		byPermit := map[string][]string{}
		for _, o := range b.counters[share.Cluster].taken() {
			objects = append(objects, describeTaken(share.Cluster, o))
			if permit := o.GetPermit(); permit != "" && len(objects) <= maximum {
				byPermit[permit] = append(byPermit[permit], argument(o.GetKey()))
			}
		}
		for permit, names := range byPermit {
			slices.Sort(names)
			commands = append(commands, fmt.Sprintf("%s label %s %s=%s",
				kubectl(share.Cluster, p.Namespace), strings.Join(names, " "), v1alpha1.LabelAdopt, permit))
		}
	}
	if len(objects) == 0 {
		c.unset(p, v1alpha1.ConditionNamesTaken)
		return
	}
	slices.Sort(commands)
	message := "the Placement does not overwrite objects that it does not manage. " + strings.Join(objects[:min(len(objects), maximum)], ". ")
	if more := len(objects) - maximum; more > 0 {
		message += fmt.Sprintf(". The same applies to %d more", more)
	}
	if len(commands) > 0 {
		message += ". To let the Placement adopt (overwrite) these objects, run: " + strings.Join(commands, "; ")
	}
	c.set(p, v1alpha1.ConditionNamesTaken, metav1.ConditionTrue, "NotTripods", message)
}

func describeTaken(cluster string, o *agentv1.AppliedObject) string {
	text := fmt.Sprintf("%s %s already exists in cluster %s (%s)", o.GetKey().GetKind(), o.GetKey().GetName(), cluster, o.GetHolder())
	if o.GetChange() != "" {
		text += ". Adopting the object " + o.GetChange()
	}
	return text
}

// argument formats an object as one of several kubectl arguments.
func argument(key *agentv1.ObjectKey) string {
	kind := schema.FromAPIVersionAndKind(key.GetApiVersion(), key.GetKind())
	return strings.Replace(v1alpha1.KubectlName(kind.Group, kind.Kind, key.GetName()), " ", "/", 1)
}

// taken returns the objects that have another owner, in order.
func (t *clusterCounter) taken() []*agentv1.AppliedObject {
	taken := slices.DeleteFunc(slices.Collect(maps.Values(t.troubled)), func(o *agentv1.AppliedObject) bool { return o.GetHolder() == "" })
	slices.SortFunc(taken, delta.ByKey)
	return taken
}
