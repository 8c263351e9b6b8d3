package catalog

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/tools/cache"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/freeze"
	"tripod.dev/tripod/internal/release/releaseorder"
)

// Placement returns a Placement, or nil.
func (c *Catalog) Placement(key types.NamespacedName) *v1alpha1.Placement {
	return named[*v1alpha1.Placement](c.placements, key.String())
}

// ReleaseOrder returns a ReleaseOrder, or nil.
func (c *Catalog) ReleaseOrder(key types.NamespacedName) *v1alpha1.ReleaseOrder {
	return named[*v1alpha1.ReleaseOrder](c.orders, key.String())
}

// ReleaseOrders returns all ReleaseOrders, unsorted.
func (c *Catalog) ReleaseOrders() []*v1alpha1.ReleaseOrder {
	return list[*v1alpha1.ReleaseOrder](c.orders)
}

// UnfinishedOrders returns the unfinished ReleaseOrders that name a Placement in a namespace, or in any namespace for
// metav1.NamespaceAll.
func (c *Catalog) UnfinishedOrders(namespace string) []*v1alpha1.ReleaseOrder {
	return indexed[*v1alpha1.ReleaseOrder](c.orders, cache.NamespaceIndex, namespace)
}

func namespacesOfUnfinished(o *v1alpha1.ReleaseOrder) []string {
	if o.Status.Finished() {
		return nil
	}
	namespaces := sets.New(metav1.NamespaceAll)
	for _, app := range o.Spec.Applications {
		namespaces.Insert(releaseorder.PlacementOf(o, app).Namespace)
	}
	return namespaces.UnsortedList()
}

// Approvals returns all Approvals, unsorted.
func (c *Catalog) Approvals() []*v1alpha1.Approval { return list[*v1alpha1.Approval](c.approvals) }

// ActiveFreeze describes a FreezeWindow that applies to a namespace, and returns the end of its period if it has one.
// The description is empty if no window applies.
func (c *Catalog) ActiveFreeze(namespace string, now time.Time) (description string, until time.Time) {
	windows := list[*v1alpha1.FreezeWindow](c.freezes)
	slices.SortFunc(windows, func(a, b *v1alpha1.FreezeWindow) int { return cmp.Compare(a.Name, b.Name) })
	for _, window := range windows {
		if active, until := freeze.Active(window.Spec, namespace, now); active {
			end := "it is deleted"
			if !until.IsZero() {
				end = until.UTC().Format(time.RFC3339)
			}
			return fmt.Sprintf("FreezeWindow %s (%q) applies until %s", window.Name, window.Spec.Reason, end), until
		}
	}
	return "", time.Time{}
}
