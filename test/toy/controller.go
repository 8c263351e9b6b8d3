package toy

import (
	"context"
	"sync"

	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/controller/component"
	"tripod.dev/tripod/internal/controller/workloop"
)

func newController(m component.Member) (component.Controller, error) {
	reconcile := func(ctx context.Context, name cache.ObjectName) error {
		var g Greeting
		if err := m.Client.Get(ctx, name.AsNamespacedName(), &g); err != nil || g.Status.Text == "Hello, "+g.Spec.Name {
			return client.IgnoreNotFound(err)
		}
		g.Status.Text = "Hello, " + g.Spec.Name
		return m.WriteStatus(ctx, &g)
	}
	return func(ctx context.Context) error {
		feed, err := m.Feed(&Greeting{})
		if err != nil {
			return err
		}
		queue := workloop.New[cache.ObjectName]("greetings", workloop.DefaultBackoff)
		_, informer := cache.NewInformerWithOptions(cache.InformerOptions{ListerWatcher: feed, ObjectType: &Greeting{}, Handler: workloop.Enqueue(queue)})
		var running sync.WaitGroup
		defer running.Wait()
		running.Go(func() { informer.RunWithContext(ctx) })
		return queue.Run(ctx, 1, reconcile)
	}, nil
}
