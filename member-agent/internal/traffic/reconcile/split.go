package reconcile

import (
	"cmp"
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/release/split"
)

// SplitProof is what one pass has shown about the Split on the route's backend Service. It covers only this cluster's
// gateway pods, so a problem with another cluster does not affect it.
type SplitProof struct {
	// ID is that of the Split that the pass has read.
	ID string
	// BackendUnused means that the routes cannot name the Service, and Probed that they have gateway pods.
	BackendUnused, Probed bool
	// Preloaded means that the Split's Preload may receive requests. PreloadErr says why its Service is missing.
	Preloaded  bool
	PreloadErr error

	pending error
}

// Await records a reason why a gateway pod may still have an earlier route. It ignores nil.
func (p *SplitProof) Await(reason error) { p.pending = cmp.Or(p.pending, reason) }

// Status returns the status of the Split with an ID.
func (p SplitProof) Status(id string) split.Status {
	status := split.Status{Routed: !p.BackendUnused && (p.Probed || p.pending != nil), Proven: p.ID == id && p.pending == nil}
	status.Preloaded = status.Proven && p.Preloaded
	if reason := cmp.Or(p.PreloadErr, p.pending); reason != nil {
		status.Message = reason.Error()
	}
	return status
}

// PrunePools deletes the Services of the pools that the proven Split does not name. A driver calls it when cause prevents
// Prune, because pod updates continue and would leave a Service behind for each drain. It also deletes the driver Gateway's
// copies of former backends, for whose selectors a pod update would wait forever. It returns cause, which leads to a retry.
func (p *Pass) PrunePools(ctx context.Context, cause error) error {
	if problem, expected := errors.AsType[*Problem](cause); !expected || problem.Reason == "ApplyFailed" || p.Split.pending != nil {
		return cause
	}
	services, err := List(ctx, p, &corev1.Service{}, p.Service.Namespace, OfRoute(p.Service.Name))
	for _, s := range services {
		if s.Labels[split.LabelPool] != "" || s.Annotations[split.AnnotationCopyOf] != "" && p.Service.ClusterDriver() == v1alpha1.TrafficGateway {
			err = cmp.Or(err, p.deleteUnlessKept(ctx, dependency{corev1.SchemeGroupVersion.WithKind("Service"), s.Namespace, s.Name}, s.UID))
		}
	}
	return cmp.Or(cause, err)
}
