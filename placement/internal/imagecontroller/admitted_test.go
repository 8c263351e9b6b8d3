package imagecontroller

import (
	"fmt"
	"math/rand/v2"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement/catalog"
)

func TestOnlyANewImageChangesTheDeployedReference(t *testing.T) {
	for seed := range uint64(200) {
		random, inv := rand.New(rand.NewPCG(seed, 0)), &inventory{admitted: &catalog.AdmittedRecord{}}
		var lastImage, lastDeployed string
		for step := range 30 {
			reference, verification := fmt.Sprint("app:", random.IntN(2)), &v1alpha1.ImageVerification{}
			status, want := v1alpha1.PlacementImage{Image: reference}, ""
			if random.IntN(2) == 0 {
				status.ApprovedDigest, want = fmt.Sprint(step), fmt.Sprint(reference, "@", step)
			}
			if random.IntN(2) == 0 {
				verification.Mode, want = v1alpha1.ImageVerificationAudit, reference
			}
			if reference == lastImage && lastDeployed != "" {
				want = lastDeployed
			}
			inv.images = []*image{{reference: reference}}
			inv.gate.Policies, inv.gate.Status = images.Policies{{Spec: v1alpha1.ImagePolicySpec{Verification: verification}}}, []v1alpha1.PlacementImage{status}
			if got, _ := inv.gate.Resolve(reference); got != want {
				t.Fatalf("seed %d, step %d: clusters receive %q, want %q", seed, step, got, want)
			}
			lastImage, lastDeployed, inv.gate.Admitted = reference, want, inv.admittedImages()
		}
	}
}

func TestOnlyAnUnchangedPlacementPredatesAPolicy(t *testing.T) {
	policies, basis := images.Policies{{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "10"}}}, &v1alpha1.DecisionBasis{}
	for name, status := range map[string]v1alpha1.PlacementStatus{
		"unchanged":     {Revision: 10, Basis: basis},
		"undecided":     {},
		"decided later": {Revision: 11, Basis: basis},
		"edited":        {Revision: 10, Basis: &v1alpha1.DecisionBasis{Generation: 1}},
		"checked":       {Revision: 10, Basis: basis, Images: []v1alpha1.PlacementImage{{}}},
	} {
		if got := predates(&v1alpha1.Placement{Status: status}, policies); got != (name == "unchanged") {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
