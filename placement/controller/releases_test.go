package controller_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func (h *hub) patch(object client.Object, patch string) {
	h.t.Helper()
	if err := h.client.Patch(h.t.Context(), object, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
		h.t.Fatal(err)
	}
}

// released waits until the reason or message of the condition Released contains a text, while some clusters report health.
func (h *hub) released(text string, healthy ...string) {
	h.t.Helper()
	h.within("the condition Released says "+text, func() (bool, any) {
		for _, cluster := range healthy {
			h.report(cluster)
		}
		c := meta.FindStatusCondition(h.placement("ledger").Status.Conditions, v1alpha1.ConditionReleased)
		return c != nil && strings.Contains(c.Reason+" "+c.Message, text), c
	})
}

// releasedRevision waits until all clusters have a revision. The healthy clusters keep reporting meanwhile.
func (h *hub) releasedRevision(revision int64, healthy ...string) {
	h.t.Helper()
	h.within(fmt.Sprint("the release of revision ", revision), func() (bool, any) {
		for _, cluster := range healthy {
			h.report(cluster)
		}
		s := h.placement("ledger").Status
		c := meta.FindStatusCondition(s.Conditions, v1alpha1.ConditionReleased)
		return c != nil && c.Reason == "Released" && s.Release != nil && s.Release.StableRevision == revision, s
	})
}

// deploys waits until a cluster's Deployment has a replica count and an image, for current and for older agents.
func (h *hub) deploys(cluster, want string) {
	h.t.Helper()
	h.within(cluster+" deploys "+want, func() (bool, any) {
		var got []string
		for _, o := range append(h.states.State(cluster).Objects, h.states.WholeState(cluster).Objects...) {
			if d := (appsv1.Deployment{}); o.Key.Name == "api" && json.Unmarshal(o.Manifest, &d) == nil {
				got = append(got, fmt.Sprint(*d.Spec.Replicas, " ", d.Spec.Template.Spec.Containers[0].Image))
			}
		}
		return len(got) == 2 && got[0] == want && got[1] == want, got
	})
}

func TestAReleaseOutlastsALeaderAndACenter(t *testing.T) {
	h := newHub(t)
	var upgraded atomic.Bool
	h.canStage = upgraded.Load
	stop := h.start()
	h.cluster("n1", "north")
	h.cluster("n2", "north")
	p := ledger()
	p.Spec.WhenLost, p.Spec.Release = v1alpha1.WhenLostMove, &v1alpha1.ReleasePolicy{DebounceSeconds: 1, MinHealthySeconds: 1}
	h.create(api(4))
	h.create(p)
	h.released("a version without staged releases")
	upgraded.Store(true)
	h.create(settings("old"))
	h.releasedRevision(1, "n1", "n2")

	stop()
	h.patch(api(4), `{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"next"}]}}}}`)
	h.create(settings("new"))
	if err := h.client.Delete(t.Context(), settings("old")); err != nil {
		t.Fatal(err)
	}
	h.writes.failing.Store(true)
	stop = h.start()
	h.released("revision 2 is not healthy in cluster n1") // its report is about revision 1
	h.state("n1", "new old api", "")                      // Old pods may still need the removed ConfigMap.
	h.state("n2", "old api", "")
	h.deploys("n1", "2 next")
	h.deploys("n2", "2 i")

	// The failover, scaling and a new cluster do not wait for the paused release.
	stop()
	h.lease("n1", metav1.ConditionFalse)
	h.start()
	h.released("ReleasePaused")
	h.deploys("n2", "4 i")
	h.patch(api(4), `{"spec":{"replicas":6}}`)
	h.cluster("n3", "north")
	h.deploys("n3", "3 i")
	h.state("n3", "old api", "")
	h.writes.failing.Store(false)
	h.lease("n1", metav1.ConditionTrue)
	h.deploys("n1", "2 next")
	h.releasedRevision(2, "n1", "n2", "n3")
	h.state("n3", "new api", "")

	for _, name := range []string{"large", "larger"} {
		large := settings(name)
		large.BinaryData = map[string][]byte{"random": make([]byte, 600<<10)}
		_, _ = rand.Read(large.BinaryData["random"]) // it never fails
		h.create(large)
	}
	h.released("Split it into several Placements")
	h.patch(api(4), `{"spec":{"replicas":3}}`)
	h.deploys("n1", "1 next")
	h.state("n1", "new api", "")

	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Release = nil })
	h.state("n1", "large larger new api", "")
	h.within("the revisions are deleted", func() (bool, any) {
		var secrets corev1.SecretList
		err := h.client.List(t.Context(), &secrets, client.InNamespace("pay"))
		return err == nil && len(secrets.Items) == 0, len(secrets.Items)
	})
}
