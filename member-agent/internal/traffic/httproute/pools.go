package httproute

import (
	"context"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// PoolName names the Service of a pool.
func PoolName(g *v1alpha1.GlobalService, pool string) string {
	return reconcile.ObjectName(g.Name, pool)
}

// ApplyPools calls apply, which may rename its argument, with a Service for each pool. It returns the Split that routes
// may use, whose Preload is set once the EndpointSlices have that pool's pods. If a pool cannot be created, the routes
// use no pools, so that a pod update never keeps them from following a failover.
func (b Backend) ApplyPools(ctx context.Context, p *reconcile.Pass, apply func(*corev1.Service) error) split.Split {
	usable, port := b.Split, b.Port
	port.NodePort = 0
	for _, pool := range b.Split.Pools() {
		service := &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: PoolName(p.Service, pool), Labels: map[string]string{split.LabelPool: pool}},
			Spec: corev1.ServiceSpec{
				Selector: split.Selector(b.Service, pool), Ports: []corev1.ServicePort{port},
				IPFamilies: slices.Clone(b.Service.Spec.IPFamilies), IPFamilyPolicy: b.Service.Spec.IPFamilyPolicy,
			},
		}
		switch err := apply(service); {
		case err != nil:
			p.Requeue(time.Second)
			if pool == b.Split.Preload {
				usable.Preload, p.Split.PreloadErr = "", err
			} else {
				usable = split.Split{}
				p.Split.Await(err)
			}
		case pool == b.Split.Preload && !b.populated(ctx, p, service):
			usable.Preload = ""
		}
	}
	return usable
}

// populated requires a canary pool to have a ready pod, and a main pool to have all ready pods of the application's Service.
func (b Backend) populated(ctx context.Context, p *reconcile.Pass, pool *corev1.Service) bool {
	if !split.IsCanary(b.Split.Preload) {
		return b.ListsAllPods(ctx, p, pool)
	}
	listed, _ := p.ReadyAddresses(ctx, pool, b.Port.Name)
	return len(listed) > 0
}

// ListsAllPods reports whether the EndpointSlices of another Service have all ready pods of the application's Service.
func (b Backend) ListsAllPods(ctx context.Context, p *reconcile.Pass, other *corev1.Service) bool {
	listed, err := p.ReadyAddresses(ctx, other, b.Port.Name)
	if err != nil {
		return false
	}
	serving, err := p.ReadyAddresses(ctx, b.Service, b.Port.Name)
	return err == nil && !slices.ContainsFunc(serving, func(address netip.AddrPort) bool { return !slices.Contains(listed, address) })
}

// ChangeTimer measures how long a value has stayed the same across passes. The initial, empty value counts as old.
type ChangeTimer struct {
	value string
	since time.Time
}

// Elapsed reports whether value has been unchanged for a duration. Otherwise it requests a pass for that time.
func (t *ChangeTimer) Elapsed(p *reconcile.Pass, value string, duration time.Duration) bool {
	if t.value != value {
		t.value, t.since = value, time.Now()
	}
	left := time.Until(t.since.Add(duration))
	if left > 0 {
		p.Requeue(left)
	}
	return left <= 0
}
