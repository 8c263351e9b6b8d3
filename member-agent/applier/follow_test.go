package applier

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/proto/agent/delta"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// followed plays the hub member that is followed.
type followed struct {
	t       *testing.T
	applier *Applier
	held    delta.Digest
}

func (m *followed) sends(orders *agentv1.DesiredState, withdrawn ...*agentv1.ObjectKey) {
	m.t.Helper()
	for _, key := range withdrawn {
		m.held.Set(delta.IDOf(key), 0)
	}
	for _, o := range delta.Orders(orders) {
		m.held.Set(delta.IDOf(o.GetKey()), delta.Hash(1, o))
	}
	orders.Fleet = "ours"
	if !m.applier.Change(&agentv1.DesiredChanges{Orders: orders, Withdrawn: withdrawn, Digest: m.held.Sum()}) {
		m.t.Error("the digests differ")
	}
	<-time.After(2 * time.Minute) // of the bubble's clock
	synctest.Wait()
}

func following(t *testing.T, cluster *memory, seen Seen, story func(*followed)) {
	t.Helper()
	drive(t, cluster, seen, func(a *Applier, _ func()) { story(&followed{t: t, applier: a}) })
}

// versioned is the order for object a, of a template with that UID and version.
func versioned(kind, uid string, revision, version int64) *agentv1.DesiredObject {
	o, object := wish("a", revision), &unstructured.Unstructured{}
	_ = object.UnmarshalJSON(o.Manifest)
	if o.Version, o.Content, o.Key.Kind = version, uint64(version), kind; kind == "Job" {
		o.Key.ApiVersion = "batch/v1"
	}
	object.SetGroupVersionKind(schema.FromAPIVersionAndKind(o.Key.ApiVersion, kind))
	object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{
		v1alpha1.AnnotationTemplateUID: uid, v1alpha1.AnnotationTemplateDigest: fmt.Sprintf("%x", version), v1alpha1.AnnotationPlacement: o.Placement,
	}))
	o.Manifest, _ = object.MarshalJSON()
	return o
}

func TestALostChangeIsNoticedAndAWithdrawalDeletesNothing(t *testing.T) {
	cluster := newMemory()
	following(t, cluster, Seen{}, func(m *followed) {
		m.sends(state(1, 10, wish("a", 8), wish("b", 8)))
		if m.sends(state(1, 11), key("a")); len(m.applier.Status().GetObjects()) != 1 {
			t.Errorf("reported: %v", m.applier.Status())
		}
		m.held.Set(delta.IDOf(key("lost")), 7)
		if m.applier.Change(&agentv1.DesiredChanges{Orders: state(1, 12, grave("b", 12)), Digest: m.held.Sum()}) {
			t.Error("a copy that lacks an order passes for the member's")
		}
		synctest.Wait()
	})
	if got := cluster.names(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("left %v", got)
	}
}

func TestAMemberThatIsBehindBringsNothingBack(t *testing.T) {
	cluster := newMemory()
	following(t, cluster, Seen{1, 20}, func(m *followed) {
		m.sends(state(1, 10, wish("buried-since", 8), versioned("ConfigMap", "one", 8, 30)))
		m.sends(state(1, 20), key("buried-since"))
		m.sends(state(1, 20, versioned("ConfigMap", "one", 8, 25)))
	})
	following(t, cluster, Seen{}, func(m *followed) { m.sends(state(1, 20, versioned("ConfigMap", "one", 8, 25))) })
	if got := cluster.names(); !slices.Equal(got, []string{"a"}) || cluster.applied != 1 {
		t.Errorf("%d applies have made %v", cluster.applied, got)
	}
}

func TestAReplicaThatIsActiveAgainWaitsForAMember(t *testing.T) {
	cluster := newMemory()
	following(t, cluster, Seen{}, func(m *followed) {
		m.sends(state(1, 10, wish("a", 8), wish("b", 8)))
		m.applier.SetActive(false)
		cluster.disturb("a", nil) // buried by the other replica
		cluster.disturb("b", nil) // deleted by a person
		m.applier.SetActive(true)
		synctest.Wait()
		m.sends(state(1, 12), key("a"))
	})
	if got := cluster.names(); !slices.Equal(got, []string{"b"}) {
		t.Errorf("made again: %v", got)
	}
}

// C27
func TestATemplateThatIsMadeAnewIsANewObject(t *testing.T) {
	for _, test := range []struct {
		kind      string
		replaces  bool
		deletions int
	}{{"ConfigMap", true, 1}, {"ConfigMap", false, 0}, {"PersistentVolumeClaim", true, 0}} {
		cluster := newMemory()
		following(t, cluster, Seen{}, func(m *followed) {
			m.sends(state(1, 10, versioned(test.kind, "one", 8, 7)))
			second := versioned(test.kind, "two", 12, 11)
			second.Replaces = test.replaces
			if m.sends(state(1, 12, second)); !m.applier.Status().GetObjects()[0].GetApplied() || len(cluster.removed) != test.deletions {
				t.Errorf("%+v: deleted %v, reported %v", test, cluster.removed, m.applier.Status())
			}
		})
	}
}

// C5
func TestAJobIsMadeOnceAlsoByTheNextAgent(t *testing.T) {
	cluster, job := newMemory(), versioned("Job", "one", 8, 7)
	following(t, cluster, Seen{}, func(m *followed) { m.sends(state(1, 10, job)) })
	delete(cluster.objects, identityOf(job.Key))
	following(t, cluster, Seen{}, func(m *followed) {
		if m.sends(state(1, 10, job)); slices.Contains(cluster.names(), "a") || !m.applier.Status().GetObjects()[0].GetHealthy() {
			t.Errorf("the cluster has %v, and reports %v", cluster.names(), m.applier.Status())
		}
		if m.sends(state(1, 12, versioned("Job", "two", 12, 11))); !slices.Contains(cluster.names(), "a") {
			t.Error("the Job of a new template was not made")
		}
		if m.sends(state(1, 14, &agentv1.Burial{Key: job.Key, Revision: 14, Tombstone: "pay/a"})); len(cluster.names()) > 0 {
			t.Errorf("the burial has left %v", cluster.names())
		}
	})
}

// A status in the hub gives a template a new version, and members may have rendered any of them.
func TestAnotherVersionOfTheSameContentWritesNothing(t *testing.T) {
	cluster := newMemory()
	for _, version := range []int64{30, 35, 25} {
		following(t, cluster, Seen{}, func(m *followed) {
			o := versioned("ConfigMap", "one", 8, 20)
			o.Version = version
			if m.sends(state(1, 10, o)); cluster.applied != 1 || !m.applier.Status().GetObjects()[0].GetApplied() {
				t.Errorf("version %d: %d applies, reported %v", version, cluster.applied, m.applier.Status())
			}
		})
	}
}
