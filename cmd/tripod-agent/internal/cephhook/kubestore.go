package cephhook

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/cmd/tripod-agent/internal/rbd"
	"tripod.dev/tripod/failover/driver"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/internal/configmapstate"
)

// This file finds a Dataset's RBD image through its PersistentVolumeClaim, and stores the hook's state in a
// ConfigMap. A Dataset cannot name an image, so its author controls only volumes that are bound in its namespace.

// KubeStore implements Store.
type KubeStore struct {
	Client corev1client.CoreV1Interface
	// Namespace contains the ConfigMaps.
	Namespace string
	// ClusterIDs are the values of ceph-csi's clusterID that refer to the hook's Ceph cluster.
	ClusterIDs []string
}

// Load implements Store. An image belongs to the first Dataset that saves a state for it.
func (s KubeStore) Load(ctx context.Context, d driver.Dataset) (v Volume, err error) {
	if v.Image, err = s.findImage(ctx, d); err != nil {
		return v, err
	}
	sum := sha256.Sum256([]byte(v.Image.String()))
	at := configmapstate.Location{Namespace: s.Namespace, Name: fmt.Sprintf("tripod-ceph-%x", sum[:10]), Key: "state",
		Description: map[string]string{"dataset": d.Key(), "image": v.Image.String()}}
	stored, err := configmapstate.Load(ctx, s.Client.ConfigMaps(s.Namespace), at, &v.State)
	if err != nil {
		return v, err
	}
	if owner := stored.Description("dataset"); owner != d.Key() {
		return v, fmt.Errorf("RBD image %s belongs to Dataset %s. If that Dataset was deleted, delete ConfigMap %s/%s", v.Image, owner, at.Namespace, at.Name)
	}
	v.Save = func(ctx context.Context, state State) error { return stored.Save(ctx, state) }
	return v, nil
}

func (s KubeStore) findImage(ctx context.Context, d driver.Dataset) (none rbd.Image, _ error) {
	names, err := claims.Parse(d.Parameters[claims.Parameter])
	if err != nil || len(names) != 1 {
		return none, fmt.Errorf("the parameter %q must name exactly one PersistentVolumeClaim, because Ceph mirrors each image separately", claims.Parameter)
	}
	claim, err := s.Client.PersistentVolumeClaims(d.Namespace).Get(ctx, names[0], metav1.GetOptions{})
	if err != nil {
		return none, fmt.Errorf("cannot read PersistentVolumeClaim %s/%s: %w", d.Namespace, names[0], err)
	}
	unbound := fmt.Errorf("PersistentVolumeClaim %s/%s is not bound to a volume", d.Namespace, claim.Name)
	if claim.Spec.VolumeName == "" {
		return none, unbound
	}
	volume, err := s.Client.PersistentVolumes().Get(ctx, claim.Spec.VolumeName, metav1.GetOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return none, fmt.Errorf("cannot read PersistentVolume %s: %w", claim.Spec.VolumeName, err)
	}
	// The claim's author can set any volumeName. Only the volume's reference to the claim proves the binding.
	if err != nil || volume.Spec.ClaimRef == nil || volume.Spec.ClaimRef.UID != claim.UID {
		return none, unbound
	}
	return s.imageOf(volume)
}

func (s KubeStore) imageOf(volume *corev1.PersistentVolume) (none rbd.Image, _ error) {
	csi := volume.Spec.CSI
	if csi == nil || !strings.HasSuffix(csi.Driver, "rbd.csi.ceph.com") {
		return none, fmt.Errorf("PersistentVolume %s is not an RBD volume of ceph-csi", volume.Name)
	}
	attributes := csi.VolumeAttributes
	if !slices.Contains(s.ClusterIDs, attributes["clusterID"]) {
		return none, fmt.Errorf("PersistentVolume %s has the clusterID %q, which is not among the hook's --cluster-ids", volume.Name, attributes["clusterID"])
	}
	image := rbd.Image{Pool: attributes["pool"], Namespace: attributes["radosNamespace"], Name: attributes["imageName"], DataPool: attributes["dataPool"]}
	if static, _ := strconv.ParseBool(attributes["staticVolume"]); static {
		image.Name = csi.VolumeHandle
	}
	if err := image.Validate(); err != nil {
		return none, fmt.Errorf("PersistentVolume %s does not name a valid RBD image: %w", volume.Name, err)
	}
	return image, nil
}
