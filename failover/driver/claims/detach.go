package claims

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"
)

// Detach takes shared volumes away from this cluster. The API server rejects new pods on the claims until Unblock is called. On
// return, the existing pods are gone and no node has the volumes mounted.
func (s Set) Detach(ctx context.Context) error {
	blocked := s.updateBlocked(ctx, sets.Set[string].Insert)
	if err := errors.Join(blocked, s.Evict(ctx)); err != nil {
		return err
	}
	return s.AwaitDetached(ctx)
}

// TryAwaitDetached is AwaitDetached for an unplanned role change, which must not depend on a node that may never report again.
// It gives up after the timeout or a third of the time that ctx has left, so that the caller can still finish.
func (s Set) TryAwaitDetached(ctx context.Context, timeout time.Duration) error {
	if deadline, bounded := ctx.Deadline(); bounded {
		timeout = min(timeout, time.Until(deadline)/3)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.AwaitDetached(limited); limited.Err() == nil {
		return err
	}
	return ctx.Err()
}

// AwaitDetached waits until no node has a claim's volume attached or mounted. A kubelet reports that a pod has terminated before
// it unmounts the pod's volumes, and the unmount flushes cached writes. Those writes would miss the last snapshot of a mirrored
// volume, or corrupt a shared volume that another cluster has mounted.
func (s Set) AwaitDetached(ctx context.Context) error {
	volumes, err := s.boundVolumes(ctx)
	if err != nil || len(volumes) == 0 {
		return err
	}
	return Await(ctx, func() (string, error) {
		node, err := s.podNode(ctx)
		if node == "" && err == nil {
			node, err = s.usingNode(ctx, volumes)
		}
		if node == "" {
			return "", err
		}
		return fmt.Sprintf("node %s still has one of the dataset's volumes attached or mounted. If the node cannot unmount it, reboot the node", node), nil
	})
}

func (s Set) boundVolumes(ctx context.Context) (volumes []*corev1.PersistentVolume, _ error) {
	for _, name := range s.Names {
		claim, err := s.cluster.Core.PersistentVolumeClaims(s.namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && (claim.Status.Phase != corev1.ClaimBound || claim.Spec.VolumeName == "") {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read PersistentVolumeClaim %s: %w", name, err)
		}
		volume, err := s.cluster.Core.PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
		if apierrors.IsNotFound(err) { // a VolumeAttachment can outlast its volume
			volume, err = &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: claim.Spec.VolumeName}}, nil
		}
		if err != nil {
			return nil, fmt.Errorf("cannot read the volume of PersistentVolumeClaim %s: %w", name, err)
		}
		volumes = append(volumes, volume)
	}
	return volumes, nil
}

// podNode covers volumes that need no attachment. A kubelet removes a deleted pod only after it has unmounted its volumes.
func (s Set) podNode(ctx context.Context) (string, error) {
	pods, err := s.listPods(ctx, "")
	for _, pod := range pods {
		terminated := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
		if pod.Spec.NodeName != "" && (pod.DeletionTimestamp != nil || !terminated) {
			return pod.Spec.NodeName, nil
		}
	}
	return "", err
}

// usingNode returns a node that has one of the volumes attached or mounted, or "".
func (s Set) usingNode(ctx context.Context, volumes []*corev1.PersistentVolume) (string, error) {
	if node, err := s.attachedNode(ctx, volumes); node != "" || err != nil {
		return node, err
	}
	return s.mountingNode(ctx, volumes)
}

func (s Set) attachedNode(ctx context.Context, volumes []*corev1.PersistentVolume) (string, error) {
	list, err := s.cluster.Objects.Resource(storagev1.SchemeGroupVersion.WithResource("volumeattachments")).List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("cannot list the VolumeAttachments: %w", err)
	}
	for _, attachment := range list.Items {
		name, _, _ := unstructured.NestedString(attachment.Object, "spec", "source", "persistentVolumeName")
		if slices.ContainsFunc(volumes, func(v *corev1.PersistentVolume) bool { return v.Name == name }) {
			node, _, err := unstructured.NestedString(attachment.Object, "spec", "nodeName")
			return node, err
		}
	}
	return "", nil
}

// mountingNode asks the kubelets, because Kubernetes eventually deletes the VolumeAttachments of an unresponsive node.
func (s Set) mountingNode(ctx context.Context, volumes []*corev1.PersistentVolume) (string, error) {
	nodes, err := s.cluster.Core.Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("cannot list the nodes: %w", err)
	}
	for _, node := range nodes.Items {
		for _, v := range volumes {
			csi := v.Spec.CSI
			if csi != nil && slices.Contains(node.Status.VolumesInUse, corev1.UniqueVolumeName("kubernetes.io/csi/"+csi.Driver+"^"+csi.VolumeHandle)) {
				return node.Name, nil
			}
		}
	}
	return "", nil
}
