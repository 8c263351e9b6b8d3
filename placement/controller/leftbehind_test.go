package controller_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
	"tripod.dev/tripod/test/exhaustive"
)

func claim(name string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: name},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}},
		},
	}
}

// withData is a placement of the ledger and of its claim.
func withData(name string) *v1alpha1.Placement {
	p := ledger()
	p.Name = name
	p.Spec.Resources = append(p.Spec.Resources, v1alpha1.ResourceSelector{APIVersion: "v1", Kind: "PersistentVolumeClaim", Name: "data"})
	return p
}

// leftBehind waits until the placement lists what it has left, such as "data@n1".
func (h *hub) leftBehind(name, want string) string {
	h.t.Helper()
	message := ""
	h.within(fmt.Sprintf("placement %s has left %q behind", name, want), func() (bool, any) {
		p := h.placement(name)
		var got []string
		for _, o := range p.Status.LeftBehind {
			got = append(got, o.Object.Name+"@"+o.Cluster)
		}
		slices.Sort(got)
		condition := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionLeftBehind)
		if condition != nil {
			message = condition.Message
		}
		return strings.Join(got, " ") == want && (condition == nil) == (want == ""), p.Status
	})
	return message
}

func (h *hub) remove(obj client.Object) {
	h.t.Helper()
	if err := h.client.Delete(h.t.Context(), obj); err != nil {
		h.t.Fatal(err)
	}
	h.within(obj.GetName()+" is gone", func() (bool, any) {
		err := h.client.Get(h.t.Context(), client.ObjectKeyFromObject(obj), obj)
		return apierrors.IsNotFound(err), err
	})
}

// release takes away the finalizer that Kubernetes puts on claims in a cluster, and the
// hub does not.
func (h *hub) release(c *corev1.PersistentVolumeClaim) {
	h.t.Helper()
	if err := h.client.Get(h.t.Context(), client.ObjectKeyFromObject(c), c); err != nil {
		h.t.Fatal(err)
	}
	c.Finalizers = nil
	if err := h.client.Update(h.t.Context(), c); err != nil {
		h.t.Fatal(err)
	}
}

func TestWhatHoldsDataIsLeftBehind(t *testing.T) {
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	h.cluster("n2", "north")
	h.create(api(4))
	h.create(claim("data"))
	h.create(withData("ledger"))
	h.shares("ledger", "n1=2 n2=2")

	t.Run("in a cluster that is no longer selected", func(t *testing.T) {
		h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Clusters = v1alpha1.ClusterSelector{Names: []string{"n1"}} })
		h.tombstones("api@n2")
		if message := h.leftBehind("ledger", "data@n2"); !strings.Contains(message, "PersistentVolumeClaim data in cluster n2 holds data") ||
			!strings.Contains(message, "kubectl --context n2 -n pay delete persistentvolumeclaim data") {
			t.Errorf("told as %s", message)
		}
		if update := h.state("n2", "", "api"); len(update.Left) != 1 || update.Left[0].Key.Name != "data" {
			t.Errorf("n2 is not asked about it: %v", update)
		}
		h.report("n2")
		h.tombstones()
		h.leftBehind("ledger", "data@n2")
	})
	t.Run("until it is placed there again", func(t *testing.T) {
		h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Clusters = v1alpha1.ClusterSelector{} })
		h.leftBehind("ledger", "")
		h.state("n2", "api data", "")
	})
	t.Run("or a person deleted it there", func(t *testing.T) {
		h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Clusters = v1alpha1.ClusterSelector{Names: []string{"n1"}} })
		h.leftBehind("ledger", "data@n2")
		h.within("n2 is asked about it", func() (bool, any) { s := h.states.State("n2"); return len(s.Left) == 1, s })
		h.report("n2", func(s *agentv1.AppliedStatus) { s.Left[0].There = false })
		h.leftBehind("ledger", "")
	})
	t.Run("when the agent finds a reason that the hub cannot see", func(t *testing.T) {
		h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Clusters = v1alpha1.ClusterSelector{} })
		h.state("n2", "api data", "")
		h.edit("ledger", func(s *v1alpha1.PlacementSpec) { s.Clusters = v1alpha1.ClusterSelector{Names: []string{"n1"}} })
		update := h.state("n2", "", "api")
		h.report("n2", func(s *agentv1.AppliedStatus) {
			s.Left = append(s.Left,
				&agentv1.LeftObject{Key: update.Burials[0].Key, Tombstone: update.Burials[0].Tombstone, There: true, Reason: "existed in the cluster before Tripod managed it"})
		})
		h.tombstones()
		if message := h.leftBehind("ledger", "api@n2 data@n2"); !strings.Contains(message, "existed in the cluster before Tripod managed it") {
			t.Errorf("told as %s", message)
		}
	})
	t.Run("when the placement goes, which an event tells", func(t *testing.T) {
		h.remove(withData("ledger"))
		h.tombstones("api@n1")
		h.within("an event names the claim", func() (bool, any) {
			events := &corev1.EventList{}
			err := h.client.List(t.Context(), events, client.InNamespace("pay"))
			return slices.ContainsFunc(events.Items, func(e corev1.Event) bool {
				return e.Reason == "LeftBehind" && strings.Contains(e.Message, "PersistentVolumeClaim data in cluster n1 holds data")
			}), err
		})
	})
}

func TestWhatBecomesOfItIsChosen(t *testing.T) {
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	kept := settings("kept")
	kept.Annotations = map[string]string{"helm.sh/resource-policy": "keep"}
	h.create(kept)
	h.create(settings("plain"))
	h.create(claim("data"))

	t.Run("a template that says so keeps its object, also when it is gone itself", func(t *testing.T) {
		h.create(withData("first"))
		h.state("n1", "kept plain data", "")
		h.remove(settings("kept"))
		h.leftBehind("first", "kept@n1")
		h.remove(settings("plain"))
		h.tombstones("plain@n1")
		h.state("n1", "data", "plain")
		h.report("n1")
		h.tombstones()
	})
	t.Run("all data may be deleted", func(t *testing.T) {
		h.edit("first", func(s *v1alpha1.PlacementSpec) { s.WhenRemoved = v1alpha1.WhenRemovedDeleteAll })
		h.release(claim("data"))
		h.remove(withData("first"))
		if made := h.tombstones("data@n1"); made[0].Spec.Data != v1alpha1.RetentionDelete {
			t.Errorf("the tombstone does not say that data was given up: %+v", made[0].Spec)
		}
		if update := h.state("n1", "", "data"); !update.Burials[0].Data {
			t.Errorf("nor is the agent told: %v", update)
		}
		h.report("n1")
		h.tombstones()
	})
	t.Run("all may be left", func(t *testing.T) {
		all := withData("second")
		all.Spec.WhenRemoved = v1alpha1.WhenRemovedKeepAll
		h.create(all)
		h.create(api(2))
		h.state("n1", "api data", "")
		h.remove(all)
		h.state("n1", "", "")
		h.tombstones()
	})
	t.Run("what a released hub ordered of a claim is taken back", func(t *testing.T) {
		ordered := &v1alpha1.Tombstone{
			ObjectMeta: metav1.ObjectMeta{Namespace: v1alpha1.NamespaceSystem, Name: "released"},
			Spec: v1alpha1.TombstoneSpec{
				Object:   v1alpha1.TemplateReference{APIVersion: "v1", Kind: "PersistentVolumeClaim", Namespace: "pay", Name: "data"},
				Clusters: []string{"n1"}, Placement: "pay/first", Revision: 1,
			},
		}
		h.create(ordered)
		if update := h.states.State("n1"); len(update.Burials) > 0 {
			t.Errorf("the agent is told to delete it: %v", update)
		}
		h.tombstones()
	})
}

// A placement that is renamed in Git is deleted and created, in either order.
func TestARenamedPlacementMovesNothing(t *testing.T) {
	exhaustive.Only(t)
	h := newHub(t)
	h.start()
	h.create(api(2))
	h.create(claim("data"))
	// It runs in the one cluster that there was first; there are better ones now.
	h.cluster("n2", "north")
	one := func(name string) *v1alpha1.Placement {
		p := withData(name)
		p.Spec.Spread = []v1alpha1.SpreadConstraint{{Over: v1alpha1.SpreadOverCluster, Max: 1}}
		return p
	}
	h.create(one("a"))
	h.shares("a", "n2=2")
	h.cluster("n1", "north")
	pause := func() { // as between two requests of a tool
		after := time.After(700 * time.Millisecond)
		<-after
	}
	taken := func(name string) {
		t.Helper()
		h.shares(name, "n2=2")
		h.within("n2 is told that "+name+" places both", func() (bool, any) {
			s := h.states.State("n2")
			return len(s.Objects) == 2 && s.Objects[0].Placement == "pay/"+name && s.Objects[1].Placement == "pay/"+name, s
		})
		h.tombstones()
		if s := h.states.State("n1"); len(s.Objects) > 0 {
			t.Errorf("n1 is told %v", s)
		}
	}
	watched := make(chan string, 100)
	go func() {
		defer close(watched)
		for s := range h.states.Watch(t.Context(), "n2") {
			if len(s.Burials) > 0 {
				watched <- fmt.Sprint(s.Burials)
			}
		}
	}()

	t.Run("created, then deleted", func(t *testing.T) {
		h.create(one("b"))
		pause()
		h.remove(one("a"))
		taken("b")
	})
	t.Run("deleted, then created", func(t *testing.T) {
		if err := h.client.Delete(t.Context(), one("b")); err != nil {
			t.Fatal(err)
		}
		pause()
		h.create(one("c"))
		taken("c")
		h.within("the old one is gone", func() (bool, any) { p := h.placement("b"); return p.Name == "", p })
		taken("c")
	})
	t.Run("a template that moves to another placement", func(t *testing.T) {
		h.create(func() *v1alpha1.Placement { p := one("d"); p.Spec.Resources = p.Spec.Resources[1:2]; return p }())
		h.edit("c", func(s *v1alpha1.PlacementSpec) { s.Resources = s.Resources[1:] })
		pause()
		h.edit("d", func(s *v1alpha1.PlacementSpec) { s.Resources = one("d").Spec.Resources[:1] })
		h.shares("d", "n2=2")
		h.tombstones()
	})
	select {
	case deletions := <-watched:
		t.Errorf("n2 was told to bury %s", deletions)
	default:
	}
}

func TestNamesThatAreTakenAreTold(t *testing.T) {
	h := newHub(t)
	h.start()
	h.cluster("n1", "north")
	h.create(settings("settings"))
	h.create(settings("theirs"))
	h.create(ledger())
	h.state("n1", "settings theirs", "")
	h.report("n1", func(s *agentv1.AppliedStatus) {
		s.Objects[1].Applied, s.Objects[1].Healthy = false, false
		s.Objects[1].Holder, s.Objects[1].Permit, s.Objects[1].Change = "written by kubectl-create", "true", "changes data.k"
	})
	h.within("the placement names it", func() (bool, any) {
		c := meta.FindStatusCondition(h.placement("ledger").Status.Conditions, v1alpha1.ConditionNamesTaken)
		return c != nil &&
			c.Message == "the Placement does not overwrite objects that it does not manage. "+
				"ConfigMap theirs already exists in cluster n1 (written by kubectl-create). Adopting the object changes data.k. "+
				"To let the Placement adopt (overwrite) these objects, run: kubectl --context n1 -n pay label configmap/theirs tripod.dev/adopt=true", c
	})
	h.report("n1")
	h.within("it is no longer told", func() (bool, any) {
		c := meta.FindStatusCondition(h.placement("ledger").Status.Conditions, v1alpha1.ConditionNamesTaken)
		return c == nil, c
	})
}
