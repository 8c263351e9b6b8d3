package podupdate

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/ownership"
)

// workload has the fields that Deployments and StatefulSets share.
type workload struct {
	object        client.Object
	replicas      int
	labelSelector *metav1.LabelSelector
	selector      labels.Selector
	template      *corev1.PodTemplateSpec
	minReady      time.Duration
	strategy      any
	// held means that Kubernetes replaces no pod when the template changes.
	held   bool
	status workloadStatus
}

type workloadStatus struct {
	// observed means that the workload's controller has seen the current spec.
	observed                     bool
	replicas, updated, available int32
	// updateRevision is empty for a Deployment.
	updateRevision string
}

func newWorkload(object client.Object) *workload {
	w := &workload{object: object}
	switch o := object.(type) {
	case *appsv1.Deployment:
		spec, s := &o.Spec, o.Status
		w.replicas, w.labelSelector, w.template, w.strategy = int(ptr.Deref(spec.Replicas, 1)), spec.Selector, &spec.Template, spec.Strategy
		w.minReady, w.held = time.Duration(spec.MinReadySeconds)*time.Second, spec.Paused && spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType
		w.status = workloadStatus{s.ObservedGeneration >= o.Generation, s.Replicas, s.UpdatedReplicas, s.AvailableReplicas, ""}
	case *appsv1.StatefulSet:
		spec, s := &o.Spec, o.Status
		w.replicas, w.labelSelector, w.template, w.strategy = int(ptr.Deref(spec.Replicas, 1)), spec.Selector, &spec.Template, spec.UpdateStrategy
		w.minReady, w.held = time.Duration(spec.MinReadySeconds)*time.Second, spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType
		w.status = workloadStatus{s.ObservedGeneration >= o.Generation, s.Replicas, s.UpdatedReplicas, s.AvailableReplicas, s.UpdateRevision}
	}
	w.selector, _ = metav1.LabelSelectorAsSelector(w.labelSelector) // The API server has validated it.
	return w
}

func decodeWorkload(live *unstructured.Unstructured) (*workload, error) {
	var object client.Object = &appsv1.Deployment{}
	if live.GetKind() == kindStatefulSet {
		object = &appsv1.StatefulSet{}
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(live.Object, object); err != nil {
		return nil, fmt.Errorf("cannot decode %s %s: %w", live.GetKind(), live.GetName(), err)
	}
	return newWorkload(object), nil
}

// findWorkload returns nil if the workload has been deleted.
func findWorkload(c *namespaceCache, r *record) *workload {
	matches := func(o metav1.Object) bool { return o.GetUID() == r.UID && o.GetDeletionTimestamp() == nil }
	if found := list(c, func(o *appsv1.Deployment) bool { return matches(o) }); len(found) > 0 {
		return newWorkload(found[0])
	}
	if found := list(c, func(o *appsv1.StatefulSet) bool { return matches(o) }); len(found) > 0 {
		return newWorkload(found[0])
	}
	return nil
}

// managed reports whether Tripod may change an object.
func (r *record) managed(object metav1.Object) bool {
	metadata := &unstructured.Unstructured{}
	metadata.SetLabels(object.GetLabels())
	metadata.SetAnnotations(object.GetAnnotations())
	metadata.SetManagedFields(object.GetManagedFields())
	return ownership.Read(metadata, r.Desired.Manifest.GetAnnotations()[v1alpha1.AnnotationFleet]).Owner() != ownership.SomebodyElse
}

var strategyField = map[string]string{kindDeployment: "strategy", kindStatefulSet: "updateStrategy"}

// holdFields adds the fields that hold a workload to spec. A paused Deployment with RollingUpdate would still
// scale its ReplicaSets.
func holdFields(kind string, spec, strategy fields) fields {
	spec[strategyField[kind]], strategy["type"] = strategy, string(appsv1.OnDeleteStatefulSetStrategyType)
	if kind == kindDeployment {
		spec["paused"], strategy["type"] = true, string(appsv1.RecreateDeploymentStrategyType)
	}
	return spec
}

// undeclaredStrategy returns the workload's strategy, unless it comes from a manifest. The next manifest may omit it.
func (w *workload) undeclaredStrategy(kind string) any {
	declared := slices.ContainsFunc(w.object.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == v1alpha1.FieldManager && entry.FieldsV1 != nil &&
			bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:`+strategyField[kind]+`":{"`))
	})
	if declared || w.held {
		return nil
	}
	return w.strategy
}

func (w *workload) patch(ctx context.Context, u *update, spec fields) (err error) {
	apps := u.config.Client.AppsV1()
	switch o := w.object.(type) {
	case *appsv1.Deployment:
		w.object, err = patch(ctx, u, apps.Deployments(o.Namespace), o, nil, spec)
	case *appsv1.StatefulSet:
		w.object, err = patch(ctx, u, apps.StatefulSets(o.Namespace), o, nil, spec)
	}
	*w = *newWorkload(w.object)
	return err
}

func (w *workload) hold(ctx context.Context, u *update) error {
	if w.held {
		return nil
	}
	return w.patch(ctx, u, holdFields(u.Key.Kind, fields{}, fields{"rollingUpdate": nil}))
}

// resume lets Kubernetes roll out the workload again.
func (w *workload) resume(ctx context.Context, u *update) error {
	if !w.held || !u.Held {
		return nil
	}
	spec := fields{strategyField[u.Key.Kind]: u.Strategy}
	if u.Key.Kind == kindDeployment {
		spec["paused"] = nil
	}
	return w.patch(ctx, u, spec)
}

// apply writes the desired manifest with the pod template of a version, unless the workload is unchanged since the same write.
func (w *workload) apply(ctx context.Context, u *update, version string) error {
	manifest := u.manifest(version != u.Base.Version)
	if u.applied == digest(manifest, w.object.GetGeneration()) {
		return nil
	}
	live, err := u.config.Apply(ctx, manifest, false)
	if err != nil {
		return fmt.Errorf("cannot apply %s: %w", u.Key, err)
	}
	stored, err := decodeWorkload(live)
	if err != nil {
		return err
	}
	*w, u.applied = *stored, digest(manifest, live.GetGeneration())
	u.wrote(w.object)
	// Another writer, such as kubectl rollout restart, may have added fields since the dry run.
	*u.template(version) = newTemplate(sourceOf(manifest), w.template)
	return nil
}

// scale applies only the manifest's replica count, so that a failover never waits for the rest of it.
func (w *workload) scale(ctx context.Context, u *update) error {
	if replicas := w.desiredReplicas(u); replicas != w.replicas {
		return w.patch(ctx, u, fields{"replicas": replicas})
	}
	return nil
}

func (w *workload) desiredReplicas(u *update) int {
	if replicas, declared, _ := unstructured.NestedInt64(u.Desired.Manifest.Object, "spec", "replicas"); declared {
		return int(replicas)
	}
	if w.mustLeaveZero(u.Desired.Manifest) {
		return 1
	}
	return w.replicas
}

// mustLeaveZero reports whether a pod update has scaled the workload to zero, and the manifest now omits the replica count.
// Server-side apply does not reset a field that another manager owns, and an autoscaler does not scale up from zero.
func (w *workload) mustLeaveZero(manifest *unstructured.Unstructured) bool {
	_, declared, _ := unstructured.NestedInt64(manifest.Object, "spec", "replicas")
	return !declared && w.replicas == 0 && slices.ContainsFunc(w.object.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == ownership.PodUpdateManager && entry.FieldsV1 != nil && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:replicas"`))
	})
}
