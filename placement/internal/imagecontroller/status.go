package imagecontroller

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

// worstFirst orders the states.
var worstFirst = []v1alpha1.ImageState{
	v1alpha1.ImageMissing, v1alpha1.ImageAtRisk, v1alpha1.ImageUnknown, v1alpha1.ImageDiffers, v1alpha1.ImageNotChecked, v1alpha1.ImagePulling,
	v1alpha1.ImageAvailable, v1alpha1.ImagePulled,
}

// observation is the result of one check of an image.
type observation struct {
	// digest is empty if it is unknown.
	digest  string
	targets []v1alpha1.ImageTargets
	// verdict is nil if the image needs no verification, or if its committed verification is still valid.
	verdict *verdict
}

type verdict struct {
	trust     v1alpha1.ImageTrust
	message   string
	expiresAt *metav1.Time
	// approved can be true for an image that only a policy in mode Audit rejects.
	approved bool
}

func verify(required images.Requirements, digest string, evidence cosign.Evidence, now time.Time) *verdict {
	expiresAt, err := required.Verify(digest, evidence, now)
	if err == nil {
		return &verdict{trust: v1alpha1.ImageVerified, expiresAt: expiresAt, approved: true}
	}
	enforced := required.Enforced()
	_, enforcedErr := enforced.Verify(digest, evidence, now)
	return &verdict{trust: v1alpha1.ImageRejected, message: cmp.Or(enforcedErr, err).Error(), approved: len(enforced) > 0 && enforcedErr == nil}
}

// stillVerified reports whether a committed verification applies to a digest now.
func stillVerified(s v1alpha1.PlacementImage, required images.Requirements, digest string, now time.Time) bool {
	return s.Trust == v1alpha1.ImageVerified && s.Digest == digest && s.PolicyDigest == required.Digest() &&
		(s.ScanExpiresAt == nil || now.Before(s.ScanExpiresAt.Time))
}

// nextStatus returns status.images. An image without an observation keeps its committed status.
func nextStatus(inv *inventory, policies images.Policies, observed map[string]observation) (next []v1alpha1.PlacementImage) {
	for _, img := range inv.tracked(policies) {
		s := images.Find(inv.p.Status.Images, img.reference)
		if img.need == current || inv.incomplete && s.Usage == v1alpha1.ImageCurrent {
			s.Usage = v1alpha1.ImageCurrent
		} else {
			s.Usage = v1alpha1.ImageStored
		}
		if o, checked := observed[img.reference]; checked {
			s.Image = img.reference
			s = applyObservation(s, policies.RequirementsFor(img.reference), o)
			s.Blocked = s.Blocked && inv.gate.Admitted[s.Image] == ""
		}
		if s.Image != "" {
			next = append(next, s)
		}
	}
	// An object without a stored version still runs its previous images. They keep their approvals, so that a revert needs no verification.
	withholds := slices.ContainsFunc(inv.images, func(img *image) bool {
		_, err := images.Gate{Policies: policies, Status: next, Admitted: inv.gate.Admitted}.Resolve(img.reference)
		return img.need == current && err != nil
	})
	for _, s := range inv.p.Status.Images {
		mayRun := inv.incomplete || withholds && s.Usage == v1alpha1.ImageCurrent
		if mayRun && s.ApprovedDigest != "" && images.Find(next, s.Image).Image == "" && len(next) < 2*images.MaxImages {
			s.Targets = nil // No cluster is asked about this image, so its results would become stale.
			next = append(next, s)
		}
	}
	slices.SortFunc(next, func(a, b v1alpha1.PlacementImage) int { return cmp.Compare(a.Image, b.Image) })
	return next
}

// applyObservation never changes the approved digest of a current image under mode Enforce, because a failover needs it.
func applyObservation(s v1alpha1.PlacementImage, required images.Requirements, o observation) v1alpha1.PlacementImage {
	if len(required) == 0 {
		return v1alpha1.PlacementImage{Image: s.Image, Usage: s.Usage, Digest: o.digest, Targets: o.targets}
	}
	enforced := len(required.Enforced()) > 0
	if v := o.verdict; v != nil {
		s.Digest, s.Trust, s.Message, s.ScanExpiresAt, s.PolicyDigest = o.digest, v.trust, stableMessage(v.message), v.expiresAt, required.Digest()
		switch {
		case enforced && s.Usage == v1alpha1.ImageCurrent && s.ApprovedDigest != "":
		case v.approved:
			s.ApprovedDigest = o.digest
		default:
			s.ApprovedDigest = ""
		}
	}
	s.Targets, s.Blocked = o.targets, enforced && s.ApprovedDigest == ""
	return s
}

// groupTargets gives each cluster the worst state of its workloads. responses has one element for each use.
func groupTargets(uses []use, responses []clusterResult, digest string) (groups []v1alpha1.ImageTargets) {
	worst, unlocated := map[string]clusterResult{}, map[string]bool{}
	for i, r := range responses {
		if r.Digest != "" && r.Digest != digest && r.State != v1alpha1.ImageMissing && r.State != v1alpha1.ImageAtRisk {
			r.State, r.Message = v1alpha1.ImageDiffers, fmt.Sprintf("the tag has digest %s here, but %s in another cluster. Replicate the image again", r.Digest, digest)
		}
		cluster := uses[i].cluster.Name
		unlocated[cluster] = unlocated[cluster] || r.unlocated
		if other, known := worst[cluster]; !known || slices.Index(worstFirst, r.State) < slices.Index(worstFirst, other.State) {
			worst[cluster] = r
		}
	}
	for _, state := range worstFirst {
		clusters := slices.DeleteFunc(slices.Sorted(maps.Keys(worst)), func(cluster string) bool { return worst[cluster].State != state })
		if len(clusters) > 0 {
			groups = append(groups, v1alpha1.ImageTargets{State: state, Clusters: clusters, Message: stableMessage(worst[clusters[0]].Message),
				Unlocated: slices.DeleteFunc(slices.Clone(clusters), func(cluster string) bool { return !unlocated[cluster] })})
		}
	}
	return groups
}

var sourceAddress = regexp.MustCompile(`\S+:\d+->`)

// stableMessage limits a message. It removes the source port of a network error, which would cause a write after each check.
func stableMessage(message string) string {
	return fmt.Sprintf("%.400s", sourceAddress.ReplaceAllString(message, ""))
}
