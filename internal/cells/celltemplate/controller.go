// Package celltemplate creates the objects of each cell from its KeySpace's template. It writes them as the KeySpace's
// authors, so that all authorization and admission apply, and it never deletes an object. See docs/cell-templates.md.
package celltemplate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/celltemplate/authors"
	"tripod.dev/tripod/internal/cells/celltemplate/render"
	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
	"tripod.dev/tripod/internal/retry/backoff"
)

const (
	// resyncInterval is how long a deleted object can stay missing. A template may contain any kind, so none is watched.
	resyncInterval = time.Minute
	workers        = 2
)

// Component is the entry in hub/components.go.
var Component = component.Component{Name: "cell-templates", NewController: newController}

type controller struct {
	component.Member
	httpClient *http.Client
	core       corev1client.CoreV1Interface
	// reader discovers kinds, whereas Member.Client knows a fixed set.
	reader client.Client
}

func newController(member component.Member) (component.Controller, error) {
	httpClient, err := rest.HTTPClientFor(member.RESTConfig)
	if err != nil {
		return nil, fmt.Errorf("cannot create the HTTP client: %w", err)
	}
	core, coreErr := corev1client.NewForConfigAndClient(member.RESTConfig, httpClient)
	reader, readerErr := client.New(member.RESTConfig, client.Options{HTTPClient: httpClient})
	return (&controller{member, httpClient, core, reader}).run, errors.Join(coreErr, readerErr)
}

func (c *controller) run(ctx context.Context) error {
	if err := c.Catalog.WaitSynced(ctx); err != nil {
		return err
	}
	feed, err := c.Feed(&v1alpha1.KeySpace{})
	if err != nil {
		return fmt.Errorf("cannot watch the KeySpaces: %w", err)
	}
	queue := workloop.New[cache.ObjectName]("cell-templates", backoff.Exponential{Initial: 200 * time.Millisecond, Max: resyncInterval})
	_, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: feed, ObjectType: &v1alpha1.KeySpace{}, Handler: enqueueEdits(queue)})
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() { informer.RunWithContext(ctx) })
	err = queue.Run(ctx, workers, func(ctx context.Context, name cache.ObjectName) error {
		k := &v1alpha1.KeySpace{}
		err := c.Client.Get(ctx, name.AsNamespacedName(), k)
		if err == nil && k.DeletionTimestamp == nil {
			queue.AddAfter(name, resyncInterval)
			err = c.reconcile(ctx, k)
		}
		if err = client.IgnoreNotFound(err); err != nil && !errors.Is(err, workloop.ErrRetry) && ctx.Err() == nil {
			c.Log.Warn("cannot create or update the objects in the KeySpace's spec.template", "keyspace", name, "error", err)
		}
		return err
	})
	return cmp.Or(err, ctx.Err())
}

// enqueueEdits ignores status updates, which are frequent during a move.
func enqueueEdits(queue *workloop.Queue[cache.ObjectName]) cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(object any) { queue.Add(cache.MetaObjectToName(object.(*v1alpha1.KeySpace))) },
		UpdateFunc: func(old, next any) {
			before, after := old.(*v1alpha1.KeySpace), next.(*v1alpha1.KeySpace)
			if before.Generation != after.Generation || before.Annotations[authors.Annotation] != after.Annotations[authors.Annotation] {
				queue.Add(cache.MetaObjectToName(after))
			}
		},
	}
}

func (c *controller) reconcile(ctx context.Context, k *v1alpha1.KeySpace) error {
	if k.Spec.Template == nil {
		return c.updateStatus(ctx, k, func(status *v1alpha1.KeySpaceStatus) {
			meta.RemoveStatusCondition(&status.Conditions, v1alpha1.ConditionTemplateApplied)
		})
	}
	err := c.applyTemplate(ctx, k)
	failed, reportable := errors.AsType[*templateError](err)
	if err != nil && !reportable {
		return err
	}
	if err := c.setCondition(ctx, k, failed); err != nil || failed == nil {
		return err
	}
	return workloop.ErrRetry
}

// applyTemplate returns the error of the first cell that fails, but still applies the others.
func (c *controller) applyTemplate(ctx context.Context, k *v1alpha1.KeySpace) error {
	a, err := c.newApplier(ctx, k)
	if err != nil {
		return err
	}
	cells, instances, err := c.renderCells(ctx, k)
	if err != nil {
		return err
	}
	// An index or home is committed before any object uses it.
	if err := c.updateStatus(ctx, k, func(status *v1alpha1.KeySpaceStatus) { status.Instances = instances }); err != nil {
		return err
	}
	var first error
	for _, cell := range cells {
		changed, err := a.applyCell(ctx, cell)
		if changed && err == nil {
			c.recordEvent(ctx, k, reasonApplied, fmt.Sprintf("the objects in spec.template were applied for cell %s. "+
				"The preferred cluster for its primary is %s", cell.Name, cell.Home))
		}
		first = cmp.Or(first, err)
	}
	return first
}

func (c *controller) renderCells(ctx context.Context, k *v1alpha1.KeySpace) ([]render.Cell, []v1alpha1.CellInstance, error) {
	apps, datasets, namespace := &v1alpha1.ApplicationList{}, &v1alpha1.DatasetList{}, client.InNamespace(k.Namespace)
	if err := errors.Join(c.Client.List(ctx, apps, namespace), c.Client.List(ctx, datasets, namespace)); err != nil {
		return nil, nil, fmt.Errorf("cannot list the existing cells: %w", err)
	}
	cells, instances, err := render.Cells(k, render.Fleet{Cluster: c.Catalog.Cluster, Applications: apps.Items, Datasets: datasets.Items})
	if err != nil {
		return nil, nil, &templateError{reasonInvalidTemplate, err.Error()}
	}
	for _, cell := range cells {
		for _, member := range cell.Dataset.Spec.Members {
			if c.Catalog.Cluster(member.Cluster) == nil {
				return nil, nil, &templateError{reasonInvalidTemplate, fmt.Sprintf("the template is not applied, because its Dataset lists cluster %s, "+
					"which is not registered with the hub. Register the cluster, or remove it from spec.template", member.Cluster)}
			}
		}
	}
	return cells, instances, nil
}
