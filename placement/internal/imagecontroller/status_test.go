package imagecontroller

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement"
)

func TestApprovalsUnderRandomObservations(t *testing.T) {
	policies := images.Policies{{Spec: v1alpha1.ImagePolicySpec{Verification: &v1alpha1.ImageVerification{}}}}
	verdicts := []*verdict{nil, {trust: v1alpha1.ImageVerified, approved: true}, {trust: v1alpha1.ImageRejected}, {trust: v1alpha1.ImageUnverified}}
	for seed := range uint64(300) {
		random, p, verified := rand.New(rand.NewPCG(seed, 0)), &v1alpha1.Placement{}, sets.New("")
		for range 30 {
			img, o := &image{reference: "app:1", need: need(random.IntN(3))}, observation{digest: fmt.Sprint(random.Int()), verdict: verdicts[random.IntN(4)]}
			inv, listed := &inventory{p: p, incomplete: random.IntN(4) == 0}, random.IntN(5) > 0
			if listed {
				inv.images = []*image{img}
			}
			passed := o.verdict != nil && o.verdict.approved
			if passed {
				verified.Insert(o.digest)
			}
			before := images.Find(p.Status.Images, img.reference)
			p.Status.Images = nextStatus(inv, policies, map[string]observation{img.reference: o})
			approved := images.Find(p.Status.Images, img.reference).ApprovedDigest
			mayRun := listed && img.need == current || inv.incomplete && before.Usage == v1alpha1.ImageCurrent
			switch {
			case !verified.Has(approved):
				t.Fatalf("seed %d: an unverified digest is approved", seed)
			case mayRun && before.ApprovedDigest != "" && approved != before.ApprovedDigest:
				t.Fatalf("seed %d: an image that a failover needs has lost its digest", seed)
			case listed && passed && approved == "":
				t.Fatalf("seed %d: a verified image is not approved", seed)
			case listed && !mayRun && o.verdict != nil && !passed && approved != "":
				t.Fatalf("seed %d: an unreleased image is still approved after a failed verification", seed)
			}
		}
	}
}

func TestAClusterHasTheWorstStateOfItsWorkloads(t *testing.T) {
	var uses []use
	for _, name := range []string{"a", "a", "b", "c"} {
		uses = append(uses, use{cluster: placement.Cluster{Name: name}})
	}
	result := func(state v1alpha1.ImageState, digest, message string) clusterResult {
		return clusterResult{Response: images.Response{State: state, Digest: digest, Message: message}, unlocated: digest == "2"}
	}
	groups := groupTargets(uses, []clusterResult{
		result(v1alpha1.ImageUnknown, "", "read tcp 192.0.2.1:40000->192.0.2.2:443"), result(v1alpha1.ImageAvailable, "1", ""),
		result(v1alpha1.ImageAvailable, "1", ""), result(v1alpha1.ImageAvailable, "2", ""),
	}, "1")
	const want = "[{Unknown [a] [] read tcp 192.0.2.2:443} {Differs [c] [c] the tag has digest 2 here, but 1 in another cluster. Replicate the image again} " +
		"{Available [b] [] }]"
	if got := fmt.Sprint(groups); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRevertingAnUnapprovedEditNeedsNoVerification(t *testing.T) {
	policies, p := images.Policies{{Spec: v1alpha1.ImagePolicySpec{Verification: &v1alpha1.ImageVerification{}}}}, &v1alpha1.Placement{}
	verified := &verdict{trust: v1alpha1.ImageVerified, approved: true}
	for i, step := range []struct {
		image   string
		verdict *verdict
		want    string // the approved digest of app:1
	}{
		{"app:1", verified, "0"},
		{"app:2", &verdict{trust: v1alpha1.ImageRejected}, "0"},
		{"app:1", &verdict{trust: v1alpha1.ImageUnverified}, "0"},
		{"app:2", verified, ""},
	} {
		inv := &inventory{p: p, images: []*image{{reference: step.image}}}
		p.Status.Images = nextStatus(inv, policies, map[string]observation{step.image: {digest: fmt.Sprint(i), verdict: step.verdict}})
		if got := images.Find(p.Status.Images, "app:1").ApprovedDigest; got != step.want {
			t.Fatalf("step %d: got digest %q, want %q", i, got, step.want)
		}
	}
}
