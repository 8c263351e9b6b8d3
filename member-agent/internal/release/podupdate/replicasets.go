package podupdate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/ownership"
	"tripod.dev/tripod/member-agent/internal/release/podupdate/plan"
)

const annotationDesiredReplicas = "deployment.kubernetes.io/desired-replicas"

type replicaSet struct {
	object  *appsv1.ReplicaSet
	version string
}

func (s *replicaSet) replicas() int { return int(ptr.Deref(s.object.Spec.Replicas, 1)) }

type replicaSets []*replicaSet

// findReplicaSets gives a template's version only to the oldest ReplicaSet with that template, which is the one that Kubernetes keeps.
func findReplicaSets(c *namespaceCache, deployment types.UID) (sets replicaSets) {
	objects := list(c, func(o *appsv1.ReplicaSet) bool { return controllerUID(o) == deployment })
	slices.SortStableFunc(objects, func(a, b *appsv1.ReplicaSet) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	for _, object := range objects {
		version := versionOf(&object.Spec.Template)
		if sets.find(version) != nil {
			version = digest(object.UID)
		}
		sets = append(sets, &replicaSet{object, version})
	}
	return sets
}

func (sets replicaSets) find(version string) *replicaSet {
	if i := slices.IndexFunc(sets, func(set *replicaSet) bool { return set.version == version }); i >= 0 {
		return sets[i]
	}
	return nil
}

// failure says why pods are not created. A paused Deployment does not copy that condition from its ReplicaSets.
func (sets replicaSets) failure() string {
	for _, set := range sets {
		for _, c := range set.object.Status.Conditions {
			if c.Type == appsv1.ReplicaSetReplicaFailure && c.Status == corev1.ConditionTrue && int(set.object.Status.Replicas) < set.replicas() {
				return fmt.Sprintf("ReplicaSet %s cannot create its pods: %s", set.object.Name, c.Message)
			}
		}
	}
	return ""
}

// growing returns the steps that neither stop a pod nor start another version.
func (sets replicaSets) growing(steps []plan.ReplicaSet) []plan.ReplicaSet {
	return slices.DeleteFunc(slices.Clone(steps), func(step plan.ReplicaSet) bool {
		set := sets.find(step.Version)
		return set == nil || set.replicas() == 0 || step.Replicas < set.replicas()
	})
}

// scale labels the ReplicaSets as temporary, so that a restore from a backup does not start a canary.
func (sets replicaSets) scale(ctx context.Context, u *update, w *workload, steps []plan.ReplicaSet) (err error) {
	api := u.config.Client.AppsV1().ReplicaSets(u.Key.Namespace)
	for _, step := range steps {
		if set := sets.find(step.Version); set != nil {
			metadata := fields{"labels": u.temporaryLabel(), "annotations": fields{annotationDesiredReplicas: nil}}
			set.object, err = patch(ctx, u, api, set.object, metadata, fields{"replicas": step.Replicas})
		} else {
			err = createReplicaSet(ctx, u, w, step)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func createReplicaSet(ctx context.Context, u *update, w *workload, step plan.ReplicaSet) error {
	// An in-place update changes a ReplicaSet's template, so the version alone would not give a unique name.
	hash := digest(step.Version, u.State.ID)[:10]
	hashLabel, spec, selector := labels.Set{appsv1.DefaultDeploymentUniqueLabelKey: hash}, u.template(step.Version).Spec, *w.labelSelector
	spec.Labels, selector.MatchLabels = labels.Merge(spec.Labels, hashLabel), labels.Merge(selector.MatchLabels, hashLabel)
	set := &appsv1.ReplicaSet{
		ObjectMeta: u.ownedMeta(strings.TrimSuffix(fmt.Sprintf("%.242s", u.Key.Name), ".")+"-"+hash, labels.Merge(spec.Labels, u.temporaryLabel())),
		Spec:       appsv1.ReplicaSetSpec{Replicas: new(int32(step.Replicas)), MinReadySeconds: int32(w.minReady.Seconds()), Selector: &selector, Template: spec},
	}
	created, err := u.config.Client.AppsV1().ReplicaSets(set.Namespace).Create(ctx, set, metav1.CreateOptions{FieldManager: ownership.PodUpdateManager})
	if err != nil {
		return fmt.Errorf("cannot create ReplicaSet %s: %w", set.Name, err)
	}
	u.wrote(created)
	return nil
}

// setImages makes the active ReplicaSet the only one with the base's template.
func (sets replicaSets) setImages(ctx context.Context, u *update) error {
	active := slices.IndexFunc(sets, func(set *replicaSet) bool { return set.replicas() > 0 })
	if active < 0 || sets[active].version == u.Base.Version {
		return nil
	}
	api := u.config.Client.AppsV1().ReplicaSets(u.Key.Namespace)
	for _, set := range sets {
		if set.replicas() == 0 && versionOf(&set.object.Spec.Template) == u.Base.Version {
			if err := api.Delete(ctx, set.object.Name, unchanged(set.object)); client.IgnoreNotFound(err) != nil {
				return fmt.Errorf("cannot delete the empty ReplicaSet %s: %w", set.object.Name, err)
			}
		}
	}
	_, err := patch(ctx, u, api, sets[active].object, nil, fields{"template": fields{"spec": imagesPatch(u.Base.Spec.Spec)}})
	return err
}
