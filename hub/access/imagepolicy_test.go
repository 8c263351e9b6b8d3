package access

import (
	"fmt"
	"strings"
	"testing"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
)

func TestAnImagePolicyWarnsAboutRunningWorkloads(t *testing.T) {
	enforce := images.Policies{{Spec: v1alpha1.ImagePolicySpec{Verification: &v1alpha1.ImageVerification{}}}}
	approved := func(image string) v1alpha1.PlacementStatus {
		return v1alpha1.PlacementStatus{Images: []v1alpha1.PlacementImage{{Image: image, Usage: v1alpha1.ImageCurrent, ApprovedDigest: "sha256:a"}}}
	}
	for name, test := range map[string]struct {
		status        v1alpha1.PlacementStatus
		before, after images.Policies
		want          string
	}{
		"an unchecked image keeps running": {v1alpha1.PlacementStatus{Needs: &v1alpha1.PlacementNeeds{Images: []string{"app:1"}}}, nil, enforce, "keep their"},
		"a tag stays unpinned":             {approved("app:1"), nil, enforce, "keep their"},
		"a tag loses its digest":           {approved("app:1"), enforce, nil, "restarts"},
		"a tag stays pinned":               {approved("app:1"), enforce, enforce, "[]"},
		"a digest does not change":         {approved("app@sha256:a"), nil, enforce, "[]"},
	} {
		c := &check{}
		warnAboutImages(c, []*v1alpha1.Placement{{Status: test.status}}, test.before, test.after)
		if got := fmt.Sprint(c.warnings); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
