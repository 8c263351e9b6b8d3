package controller

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/placement"
	"tripod.dev/tripod/placement/catalog"
)

// maxLeft limits status.leftBehind, as its schema does.
const maxLeft = 100

func sameLeft(a, b v1alpha1.LeftObject) bool {
	return a.Cluster == b.Cluster && placement.SameObject(a.Object, b.Object)
}

// addedLeft returns the entries of now that are not in before.
func addedLeft(before, now []v1alpha1.LeftObject) []v1alpha1.LeftObject {
	var out []v1alpha1.LeftObject
	for _, o := range now {
		if !slices.ContainsFunc(before, func(b v1alpha1.LeftObject) bool { return sameLeft(o, b) }) {
			out = append(out, o)
		}
	}
	return out
}

func addLeft(list, more []v1alpha1.LeftObject) []v1alpha1.LeftObject {
	list = append(slices.Clone(list), addedLeft(list, more)...)
	return list[:min(len(list), maxLeft)]
}

// describeLeft removes from the left-behind list what is placed again or deleted, and sets the condition.
func (sw *statusWriter) describeLeft(b *placementState, p *v1alpha1.Placement) {
	p.Status.LeftBehind = slices.DeleteFunc(p.Status.LeftBehind, func(o v1alpha1.LeftObject) bool {
		return sw.catalog.Cluster(o.Cluster) == nil || sw.assignment.placedAgain(b, p, o) || sw.gone(p, o)
	})
	if len(p.Status.LeftBehind) == 0 {
		p.Status.LeftBehind = nil
		sw.unset(p, v1alpha1.ConditionLeftBehind)
		return
	}
	sw.set(p, v1alpha1.ConditionLeftBehind, metav1.ConditionTrue, "NoLongerPlaced", leftMessage(p.Status.LeftBehind))
}

// placedAgain reports whether any placement places the object there again. p is the next version of b's
// placement.
func (as *assignment) placedAgain(b *placementState, p *v1alpha1.Placement, left v1alpha1.LeftObject) bool {
	return slices.ContainsFunc(as.placements, func(other *placementState) bool {
		decided := other.p
		if other == b {
			decided = p
		}
		_, share := v1alpha1.ShareOf(decided.Status.Decisions, left.Cluster)
		entry, placed := other.placed.get(catalog.IDOf(left.Object))
		return share && placed && !as.catalog.Omits(decided, entry, left.Cluster)
	})
}

// gone reports whether the cluster has said that the object is deleted or no longer Tripod's. A missing
// report proves nothing.
func (c *Controller) gone(p *v1alpha1.Placement, left v1alpha1.LeftObject) bool {
	o := c.reports.of(left.Cluster, catalog.IDOf(left.Object)).GetLeft()
	return o.GetPlacement() == p.Namespace+"/"+p.Name && o.GetRevision() >= p.Status.Revision && !o.GetThere()
}

// recordLeftBehind records on a placement, if it still exists, that objects of its tombstones were left in clusters.
func (sw *statusWriter) recordLeftBehind(ctx context.Context, key string, left []v1alpha1.LeftObject) error {
	i := slices.IndexFunc(sw.assignment.placements, func(b *placementState) bool { return b.key() == key && !b.deleting() })
	if i < 0 || len(left) == 0 {
		p := &v1alpha1.Placement{}
		p.Namespace, p.Name, _ = strings.Cut(key, "/")
		sw.recordLeftBehindEvent(p, left)
		return nil
	}
	b := sw.assignment.placements[i]
	if b.err != nil || b.pending() {
		return fmt.Errorf("placement %s: %w", key, errStaleCache)
	}
	p := b.p.DeepCopy()
	p.Status.LeftBehind = addLeft(p.Status.LeftBehind, left)
	return sw.writeStatus(ctx, b, p)
}

// leftMessage names the first objects that were left behind, and how to delete them.
func leftMessage(left []v1alpha1.LeftObject) string {
	const maximum = 5
	var parts []string
	for _, o := range left[:min(len(left), maximum)] {
		kind := o.Object.GroupVersionKind()
		parts = append(parts, fmt.Sprintf("%s %s in cluster %s %s. To delete the object, run `%s delete %s`", o.Object.Kind, o.Object.Name, o.Cluster, o.Reason,
			kubectl(o.Cluster, o.Object.Namespace), v1alpha1.KubectlName(kind.Group, kind.Kind, o.Object.Name)))
	}
	if more := len(left) - maximum; more > 0 {
		parts = append(parts, fmt.Sprintf("Run `tripodctl left-behind` to see %d more", more))
	}
	return "some objects that the Placement no longer manages remain in their clusters. " + strings.Join(parts, ". ")
}

// kubectl returns the start of a kubectl command for one cluster.
func kubectl(cluster, namespace string) string {
	if namespace == "" {
		return "kubectl --context " + cluster
	}
	return "kubectl --context " + cluster + " -n " + namespace
}
