package access

import (
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/freeze"
	"tripod.dev/tripod/internal/release/releaseorder"
)

func warnAboutFreezes(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder) error {
	if order.Spec.Override == v1alpha1.OverrideBreakGlass {
		return nil
	}
	windows, err := list[v1alpha1.FreezeWindow](ctx, c.rules, tripod("freezewindows"))
	for _, namespace := range releaseorder.Namespaces(order) {
		for _, window := range windows {
			if active, _ := freeze.Active(window.Spec, namespace, time.Now()); active {
				c.warn(fmt.Sprintf("the order will wait until FreezeWindow %s ends, which blocks releases in namespace %s (%q)",
					window.Name, namespace, window.Spec.Reason))
			}
		}
	}
	return err
}

// warnAboutDependencies compares the order of spec.applications with dependsOn of the Applications that the user can list.
func warnAboutDependencies(ctx context.Context, c *check, order *v1alpha1.ReleaseOrder) error {
	owners := map[types.NamespacedName]*v1alpha1.Application{} // by Placement
	for _, namespace := range releaseorder.Namespaces(order) {
		if !c.may(ctx, onTripod("list", "applications", namespace, "")) {
			continue
		}
		applications, err := listIn[v1alpha1.Application](ctx, c.rules, tripod("applications"), namespace)
		if err != nil {
			return err
		}
		for _, application := range applications {
			for _, name := range application.Spec.Placements {
				owners[types.NamespacedName{Namespace: namespace, Name: name}] = application
			}
		}
	}
	for i, earlier := range order.Spec.Applications {
		for _, later := range order.Spec.Applications[i+1:] {
			dependent, dependency := owners[releaseorder.PlacementOf(order, earlier)], owners[releaseorder.PlacementOf(order, later)]
			if dependent != nil && dependency != nil &&
				slices.Contains(dependent.Spec.DependsOn, v1alpha1.ApplicationReference{Namespace: dependency.Namespace, Name: dependency.Name}) {
				c.warn(fmt.Sprintf("the order releases %s before %s, although Application %s depends on Application %s. List dependencies first",
					earlier.Name, later.Name, dependent.Name, dependency.Name))
			}
		}
	}
	return nil
}
