package gatewayapi

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
	"tripod.dev/tripod/member-agent/internal/traffic/httproute"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

const appProtocolH2C = "kubernetes.io/h2c"

// localBackend is the application's Service in this cluster.
type localBackend struct {
	// ref is nil if routes must not refer to the Service.
	ref     fields
	ready   bool
	problem error
	// copy is nil if the gateway needs no copy of the Service, or if the copy could not be created.
	copy *backendCopy
	// During a pod update, ref and canaryRef may name the pools of split. poolRefs has a reference for each pool.
	split     split.Split
	canaryRef fields
	poolRefs  map[string]fields
	// limiters exist for the copy and the pools if the backend has limits or a circuit breaker.
	limiters []limiter
}

func (u *update) applyBackend(ctx context.Context) (b localBackend, _ error) {
	if !httproute.HasEndpoint(u.Service, u.Cluster.Name) {
		return b, nil
	}
	backend, err := httproute.ReadBackend(ctx, u.Pass)
	if err != nil || backend.Service == nil {
		return localBackend{problem: backend.Problem}, err
	}
	service, port := backend.Service, backend.Port
	if u.gateway.traefik && u.Service.Spec.HTTP.Protocol == v1alpha1.RouteGRPC && ptr.Deref(port.AppProtocol, "") == "" {
		b.problem = reconcile.Failed("BackendInvalid",
			"gRPC calls would fail, because Traefik would send them to Service %s/%s over HTTP/1.1. Set appProtocol to %s on the Service's port %d",
			service.Namespace, service.Name, appProtocolH2C, port.Port)
		u.Split.BackendUnused = true
		return b, nil
	}
	pods, err := u.ReadyAddresses(ctx, service, port.Name)
	if err != nil {
		return b, err
	}
	b = localBackend{ref: fields{"name": service.Name, "port": port.Port}, ready: len(pods) > 0, poolRefs: map[string]fields{}}
	if !u.gateway.separatesNamespaces {
		err = u.useCopy(ctx, backend, &b)
	}
	b.split = backend.ApplyPools(ctx, u.Pass, func(pool *corev1.Service) error {
		pool.Name, pool.Spec.ClusterIP = u.poolName(ctx, pool), corev1.ClusterIPNone
		b.poolRefs[pool.Labels[split.LabelPool]] = fields{"name": pool.Name, "port": port.Port}
		return u.applyLocalService(ctx, backend, pool)
	})
	if b.split.Main != "" {
		b.ref = b.poolRefs[b.split.Main]
	}
	b.canaryRef = b.poolRefs[b.split.Canary]
	limitsErr := u.applyLimiters(ctx, backend, &b)
	b.problem = reconcile.MostSevere(b.problem, limitsErr)
	return b, err
}

// poolName keeps the name of a pool that an earlier release has created, because that pool may be serving requests.
func (u *update) poolName(ctx context.Context, pool *corev1.Service) string {
	if existing := (&corev1.Service{}); u.Get(ctx, u.Service.Namespace, pool.Name, existing) == nil && u.Created(existing) {
		return pool.Name
	}
	return backendName(u.Service, pool.Labels[split.LabelPool])
}

// applyLocalService writes a Service that selects pods of the backend. It first copies the backend's BackendTLSPolicy,
// because the gateway would otherwise connect to these pods without TLS.
func (u *update) applyLocalService(ctx context.Context, backend httproute.Backend, service *corev1.Service) error {
	policy, err := u.tlsPolicyOf(ctx, backend)
	if err != nil {
		return err
	}
	if policy != nil {
		spec, _, _ := unstructured.NestedMap(policy.Object, "spec")
		spec["targetRefs"] = []any{fields{"group": "", "kind": "Service", "name": service.Name}}
		if err := u.Apply(ctx, reconcile.NewObject(tlsPolicyKind, service.Name, spec)); err != nil {
			return err
		}
	}
	return u.Apply(ctx, service)
}

// tlsPolicyOf returns the BackendTLSPolicy that applies to the backend's port, or nil. A policy for the port outranks
// a policy for the whole Service, and then the oldest policy wins.
func (u *update) tlsPolicyOf(ctx context.Context, backend httproute.Backend) (*unstructured.Unstructured, error) {
	for _, section := range []string{backend.Port.Name, ""} {
		policies, err := reconcile.List(ctx, u.Pass, reconcile.Empty(tlsPolicyKind), u.Service.Namespace, reconcile.WithTarget(backend.Service.Name, section))
		switch {
		case meta.IsNoMatchError(err):
			return nil, nil
		case err != nil:
			return nil, err
		case len(policies) > 0:
			return slices.MinFunc(policies, func(a, b *unstructured.Unstructured) int {
				return cmp.Compare(a.GetCreationTimestamp().Unix(), b.GetCreationTimestamp().Unix())
			}), nil
		}
	}
	return nil, nil
}
