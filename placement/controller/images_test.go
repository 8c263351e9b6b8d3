package controller_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/internal/release/revision"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

// enforcingPolicy does not list the registry of the tests' images, so no agent is asked and no image is verified.
func enforcingPolicy() *v1alpha1.ImagePolicy {
	return &v1alpha1.ImagePolicy{ObjectMeta: metav1.ObjectMeta{Name: "signed"}, Spec: v1alpha1.ImagePolicySpec{
		Registries: []v1alpha1.ImageRegistry{{Host: "unused.test"}}, Verification: &v1alpha1.ImageVerification{PublicKeys: []string{"unused"}},
	}}
}

func (h *hub) setImage(image string) {
	h.t.Helper()
	h.patch(api(0), fmt.Sprintf(`{"spec":{"template":{"spec":{"containers":[{"name":"c","image":%q}]}}}}`, image))
}

func (h *hub) patchStatus(object client.Object, status string) {
	h.t.Helper()
	if err := h.client.Status().Patch(h.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(`{"status":`+status+`}`))); err != nil {
		h.t.Fatal(err)
	}
}

func (h *hub) awaitAdmitted(want string) {
	h.t.Helper()
	h.within("the admitted images are "+want, func() (bool, any) {
		var secret corev1.Secret
		err := h.client.Get(h.t.Context(), client.ObjectKey{Namespace: "pay", Name: revision.AdmittedPrefix + string(h.placement("ledger").UID)}, &secret)
		admitted, _ := revision.DecodeAdmitted(&secret)
		return client.IgnoreNotFound(err) == nil && fmt.Sprint(admitted.Images) == "map["+want+"]", admitted.Images
	})
}

func (h *hub) awaitBlocked(image string) {
	h.t.Helper()
	h.within(image+" is blocked", func() (bool, any) {
		status := h.placement("ledger").Status.Images
		return images.Find(status, image).Blocked, status
	})
}

func TestTheLastAdmittedVersionScalesAndMoves(t *testing.T) {
	exhaustive.Only(t)
	h := newHub(t)
	h.checkImages = true
	stop := h.start()
	h.cluster("n1", "north")
	p, policy := ledger(), enforcingPolicy()
	p.Spec.WhenLost, policy.Spec.Verification.ExemptRepositories = v1alpha1.WhenLostMove, []string{"exempt"}
	h.create(api(2))
	h.create(p)
	h.deploys("n1", "2 i")
	h.create(policy)
	h.awaitAdmitted("i:i")

	h.setImage("unsigned")
	h.awaitBlocked("unsigned")
	h.patch(api(0), `{"spec":{"replicas":4}}`)
	h.deploys("n1", "4 i")
	stop()
	h.start()
	h.cluster("n2", "north")
	h.lease("n1", metav1.ConditionFalse)
	h.deploys("n2", "4 i")
	h.within("the status names the unapproved image, and only the running image is current", func() (bool, any) {
		h.report("n2")
		s := h.placement("ledger").Status
		running := images.Find(s.Images, "i")
		return strings.Contains(meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionApplied).Message, "image unsigned is not approved") &&
			running.Usage == v1alpha1.ImageCurrent && !running.Blocked && images.Find(s.Images, "unsigned").Usage == v1alpha1.ImageStored, s
	})

	// An unapproved override holds n2 back, so each cluster has its own last version.
	h.lease("n1", metav1.ConditionTrue)
	h.patch(p, `{"spec":{"overrides":[{"clusters":{"names":["n2"]},"patches":[{"kind":"Deployment",
  "jsonPatch":[{"op":"replace","path":"/spec/template/spec/containers/0/image","value":"override"}]}]}]}}`)
	h.awaitBlocked("override")
	h.setImage("exempt")
	h.awaitAdmitted("exempt:exempt i:i")
	h.setImage("unsigned")
	h.patch(api(0), `{"spec":{"replicas":6}}`)
	h.deploys("n1", "3 exempt")
	h.deploys("n2", "3 i")

	h.deleteObject(policy)
	h.deploys("n1", "3 unsigned")
	h.awaitAdmitted("")
}

func TestALateApprovalOfACanaryChangesTheHash(t *testing.T) {
	exhaustive.Only(t)
	h := newHub(t)
	h.analyzer = &stubAnalyzer{}
	h.start()
	h.cluster("n1", "north")
	h.patchStatus(&v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}, `{"agent":{"features":["PodUpdates"]}}`)
	p := ledger()
	p.Spec.Release = &v1alpha1.ReleasePolicy{Trigger: v1alpha1.ReleaseManual, DebounceSeconds: 1, Pods: &v1alpha1.PodUpdatePolicy{}}
	h.create(api(2))
	h.create(p)
	h.releasedRevision(1)
	h.setImage("next")
	h.released("AwaitingRelease")
	order := h.createOrder("first", `{applications: [{name: ledger, revision: 2}], stages: [{name: beta, canary: {}, soakSeconds: 0, onSuccess: Pause}]}`)
	h.orderSays(order, "PausedAfterStage", "n1")
	hash := func(hasCanary bool) (sum uint64) {
		h.within(fmt.Sprint("the base is pinned, and the presence of the canary is ", hasCanary), func() (bool, any) {
			objects := h.states.State("n1").Objects
			return slices.ContainsFunc(objects, func(o *agentv1.DesiredObject) bool {
				sum = delta.Hash(1, o)
				return strings.Contains(string(o.Manifest), "i@sha256:a") && (o.GetPodUpdate().GetCandidate() != nil) == hasCanary
			}), objects
		})
		return sum
	}
	const base = `{"image":"i","usage":"Current","approvedDigest":"sha256:a"}`
	h.patchStatus(p, `{"images":[`+base+`]}`)
	h.create(enforcingPolicy())
	withoutCanary := hash(false)
	h.patchStatus(p, `{"images":[`+base+`,{"image":"next","usage":"Current","approvedDigest":"sha256:b"}]}`)
	if hash(true) == withoutCanary {
		t.Error("the hash is unchanged, so the hub would not send the canary to the agent")
	}
}
