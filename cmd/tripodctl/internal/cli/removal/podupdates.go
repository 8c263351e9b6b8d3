package removal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/internal/ownership"
)

// podUpdate is the part of the agent's stored pod update that is needed to undo it.
type podUpdate struct {
	UID                              types.UID
	Held, InPlace, DependenciesReady bool
	// Strategy is nil if the manifest has set it.
	Strategy any
	Desired  struct{ Manifest unstructured.Unstructured }
	Base     struct{ Spec map[string]any }
}

func isPodUpdateLabel(key string) bool {
	return key == ownership.LabelServing || strings.HasPrefix(key, ownership.LabelPrefixPool)
}

// endPodUpdates must precede the removal of the pods' labels, which would leave the Services without endpoints.
func (a *agent) endPodUpdates(ctx context.Context, s *Steps) error {
	var records corev1.SecretList
	var services corev1.ServiceList
	err := errors.Join(a.api.List(ctx, &services),
		a.api.List(ctx, &records, client.InNamespace(a.namespace), client.MatchingLabels{"app.kubernetes.io/component": ownership.PodUpdateComponent}))
	for _, record := range records.Items {
		var u podUpdate
		if json.Unmarshal(record.Data[ownership.PodUpdateKey], &u) != nil {
			return fmt.Errorf("cannot decode the pod update in Secret %s/%s. Restore or delete that Secret", record.Namespace, record.Name)
		}
		workload := fmt.Sprint(u.Desired.Manifest.GetKind(), " ", client.ObjectKeyFromObject(&u.Desired.Manifest))
		if !u.Held {
			continue
		}
		s.Add(func(ctx context.Context) error { return u.resume(ctx, a.api) }, "let Kubernetes finish the pod update of %s, without draining its pods", workload)
		if u.InPlace {
			s.Note("Some pods of %s may keep the images of an unfinished in-place update. Replace them with `kubectl rollout restart`.", workload)
		}
	}
	gated := slices.ContainsFunc(services.Items, selectsPodUpdateLabel)
	if gated || len(records.Items) > 0 {
		s.Add(a.restoreSelectors, "remove the labels of pod updates from the selectors of Services")
	}
	return err
}

// resume uses one patch, because Kubernetes would stop all old pods of an unpaused Deployment that still has Recreate.
func (u *podUpdate) resume(ctx context.Context, api client.Client) error {
	workload, field := u.Desired.Manifest.DeepCopy(), "strategy"
	if workload.GetKind() == "StatefulSet" {
		field = "updateStrategy"
	}
	strategy, declared, _ := unstructured.NestedFieldCopy(workload.Object, "spec", field)
	if !declared {
		strategy = u.Strategy
	}
	return client.IgnoreNotFound(procedure.Edit(ctx, api, workload, func() error {
		if spec, ok := workload.Object["spec"].(map[string]any); ok && workload.GetUID() == u.UID {
			delete(spec, "paused")
			if spec[field] = strategy; u.DependenciesReady { // A StatefulSet may have the canary's template.
				spec["template"] = u.Base.Spec
			}
		}
		return nil
	}))
}

func selectsPodUpdateLabel(service corev1.Service) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(service.Spec.Selector)), isPodUpdateLabel)
}

// restoreSelectors includes the agent's temporary Services, because the routes that name them are kept.
func (a *agent) restoreSelectors(ctx context.Context) error {
	var services corev1.ServiceList
	err := a.api.List(ctx, &services)
	for _, service := range services.Items {
		if selectsPodUpdateLabel(service) {
			err = errors.Join(err, client.IgnoreNotFound(procedure.Edit(ctx, a.api, &service, func() error {
				maps.DeleteFunc(service.Spec.Selector, func(key, _ string) bool { return isPodUpdateLabel(key) })
				return nil
			})))
		}
	}
	return err
}
