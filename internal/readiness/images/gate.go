package images

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// MaxImages limits the images that are checked for one Placement.
const MaxImages = 128

// ErrPending means that an image's verification has no result yet.
var ErrPending = errors.New("the hub is still verifying it")

// ErrWithheld is matched by the error for a manifest with an unapproved image.
var ErrWithheld = errors.New("withheld")

// Gate decides which images a Placement may deploy. It reads only committed state, so that rendering never waits for a
// registry or for a verification.
type Gate struct {
	Policies Policies
	// Status is the Placement's status.images.
	Status []v1alpha1.PlacementImage
	// Admitted maps the images that are already deployed to their references. These stay valid, so that a change of the
	// policies restarts no pod.
	Admitted map[string]string
}

// Resolve returns the reference that clusters receive for an image, or why they may not receive it.
func (g Gate) Resolve(image string) (string, error) {
	if deployed, admitted := g.Admitted[image]; admitted {
		return deployed, nil
	}
	if len(g.Policies.RequirementsFor(image).Enforced()) == 0 {
		return image, nil
	}
	switch status := Find(g.Status, image); {
	case status.ApprovedDigest != "":
		return WithDigest(image, status.ApprovedDigest), nil
	case status.Trust != "":
		return "", fmt.Errorf("image %s is not approved: %s", image, status.Message)
	case status.Image == "" && len(g.Status) >= MaxImages:
		return "", fmt.Errorf("image %s is not approved: the Placement has more than %d images. Split it into several Placements", image, MaxImages)
	}
	return "", fmt.Errorf("image %s is not approved: %w", image, ErrPending)
}

// CheckRelease is stricter than Resolve: an image that does not run yet must have met the present requirements.
func (g Gate) CheckRelease(image string) error {
	required, status := g.Policies.RequirementsFor(image), Find(g.Status, image)
	if len(required.Enforced()) > 0 && status.Usage == v1alpha1.ImageStored && status.PolicyDigest != required.Digest() {
		return fmt.Errorf("image %s is not approved: %w", image, ErrPending)
	}
	_, err := g.Resolve(image)
	return err
}

// Pin replaces each image in a manifest with the result of Resolve. After an error the manifest must be discarded.
func (g Gate) Pin(manifest *unstructured.Unstructured) error {
	if len(g.Policies) == 0 {
		return nil
	}
	for _, f := range Fields(manifest.Object) {
		resolved, err := g.Resolve(f.Image)
		if err != nil {
			return fmt.Errorf("%s %s is %w, because %w", manifest.GetKind(), manifest.GetName(), ErrWithheld, err)
		}
		f.parent[f.key] = resolved
	}
	return nil
}

// WithDigest returns a reference that a container runtime resolves by the digest alone.
func WithDigest(image, digest string) string {
	tagged, _, _ := strings.Cut(image, "@")
	return tagged + "@" + digest
}

// Find returns an image's status, or the zero value.
func Find(all []v1alpha1.PlacementImage, image string) v1alpha1.PlacementImage {
	if i := slices.IndexFunc(all, func(s v1alpha1.PlacementImage) bool { return s.Image == image }); i >= 0 {
		return all[i]
	}
	return v1alpha1.PlacementImage{}
}

// SameApprovals reports whether two statuses make a Gate render the same manifests.
func SameApprovals(a, b []v1alpha1.PlacementImage) bool {
	return maps.Equal(approvals(a), approvals(b))
}

func approvals(all []v1alpha1.PlacementImage) map[string]string {
	digests := map[string]string{}
	for _, s := range all {
		if s.ApprovedDigest != "" {
			digests[s.Image] = s.ApprovedDigest
		}
	}
	return digests
}
