package hook

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"tripod.dev/tripod/failover"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/controller/clusterjob"
)

// fieldManager owns the fields that hooks set.
const fieldManager = "tripod-hook"

var errPlacedReplicas = errors.New(
	"the hook cannot scale the workload, because its Placement would revert the change. " +
		"Either remove spec.replicas from the workload's manifest in the hub, or omit the hook's replicas field so that the hook only waits")

// workload is what Deployments and StatefulSets have in common.
type workload struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Replicas       int32
		Selector       *metav1.LabelSelector
		Paused         bool
		UpdateStrategy struct{ Type string }
	}
	Status struct {
		ObservedGeneration          int64
		Replicas, AvailableReplicas int32
	}
}

// scale sets a workload's replicas, and returns when exactly so many are available. A workload
// that is not there yet is waited for: its placement may be on its way.
func (r *Runner) scale(ctx context.Context, c failover.HookCall) (string, error) {
	h := c.Hook.Scale
	cluster, err := placeOf(c, h.In)
	if err != nil {
		return "", err
	}
	place := failover.JobPlace{Cluster: cluster, Namespace: cmp.Or(h.Namespace, c.Application.Namespace)}
	ticker := time.NewTicker(r.cfg.Pace)
	defer ticker.Stop()
	var last error
	for {
		w, err := r.scaled(ctx, h, place, nil)
		if err == nil {
			st := w.Status
			count := fmt.Sprintf("%d of %d replicas are available", st.AvailableReplicas, w.Spec.Replicas)
			if st.ObservedGeneration >= w.Generation && st.Replicas == w.Spec.Replicas && st.AvailableReplicas == w.Spec.Replicas {
				return workloadName(h, place) + ": " + count, nil
			}
			if w.inPodUpdate() && r.servesBesideCanary(ctx, place, w) {
				return workloadName(h, place) + " is available, not counting the pods of an unfinished release", nil
			}
			err = errors.New(count)
		}
		if last == nil || ctx.Err() == nil {
			last = fmt.Errorf("%s: %w", workloadName(h, place), err)
		}
		if refused(err) {
			return "", last
		}
		select {
		case <-ctx.Done():
			return "", last
		case <-ticker.C:
		}
	}
}

// scaled returns the workload once it has the hook's replicas in its spec.
func (r *Runner) scaled(ctx context.Context, h *v1alpha1.ScaleHook, p failover.JobPlace, dryRun []string) (*workload, error) {
	if r.cfg.Cluster == nil || v1alpha1.ReservedNamespace(p.Namespace) {
		return nil, clusterjob.ErrNotOptedIn
	}
	cluster, done, err := r.cfg.Cluster(p.Cluster)
	if err != nil {
		return nil, err
	}
	defer done()
	if _, err := r.optedIn(ctx, cluster, p.Namespace); err != nil {
		return nil, err
	}
	apps, w := cluster.AppsV1().RESTClient(), &workload{}
	read := func(request *rest.Request) error {
		answer := request.Namespace(p.Namespace).Resource(h.Resource()).Name(h.Name).Do(ctx)
		body, _ := answer.Raw()
		return cmp.Or(answer.Error(), json.Unmarshal(body, w))
	}
	if err := read(apps.Get()); err != nil || h.Replicas == nil || *h.Replicas == w.Spec.Replicas {
		return w, err
	}
	if slices.ContainsFunc(w.ManagedFields, placesReplicas) {
		return nil, errPlacedReplicas
	}
	options := &metav1.PatchOptions{FieldManager: fieldManager, DryRun: dryRun}
	return w, read(apps.Patch(types.MergePatchType).SpecificallyVersionedParams(options, metav1.ParameterCodec, metav1.SchemeGroupVersion).
		Body(fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, *h.Replicas)))
}

func placesReplicas(entry metav1.ManagedFieldsEntry) bool {
	var owned map[string]map[string]any
	text, _ := json.Marshal(entry.FieldsV1)
	return entry.Manager == v1alpha1.FieldManager && json.Unmarshal(text, &owned) == nil && owned["f:spec"]["f:replicas"] != nil
}

// checkScale scales on trial. A workload need not be in every cluster that holds a copy, but in one.
func (r *Runner) checkScale(ctx context.Context, h *v1alpha1.ScaleHook, places []failover.JobPlace) error {
	missing := 0
	for _, p := range places {
		_, err := r.scaled(ctx, h, p, []string{metav1.DryRunAll})
		if apierrors.IsNotFound(err) {
			missing++
		}
		if refused(err) || missing == len(places) {
			return fmt.Errorf("%s: %w", workloadName(h, p), err)
		}
	}
	return nil
}

func workloadName(h *v1alpha1.ScaleHook, p failover.JobPlace) string {
	return fmt.Sprintf("%s %s/%s in cluster %s", h.Kind, p.Namespace, h.Name, p.Cluster)
}
