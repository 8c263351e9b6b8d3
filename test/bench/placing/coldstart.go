package placing

import (
	"context"
	"errors"
	"io"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"

	"tripod.dev/tripod/placement/catalog"
	"tripod.dev/tripod/placement/desired"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/bench/api"
	"tripod.dev/tripod/test/bench/report"
)

// coldStart runs what a member runs, from nothing until a cluster has been told all its orders, beside
// informers that only list the templates. Both ask the hub.
func (b *bench) coldStart(ctx context.Context, row string) error {
	if !b.Wants(row) {
		return nil
	}
	return report.Measured[*way]{Name: row, Unit: "s", Better: report.Lower, Measure: func(ctx context.Context, w *way) (float64, error) {
		ctx, stop := context.WithTimeout(ctx, patience)
		defer stop()
		start, begun := b.listAll, time.Now()
		if w.places {
			start = b.tellAll
		}
		err := start(ctx)
		return time.Since(begun).Seconds(), err
	}}.Run(ctx, b.Plan, b.placed, &way{name: "client-go dynamic informers"})
}

func (b *bench) listAll(ctx context.Context) error {
	hub, err := dynamic.NewForConfig(b.Hub.Unlimited(""))
	if err != nil {
		return err
	}
	factory := dynamicinformer.NewDynamicSharedInformerFactory(hub, 0)
	for _, kind := range kinds {
		factory.ForResource(kind)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return ctx.Err()
}

func (b *bench) tellAll(ctx context.Context) error {
	copied, err := catalog.New(catalog.Config{RESTConfig: b.Hub.Unlimited("")})
	if err != nil {
		return err
	}
	renderer, err := desired.New(desired.Config{Catalog: copied, Incarnation: func() uint64 { return 1 }})
	if err != nil {
		return err
	}
	go func() { _ = copied.Run(ctx) }()
	told := 0
	err = renderer.Follow(ctx, api.ClusterName, &agentv1.Follow{Id: 1}, func(changes *agentv1.DesiredChanges) error {
		if told += len(changes.GetOrders().GetObjects()); told >= b.templates {
			return io.EOF
		}
		return nil
	})
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
