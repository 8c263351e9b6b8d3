package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/internal/archive/restorejob"
)

// inspectionTime is ample for a starting pod to refuse a volume that is not empty, which is its first step.
const inspectionTime = 10 * time.Second

// EndDownload deletes the store's credentials, and the NetworkPolicy that lets the pod reach the store.
func (c Cluster) EndDownload(ctx context.Context, r Record) error {
	if err := c.deleteOwn(ctx, r, &networkingv1.NetworkPolicy{ObjectMeta: r.meta(downloadSuffix)}); err != nil {
		return err
	}
	return c.deleteOwn(ctx, r, &corev1.Secret{ObjectMeta: r.meta(downloadSuffix)})
}

func (c Cluster) deleteOwn(ctx context.Context, r Record, object client.Object) error {
	if own, err := c.getOwn(ctx, r, object); !own {
		return err
	}
	return c.deleteExactly(ctx, object)
}

func (c Cluster) deleteExactly(ctx context.Context, object client.Object) error {
	if err := c.Delete(ctx, object, client.Preconditions{UID: new(object.GetUID())}); client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("cannot delete %s %s in cluster %s: %w", kindOf(object), object.GetName(), c.Name, err)
	}
	return nil
}

// Remove deletes a restore, and can be repeated after an interruption. If the claim may hold other data, Remove keeps it and returns the reason.
func (c Cluster) Remove(ctx context.Context, r Record) (keptClaim string, err error) {
	if keptClaim, err = c.removeClaim(ctx, r); err != nil {
		return "", err
	}
	if err := c.deleteOwn(ctx, r, r.workload()); err != nil {
		return keptClaim, err
	}
	// The NetworkPolicies must outlast the pod.
	err = wait.PollUntilContextCancel(ctx, 500*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		pod := &corev1.Pod{ObjectMeta: r.meta("-0")}
		exists, err := c.getOwn(ctx, r, pod)
		if exists && pod.DeletionTimestamp == nil {
			err = c.deleteExactly(ctx, pod)
		}
		return !exists, err
	})
	if err != nil {
		return keptClaim, fmt.Errorf("pod %s has not ended: %w", r.PodName(), err)
	}
	for _, list := range []client.ObjectList{&corev1.ServiceList{}, &corev1.SecretList{}, &networkingv1.NetworkPolicyList{}} {
		if err := c.List(ctx, list, client.InNamespace(r.Namespace), client.MatchingLabels(r.selector())); err != nil {
			return keptClaim, fmt.Errorf("cannot list the objects of restore %s: %w", r.Name, err)
		}
		err := meta.EachListItem(list, func(item runtime.Object) error {
			if object := item.(client.Object); r.owns(object) {
				return c.deleteExactly(ctx, object)
			}
			return nil
		})
		if err != nil {
			return keptClaim, err
		}
	}
	return keptClaim, c.deleteExactly(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: r.Namespace, Name: r.Name, UID: r.UID}})
}

// removeClaim runs while the pod still shows what it has found on the volume. A claim that is kept loses the restore's labels.
func (c Cluster) removeClaim(ctx context.Context, r Record) (kept string, _ error) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: r.meta("")}
	if own, err := c.getOwn(ctx, r, claim); !own || claim.DeletionTimestamp != nil {
		return "", err
	}
	var pods corev1.PodList
	if err := c.List(ctx, &pods, client.InNamespace(r.Namespace)); err != nil {
		return "", fmt.Errorf("cannot list the pods in cluster %s: %w", c.Name, err)
	}
	var err error
	if kept = r.whyKeep(claim, pods.Items); kept == "" {
		err = c.Delete(ctx, claim, client.Preconditions{UID: &claim.UID, ResourceVersion: &claim.ResourceVersion})
	} else {
		patch := client.MergeFromWithOptions(claim.DeepCopy(), client.MergeFromWithOptimisticLock{})
		for label := range r.meta("").Labels {
			delete(claim.Labels, label)
		}
		err = c.Patch(ctx, claim, patch)
	}
	if client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("cannot release PersistentVolumeClaim %s in cluster %s. Repeat the command: %w", r.Name, c.Name, err)
	}
	return kept, nil
}

// whyKeep returns "" if the claim has no volume, or if the pod has found that volume empty. A newly provisioned volume is no
// proof, because some provisioners give a new claim an existing directory.
func (r Record) whyKeep(claim *corev1.PersistentVolumeClaim, pods []corev1.Pod) string {
	wasEmpty := claim.Spec.VolumeName == ""
	mounts := func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ClaimName == claim.Name
	}
	for i := range pods {
		pod := &pods[i]
		if !slices.ContainsFunc(pod.Spec.Volumes, mounts) {
			continue
		}
		if !r.owns(pod) {
			return "pod " + pod.Name + " uses it"
		}
		fetch := containerStatus(pod, ContainerFetch)
		switch exit := cmp.Or(fetch.State.Terminated, fetch.LastTerminationState.Terminated); {
		case exit != nil && exit.ExitCode == restorejob.ExitVolumeNotEmpty:
			return "its volume has data that the restore did not write"
		case exit != nil && exit.ExitCode <= 1:
			wasEmpty = true
		case fetch.State.Running != nil && time.Since(fetch.State.Running.StartedAt.Time) > inspectionTime:
			wasEmpty = true
		}
	}
	if !wasEmpty {
		return "the restore's pod has not confirmed that its volume was empty"
	}
	return ""
}
