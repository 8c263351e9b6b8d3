// Package images evaluates ImagePolicies, and defines the requests with which the hub asks agents about images.
// It does no I/O. See docs/images.md.
package images

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images/cosign"
)

const (
	defaultIntervalSeconds = 30
	// maxClockSkew is how far a scanner's clock may be ahead of the hub's.
	maxClockSkew = 5 * time.Minute
)

// Policies are ImagePolicies that apply together, sorted by name.
type Policies []*v1alpha1.ImagePolicy

// PoliciesFor returns the policies that apply to a namespace.
func PoliciesFor(all []*v1alpha1.ImagePolicy, namespace string) (policies Policies) {
	for _, p := range all {
		if len(p.Spec.Namespaces) == 0 || slices.Contains(p.Spec.Namespaces, namespace) {
			policies = append(policies, p)
		}
	}
	slices.SortFunc(policies, func(a, b *v1alpha1.ImagePolicy) int { return cmp.Compare(a.Name, b.Name) })
	return policies
}

// Interval returns the shortest interval, or 0 without policies.
func (policies Policies) Interval() (shortest time.Duration) {
	for _, p := range policies {
		interval := time.Duration(cmp.Or(p.Spec.IntervalSeconds, defaultIntervalSeconds)) * time.Second
		shortest = min(cmp.Or(shortest, interval), interval)
	}
	return shortest
}

// PullAhead reports whether a policy makes nodes pull images ahead.
func (policies Policies) PullAhead() bool {
	return slices.ContainsFunc(policies, func(p *v1alpha1.ImagePolicy) bool { return p.Spec.Pull == v1alpha1.ImagePullAhead })
}

// Registry returns the first entry for an image's registry. An error means that no registry may be contacted.
func (policies Policies) Registry(image string) (v1alpha1.ImageRegistry, error) {
	ref, err := name.ParseReference(image)
	if err != nil {
		return v1alpha1.ImageRegistry{}, fmt.Errorf("the image reference is invalid: %w", err)
	}
	for _, p := range policies {
		for _, entry := range p.Spec.Registries {
			if listed, err := name.NewRegistry(entry.Host); err == nil && listed.RegistryStr() == ref.Context().RegistryStr() {
				return entry, nil
			}
		}
	}
	return v1alpha1.ImageRegistry{}, fmt.Errorf("no ImagePolicy lists registry %s. An administrator can add it to spec.registries", ref.Context().RegistryStr())
}

// Requirements are the policies that require the verification of one image.
type Requirements []*v1alpha1.ImagePolicy

// RequirementsFor returns the policies that require a verification and do not exempt the image.
func (policies Policies) RequirementsFor(image string) (required Requirements) {
	exempts := func(repository string) bool {
		ref, refErr := name.ParseReference(image)
		exempt, err := name.NewRepository(repository)
		return refErr == nil && err == nil && exempt.Name() == ref.Context().Name()
	}
	for _, p := range policies {
		if v := p.Spec.Verification; v != nil && !slices.ContainsFunc(v.ExemptRepositories, exempts) {
			required = append(required, p)
		}
	}
	return required
}

// Enforced omits the policies in mode Audit.
func (r Requirements) Enforced() Requirements {
	return slices.DeleteFunc(slices.Clone(r), func(p *v1alpha1.ImagePolicy) bool { return p.Spec.Verification.Mode == v1alpha1.ImageVerificationAudit })
}

// Digest changes whenever an image must be verified again.
func (r Requirements) Digest() string {
	hash := sha256.New()
	for _, p := range r {
		_ = json.NewEncoder(hash).Encode(p.Spec.Verification) // It was read from JSON.
	}
	return fmt.Sprintf("%.8x", hash.Sum(nil))
}

// Verify checks the image with a digest against all requirements. It returns when the result expires, or nil.
func (r Requirements) Verify(digest string, evidence cosign.Evidence, now time.Time) (earliest *metav1.Time, _ error) {
	for _, p := range r {
		expiry, err := verify(p.Spec.Verification, digest, evidence, now)
		if err != nil {
			return nil, fmt.Errorf("ImagePolicy %s rejects the image, because %w", p.Name, err)
		}
		if earliest == nil || expiry.Before(earliest) {
			earliest = expiry
		}
	}
	return earliest, nil
}

func verify(v *v1alpha1.ImageVerification, digest string, evidence cosign.Evidence, now time.Time) (*metav1.Time, error) {
	keys, err := cosign.ParseKeys(v.PublicKeys)
	if err != nil {
		return nil, err
	}
	if err := evidence.VerifySignature(digest, keys); err != nil || v.Scan == nil {
		return nil, err
	}
	if len(v.Scan.PublicKeys) > 0 {
		if keys, err = cosign.ParseKeys(v.Scan.PublicKeys); err != nil {
			return nil, err
		}
	}
	scan, err := evidence.LatestScan(digest, keys)
	if err != nil {
		return nil, err
	}
	if err := scan.CheckFindings(v.Scan.RejectSeverities); err != nil || v.Scan.MaxAgeHours == 0 {
		return nil, err
	}
	finished := scan.Metadata.ScanFinishedOn.UTC().Truncate(time.Second)
	expiry := finished.Add(time.Duration(v.Scan.MaxAgeHours) * time.Hour)
	if !now.Before(expiry) || finished.After(now.Add(maxClockSkew)) {
		return nil, fmt.Errorf("its latest scan is dated %s, which is not within the last %d hours. Scan and attest it again",
			finished.Format(time.RFC3339), v.Scan.MaxAgeHours)
	}
	return &metav1.Time{Time: expiry}, nil
}
