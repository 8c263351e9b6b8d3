package webapp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// App holds the values of an application's manifests. Only Clusters is required.
type App struct {
	// Namespace defaults to a new one, Name to web, Kind to Deployment, and the image tag Version to v1.
	Namespace, Name, Kind, Version string
	Clusters                       []string
	// Replicas defaults to 2. It counts the pods of each cluster, or with Divide those of all clusters.
	Replicas int
	Divide   bool
	// Config is a value in the ConfigMap, and Build a variable in the pod template.
	Config string
	Build  int
	// RouteMode is the mode of the GlobalService. If it is empty, the application has none.
	RouteMode string
	// PodPolicy is the Placement's spec.release.pods, and Strategy the workload's spec.strategy, in YAML's flow style.
	// The PodPolicy none omits the field.
	PodPolicy, Strategy string
	Trigger             v1alpha1.ReleaseTrigger
	Cell                string
	PreStopSeconds      int
	// TCPProbe makes the readiness probe only connect.
	TCPProbe bool
	// InDNS gives the GlobalService a name that the hub's DNS answers.
	InDNS bool

	Env *Env
	// Revision is the revision that the last Deploy or Edit has created.
	Revision int64

	ownsNamespace bool
}

// NewApp fills in the defaults. It creates no object.
func (e *Env) NewApp(a App) *App {
	a.Env, a.ownsNamespace = e, a.Namespace == ""
	a.Namespace, a.Name = cmp.Or(a.Namespace, "release-"+rand.String(5)), cmp.Or(a.Name, "web")
	a.Kind, a.Version, a.Replicas = cmp.Or(a.Kind, "Deployment"), cmp.Or(a.Version, "v1"), cmp.Or(a.Replicas, 2)
	return &a
}

// Key identifies the application's Placement, workload and Service.
func (a *App) Key() client.ObjectKey { return client.ObjectKey{Namespace: a.Namespace, Name: a.Name} }

func (a *App) hubFiles() []string {
	files := []string{"service.yaml", "workload.yaml", "placement.yaml", "route.yaml"}
	if a.ownsNamespace {
		return append([]string{"namespace.yaml"}, files...)
	}
	return files
}

// Apply writes the manifests to the hub.
func (a *App) Apply(ctx context.Context) error { return a.applyFiles(ctx, a.hubFiles()...) }

func (a *App) applyFiles(ctx context.Context, files ...string) error {
	return a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) error {
		_, err := Apply(ctx, hub, a, files...)
		return err
	})
}

// Edit applies the changed manifests, and waits until the hub has stored them as a revision.
func (a *App) Edit(ctx context.Context) error {
	if err := a.Apply(ctx); err != nil {
		return err
	}
	return a.awaitRevision(ctx)
}

// EditWorkload is Edit for a change of only the workload or its ConfigMap.
func (a *App) EditWorkload(ctx context.Context) error {
	if err := a.applyFiles(ctx, "workload.yaml"); err != nil {
		return err
	}
	return a.awaitRevision(ctx)
}

// EditObjects is Edit for an application with other manifests. It deletes the removed objects afterwards.
func (a *App) EditObjects(ctx context.Context, objects []*unstructured.Unstructured, removed ...*unstructured.Unstructured) error {
	err := a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) (err error) {
		for i := 0; err == nil && i < len(objects); i++ {
			err = applyObjects(ctx, hub, []*unstructured.Unstructured{objects[i].DeepCopy()})
		}
		for i := 0; err == nil && i < len(removed); i++ {
			err = client.IgnoreNotFound(hub.Delete(ctx, removed[i]))
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.awaitRevision(ctx)
}

// ApplyRoute writes only the namespace, and the GlobalService if the application has one.
func (a *App) ApplyRoute(ctx context.Context) error {
	return a.applyFiles(ctx, "namespace.yaml", "route.yaml")
}

func (a *App) awaitRevision(ctx context.Context) error {
	previous := a.Revision
	return a.AwaitPlacement(ctx, "a new revision", func(s v1alpha1.PlacementStatus) bool {
		a.Revision = s.Release.LatestRevision
		released := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReleased)
		return a.Revision != previous && released != nil && released.Reason != v1alpha1.ReasonCollectingChanges
	})
}

// Deploy creates the application through the hub, and waits until its pods are ready and its route is proven.
func (a *App) Deploy(ctx context.Context) error {
	if err := a.Edit(ctx); err != nil {
		return err
	}
	return a.AwaitDeployed(ctx)
}

// AwaitDeployed waits until the application's pods are ready and its route is proven.
func (a *App) AwaitDeployed(ctx context.Context) error {
	err := a.AwaitPlacement(ctx, "healthy pods", func(s v1alpha1.PlacementStatus) bool {
		return meta.IsStatusConditionTrue(s.Conditions, v1alpha1.ConditionHealthy) && !s.Release.InProgress()
	})
	if err != nil || a.RouteMode == "" {
		return err
	}
	err = a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) error {
		var g v1alpha1.GlobalService
		if err := hub.Get(ctx, a.Key(), &g); err != nil {
			return err
		}
		if g.Status.ObservedGeneration != g.Generation || len(g.UnprovenClusters()) > 0 {
			return fmt.Errorf("GlobalService %s is not proven, and has the status %+v", a.Key(), g.Status)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return a.AwaitGateways(ctx)
}

// AwaitPlacement waits until the Placement has a release status, and reached accepts its status.
func (a *App) AwaitPlacement(ctx context.Context, what string, reached func(v1alpha1.PlacementStatus) bool) error {
	return a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) error {
		var p v1alpha1.Placement
		if err := hub.Get(ctx, a.Key(), &p); err != nil || p.Status.Release != nil && reached(p.Status) {
			return err
		}
		return fmt.Errorf("Placement %s does not report %s, and has the conditions %+v", a.Key(), what, p.Status.Conditions)
	})
}

// Remove deletes the application's objects from the hub, without waiting for the clusters.
func (a *App) Remove(ctx context.Context) error {
	objects, err := render(a, a.hubFiles()...)
	if err != nil {
		return err
	}
	return a.Env.AwaitHub(ctx, func(ctx context.Context, hub client.Client) error {
		for _, object := range slices.Backward(objects) {
			if err := hub.Delete(ctx, object); client.IgnoreNotFound(err) != nil {
				return err
			}
		}
		return nil
	})
}

// RemoveFromClusters deletes the namespace that NewApp has chosen from the clusters, with what was created there directly.
func (a *App) RemoveFromClusters(ctx context.Context) (err error) {
	if !a.ownsNamespace {
		return nil
	}
	for _, cluster := range a.Clusters {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: a.Namespace}}
		err = errors.Join(err, client.IgnoreNotFound(a.Env.Direct[cluster].Delete(ctx, namespace)))
	}
	return err
}
