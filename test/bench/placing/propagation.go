package placing

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/test/bench/load"
)

// Single changes are made at this pace, so that each finds the fleet at rest.
const pace = 25 * time.Millisecond

func (b *bench) measureAlone(ctx context.Context) error {
	return b.propagation(ctx, "placement/propagation")
}

// propagation changes one ConfigMap on each way in turn.
func (b *bench) propagation(ctx context.Context, row string) error {
	if !b.wantsQuantiles(row) {
		return nil
	}
	template, _, err := b.burst(ctx, b.placed, 1, 1)
	if err != nil {
		return err
	}
	object, _, err := b.burst(ctx, b.direct, 1, 1)
	if err != nil {
		return err
	}
	defer b.account()()
	return b.inTurn(ctx, row, b.direct.name, b.arrivals.changed, 1, template, object)
}

func (b *bench) wantsQuantiles(row string) bool { return b.Wants(row+"/p50") || b.Wants(row+"/p99") }

// inTurn prints how long changes in a namespace of the hub, and in one of the cluster, take to cause n events.
func (b *bench) inTurn(ctx context.Context, row, peer string, events *counter, n int, inHub, inCluster string) error {
	var took [2][]time.Duration
	for turn := range 200 * b.Rounds {
		<-time.After(pace)
		w, namespace := []*way{b.placed, b.direct}[turn%2], []string{inHub, inCluster}[turn%2]
		one, err := events.time(ctx, n, func() error { return w.change(ctx, namespace) })
		if err != nil {
			return fmt.Errorf("%s: %s: %w", row, w.name, err)
		}
		took[turn%2] = append(took[turn%2], one)
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	return cmp.Or(b.print(row+"/p50", load.Quantile(took[0], 0.5), peer, load.Quantile(took[1], 0.5)),
		b.print(row+"/p99", load.Quantile(took[0], 0.99), peer, load.Quantile(took[1], 0.99)))
}

// measureAtSize fills the hub up to 30 units of templates, 10 of them in a namespace that is then deleted.
func (b *bench) measureAtSize(ctx context.Context) error {
	beside, cold := fmt.Sprint("placement/propagation/beside-", 30*b.Unit), fmt.Sprint("placement/cold-start/", 30*b.Unit)
	deleting := fmt.Sprint("placement/propagation/deleting-", 10*b.Unit)
	if !b.wantsQuantiles(beside) && !b.Wants(cold) && !b.wantsQuantiles(deleting) {
		return nil
	}
	doomed, _, err := b.burst(ctx, b.placed, 10*b.Unit, 16)
	if missing := 30*b.Unit - b.templates; err == nil && missing > 0 {
		_, _, err = b.burst(ctx, b.placed, missing, 16)
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(b.propagation(ctx, beside), b.coldStart(ctx, cold)); err != nil || !b.wantsQuantiles(deleting) {
		return err
	}
	took, err := b.arrivals.deleted.time(ctx, 10*b.Unit, func() error {
		_, err := b.arrivals.deleted.time(ctx, 1, func() error {
			return b.placed.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: doomed}})
		})
		return cmp.Or(err, b.propagation(ctx, deleting))
	})
	fmt.Fprintf(b.Progress, "the deleted namespace's objects have left the cluster within %.1f s\n", took.Seconds())
	return err
}
