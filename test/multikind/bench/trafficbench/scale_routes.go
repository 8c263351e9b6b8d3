package trafficbench

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/deploy/ledger"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// addRoutes creates GlobalServices until count of them exist, and waits until all are proven.
func (s scale) addRoutes(ctx context.Context, existing, count int) error {
	hub, err := s.fleet.API()
	if err != nil {
		return err
	}
	model := &v1alpha1.GlobalService{}
	if err := hub.Get(ctx, client.ObjectKey{Namespace: ledger.Namespace, Name: weightedService}, model); err != nil {
		return err
	}
	model.Spec.Endpoints = model.EndpointsIn([]string{remoteCenter})
	var creating errgroup.Group
	creating.SetLimit(4)
	for n := existing; n < count; n++ {
		g := &v1alpha1.GlobalService{ObjectMeta: metav1.ObjectMeta{Namespace: ledger.Namespace, Name: fmt.Sprint("other-", n)}, Spec: *model.Spec.DeepCopy()}
		g.Spec.Host = g.Name + "." + scaleDomain
		creating.Go(func() error {
			return retry(ctx, time.Second, time.Minute, func() error { return client.IgnoreAlreadyExists(hub.Create(ctx, g)) })
		})
		if (n+1)%100 == 0 {
			s.logf("%d of %d routes are created", n+1, count)
			if err := s.acceptRoutes(ctx); err != nil {
				return err
			}
		}
	}
	if err := creating.Wait(); err != nil {
		return err
	}
	return retry(ctx, 5*time.Second, 15*time.Minute, func() error {
		if err := s.acceptRoutes(ctx); err != nil {
			return err
		}
		var list v1alpha1.GlobalServiceList
		if err := hub.List(ctx, &list, client.InNamespace(ledger.Namespace)); err != nil {
			return err
		}
		unproven := slices.DeleteFunc(list.Items, func(g v1alpha1.GlobalService) bool { return len(g.UnprovenClusters()) == 0 })
		if len(unproven) == 0 {
			return nil
		}
		s.logf("%d routes are not proven yet", len(unproven))
		return fmt.Errorf("GlobalService %s is not proven: %+v", unproven[0].Name, unproven[0].Status.Clusters)
	})
}

// acceptRoutes shortens the setup by writing the status that Traefik would give the new HTTPRoutes. Traefik 3.7.1 writes
// only five a second, and serves no new route until it has finished. Proofs do not depend on that status.
func (s scale) acceptRoutes(ctx context.Context) error {
	list, err := s.httpRoutes.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(4)
	for _, route := range list.Items {
		if route.Object["status"] != nil {
			continue
		}
		group.Go(func() error {
			route.Object["status"] = acceptedStatus(&route)
			if _, err := s.httpRoutes.UpdateStatus(ctx, &route, metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}

func acceptedStatus(route *unstructured.Unstructured) map[string]any {
	var conditions, parents []any
	for _, kind := range []string{"Accepted", "ResolvedRefs"} {
		conditions = append(conditions, metav1.Condition{
			Type: kind, Reason: kind, Status: metav1.ConditionTrue, ObservedGeneration: route.GetGeneration(), LastTransitionTime: metav1.Now(),
		})
	}
	references, _, _ := unstructured.NestedSlice(route.Object, "spec", "parentRefs") // The API server has validated the type.
	for _, reference := range references {
		parents = append(parents, map[string]any{"parentRef": reference, "controllerName": "traefik.io/gateway-controller", "conditions": conditions})
	}
	return map[string]any{"parents": parents}
}
