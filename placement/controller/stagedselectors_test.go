package controller_test

import (
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/test/exhaustive"
)

const nextImage = `{"spec":{"template":{"spec":{"containers":[{"name":"c","image":"next"}]}}}}`

func manuallyStaged(name string) *v1alpha1.Placement {
	p := ledger()
	p.Name, p.Spec.Release = name, &v1alpha1.ReleasePolicy{Trigger: v1alpha1.ReleaseManual, DebounceSeconds: 1, MinHealthySeconds: 1}
	return p
}

func TestInvalidResourcesDoNotBlockARollback(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	h := newHub(t)
	stop := h.start()
	h.cluster("n1", "north")
	hook := settings("hook")
	hook.Annotations = map[string]string{"helm.sh/hook": "pre-install"}
	for _, object := range []client.Object{api(1), hook, manuallyStaged("ledger")} {
		h.create(object)
	}
	h.releasedRevision(1)
	h.patch(api(1), nextImage)
	h.requestRelease(0)
	h.deploys("n1", "1 next")

	// The selectors match nothing, and the next leader has never seen the valid ones.
	stop()
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) {
		s.Resources = []v1alpha1.ResourceSelector{{APIVersion: "unknown.example.com/v1", Kind: "Deployment", Name: "api"}}
	})
	h.start()
	h.released("ReleaseBlocked")
	if got := h.placement("ledger").Status.BlockedReleases; got != v1alpha1.BlockedNewChanges {
		t.Errorf("status.blockedReleases is %q", got)
	}
	h.requestRelease(1)
	h.deploys("n1", "1 i")
	h.tombstones() // the unstaged hook is not deleted

	// The rollback at the deadline works too.
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Release.ProgressDeadlineSeconds = 2 })
	h.requestRelease(2)
	h.within("the release fails, and no revision was added", func() (bool, any) {
		s := h.placement("ledger").Status.Release
		return s.Phase == v1alpha1.ReleaseFailed && s.LatestRevision == 2, s
	})
	h.deploys("n1", "1 i")
	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Resources = ledger().Spec.Resources })
	h.released("ReleaseFailed")
	h.state("n1", "hook api", "")
}

func TestAMovedTemplateKeepsItsReleasedVersion(t *testing.T) {
	exhaustive.Only(t)
	t.Parallel()
	h := newHub(t)
	h.handOver = time.Minute
	h.start()
	h.cluster("n1", "north")
	first, second := manuallyStaged("first"), manuallyStaged("second")
	first.Spec.Resources, second.Spec.Resources = first.Spec.Resources[:1], second.Spec.Resources[1:]
	for _, object := range []client.Object{api(1), settings("settings"), first, second} {
		h.create(object)
	}
	awaitRevision := func(name string, latest int64, templates int32) {
		t.Helper()
		h.within(name+" has stored its templates", func() (bool, any) {
			s := h.placement(name).Status
			return s.Release != nil && s.Release.LatestRevision == latest && s.Templates == templates, s
		})
		h.deploys("n1", "1 i")
	}
	awaitRevision("first", 1, 1)
	awaitRevision("second", 1, 1)
	h.patch(api(1), nextImage)
	awaitRevision("first", 2, 1)

	// The successor stores the released version as the baseline, and the edit as another revision.
	h.edit("first", func(s *v1alpha1.PlacementSpec) { s.Resources[0].Name = "none" })
	h.edit("second", func(s *v1alpha1.PlacementSpec) { s.Resources = ledger().Spec.Resources })
	awaitRevision("second", 3, 2)

	// A renamed Placement has no revision yet.
	h.deleteObject(second)
	h.create(manuallyStaged("ledger"))
	awaitRevision("ledger", 2, 2)
	h.state("n1", "settings api", "")
	h.requestRelease(2)
	h.deploys("n1", "1 next")
}
