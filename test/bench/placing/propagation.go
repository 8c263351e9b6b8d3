package placing

import (
	"cmp"
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// propagationGoal is the highest acceptable ratio of the median propagation time to that of a direct write.
const propagationGoal = 2.5

func (b *bench) measureAlone(ctx context.Context) error {
	if err := b.propagation(ctx, b.row("propagation"), b.placed); err != nil || b.Members == 1 {
		return err
	}
	follower, err := b.viaFollower()
	if err != nil {
		return err
	}
	return b.propagation(ctx, b.row("propagation/via-follower"), follower)
}

// propagation alternately changes one ConfigMap through the hub and one directly in the cluster.
func (b *bench) propagation(ctx context.Context, row string, hub *way) error {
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
	return b.compare(ctx, comparison{
		row: row, peer: b.direct.name, goal: propagationGoal, events: b.arrivals.changed, eventsPerChange: 1,
		ours: &series{way: hub, namespace: template}, theirs: &series{way: b.direct, namespace: object},
	})
}

// measureAtSize fills the hub up to 30 units of templates, 10 of them in a namespace that is then deleted.
func (b *bench) measureAtSize(ctx context.Context) error {
	beside, cold := b.row("propagation/beside-", 30*b.Unit), b.row("cold-start/", 30*b.Unit)
	deleting := b.row("propagation/deleting-", 10*b.Unit)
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
	if err := cmp.Or(b.connectToLeader(ctx), b.propagation(ctx, beside, b.placed), b.coldStart(ctx, cold)); err != nil || !b.wantsQuantiles(deleting) {
		return err
	}
	took, err := b.arrivals.deleted.time(ctx, 10*b.Unit, func() error {
		_, err := b.arrivals.deleted.time(ctx, 1, func() error {
			return b.placed.Delete(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: doomed}})
		})
		return cmp.Or(err, b.propagation(ctx, deleting, b.placed))
	})
	fmt.Fprintf(b.Progress, "the deleted namespace's objects have left the cluster within %.1f s\n", took.Seconds())
	return err
}
