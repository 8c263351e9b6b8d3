package proxy

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/member-agent/internal/traffic/reconcile"
)

// The kubelet updates a pod's files at once when an annotation changes, but takes up to a minute for a ConfigMap. It loses
// a change that arrives while it writes an earlier one, because AddPodToVolume then clears remountRequired. The agent
// therefore changes the pod a second time: it removes an annotation after resyncDelay.
const resyncDelay = 500 * time.Millisecond

// publish annotates the pods, and returns those that have the targets.
func publish(ctx context.Context, p *reconcile.Pass, pods []*corev1.Pod, targets string) (current []*corev1.Pod, err error) {
	var group errgroup.Group
	group.SetLimit(parallelPatches)
	errs := make([]error, len(pods))
	for i, pod := range pods {
		changedAt, pending := pod.Annotations[v1alpha1.AnnotationProxyTargetsChangedAt]
		changed, _ := time.Parse(time.RFC3339Nano, changedAt)
		switch age := time.Since(changed); {
		case pod.Annotations[v1alpha1.AnnotationProxyTargets] != targets:
			p.Requeue(resyncDelay)
			group.Go(func() error {
				errs[i] = annotate(ctx, p, pod, map[string]any{v1alpha1.AnnotationProxyTargets: targets, v1alpha1.AnnotationProxyTargetsChangedAt: time.Now()})
				return client.IgnoreNotFound(errs[i])
			})
		case age.Abs() < resyncDelay:
			p.Requeue(resyncDelay - age)
		case pending:
			group.Go(func() error {
				if client.IgnoreNotFound(annotate(ctx, p, pod, map[string]any{v1alpha1.AnnotationProxyTargetsChangedAt: nil})) != nil {
					p.Requeue(retryInterval) // The pod stays in service, because it almost certainly has the targets.
				}
				return nil
			})
		}
	}
	if err = group.Wait(); err != nil {
		err = fmt.Errorf("cannot give a proxy pod the primary's address: %w", err)
	}
	for i, pod := range pods {
		if errs[i] == nil {
			current = append(current, pod)
		}
	}
	return current, err
}

func annotate(ctx context.Context, p *reconcile.Pass, pod *corev1.Pod, annotations map[string]any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	if err != nil {
		return err
	}
	return p.Cluster.Client.Patch(ctx, pod, client.RawPatch(types.MergePatchType, patch))
}
