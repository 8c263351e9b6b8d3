package takeover

import (
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	corev1 "k8s.io/api/core/v1"
)

// pinnedImage returns the image that the pod's container runs, by digest. A tag may by now point to
// a build with another C library, and a standby that sorts text differently misreads its indexes.
func pinnedImage(pod *corev1.Pod, c *corev1.Container, f *findings) string {
	var imageID string
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name == c.Name {
			imageID = strings.TrimPrefix(status.ImageID, "docker-pullable://")
		}
	}
	// The pod's own image differs from the template's after a webhook, or before a rollout.
	for _, running := range pod.Spec.Containers {
		if running.Name != c.Name {
			continue
		}
		if strings.Contains(running.Image, "@") {
			return running.Image
		}
		digest, badDigest := name.NewDigest(imageID)
		tag, badTag := name.NewTag(running.Image)
		if badDigest == nil && badTag == nil && digest.Context().Name() == tag.Context().Name() {
			pinned := running.Image + "@" + digest.DigestStr()
			f.note("The image is pinned to the digest that is running, so that every replica uses the same collation: %s.", pinned)
			return pinned
		}
	}
	f.note("The node reports no registry digest for image %s (ID %q), so the image is not pinned and replicas could run different builds. "+
		"Pin the image with --image NAME@DIGEST.", c.Image, imageID)
	return c.Image
}
