package controller_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func (h *hub) requestRelease(number int64) {
	h.t.Helper()
	request := fmt.Sprintf(`{"id":%q,"revision":%d,"skipUnavailable":true}`, rand.Text(), number)
	h.patch(ledger(), fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, v1alpha1.AnnotationReleaseRequest, request))
}

func (h *hub) deleteObject(object client.Object) {
	h.t.Helper()
	if err := h.client.Delete(h.t.Context(), object); err != nil {
		h.t.Fatal(err)
	}
}

// delivers waits until a manifest for cluster n1 contains a text.
func (h *hub) delivers(text string) {
	h.t.Helper()
	h.within("n1 gets "+text, func() (bool, any) {
		objects := h.states.State("n1").Objects
		return slices.ContainsFunc(objects, func(o *agentv1.DesiredObject) bool { return strings.Contains(string(o.Manifest), text) }), objects
	})
}

// buries reports that cluster n1 is healthy, until it is told to delete an object.
func (h *hub) buries(name string) {
	h.t.Helper()
	h.within("n1 deletes "+name, func() (bool, any) {
		burials := h.states.State("n1").Burials
		found := slices.ContainsFunc(burials, func(b *agentv1.Burial) bool { return b.Key.Name == name })
		if !found {
			h.report("n1", func(s *agentv1.AppliedStatus) { s.Buried = nil })
		}
		return found, burials
	})
}

func TestARollbackChangesOnlyWhatWasStaged(t *testing.T) {
	exhaustive.Only(t)
	h := newHub(t)
	stop := h.start()
	h.cluster("n1", "north")
	credentials := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db-credentials"}}
	p, other, inherited := ledger(), ledger(), settings("inherited")
	p.Spec.Resources = append(p.Spec.Resources, v1alpha1.ResourceSelector{APIVersion: "v1", Kind: "Secret", Name: credentials.Name})
	p.Spec.WhenRemoved = v1alpha1.WhenRemovedDeleteAll
	p.Spec.Release = &v1alpha1.ReleasePolicy{Trigger: v1alpha1.ReleaseManual, DebounceSeconds: 1, MinHealthySeconds: 1}
	other.Name, other.Spec.Resources, inherited.Labels["app"] = "other", other.Spec.Resources[1:], "other"
	other.Spec.Resources[0].LabelSelector.MatchLabels["app"] = "other"
	for _, object := range []client.Object{api(1), credentials, settings("moved"), inherited, p, other} {
		h.create(object)
	}
	h.releasedRevision(1)

	// The credentials change while they are exempt, and two ConfigMaps change their owner.
	d := &v1alpha1.Dataset{ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "db"},
		Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: "n1"}, {Cluster: "n2"}}}}
	h.create(d)
	h.patch(credentials, `{"metadata":{"labels":{"password":"rotated"}}}`)
	h.patch(settings("moved"), `{"metadata":{"labels":{"app":"other"}},"data":{"k":"handed-over"}}`)
	h.delivers("rotated")
	h.delivers("handed-over")
	h.released("AwaitingRelease")
	h.deleteObject(d)
	h.deleteObject(settings("moved"))
	h.patch(inherited, `{"metadata":{"labels":{"app":"ledger"}},"data":{"k":"baseline"}}`)
	h.create(settings("added"))
	h.requestRelease(0)
	h.released("is not healthy in cluster n1") // a connected cluster without a report is not skipped
	h.released("is released", "n1")
	h.state("n1", "added inherited api db-credentials", "")

	// The rollback deploys no unreleased edit, gives up no data, and ignores unchanged objects that are unhealthy.
	h.patch(inherited, `{"metadata":{"annotations":{"helm.sh/hook":"pre-install"}},"data":{"k":"unreleased"}}`)
	h.deleteObject(settings("added"))
	h.requestRelease(1)
	h.buries("added")
	if s := h.state("n1", "inherited api db-credentials", "added"); s.Burials[0].Data {
		t.Error("the rollback deletes data")
	}
	h.within("the rollback succeeds", func() (bool, any) {
		h.report("n1", func(s *agentv1.AppliedStatus) { s.Objects[len(s.Objects)-1].Healthy = false })
		s := h.placement("ledger").Status.Release
		return s.StableRevision == 1, s
	})
	h.delivers("rotated")
	h.delivers("baseline")

	h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Resources[0].APIVersion = "unknown.example.com/v1" })
	h.released("ReleaseBlocked")
	h.tombstones()
	stop()
	h.withholdsUncommittedDeletions()
}

// withholdsUncommittedDeletions acts as a leader that dies before its status write. The second tombstone shows that the first has arrived.
func (h *hub) withholdsUncommittedDeletions() {
	for _, name := range []string{"inherited", "marker"} {
		h.create(&v1alpha1.Tombstone{ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: name}, Spec: v1alpha1.TombstoneSpec{
			Object:   v1alpha1.TemplateReference{APIVersion: "v1", Kind: "ConfigMap", Namespace: "pay", Name: name},
			Clusters: []string{"n1"}, Reason: "test", Placement: "pay/ledger", Revision: 1 << 40,
		}})
	}
	h.state("n1", "inherited api db-credentials", "marker")
}
