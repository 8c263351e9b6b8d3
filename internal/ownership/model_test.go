package ownership

import (
	"fmt"
	"maps"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"pgregory.net/rapid"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// thing is one object in a cluster, with what an API server keeps of it.
type thing struct {
	kind string
	// writer has written the labels last.
	managedBy, adopt, writer string
	annotations              map[string]string
	content                  string
}

func (o thing) object() *unstructured.Unstructured {
	u := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "ConfigMap"}}
	if o.kind != "" {
		u.SetKind(o.kind)
	}
	labels, fields := map[string]string{}, `{}`
	if o.managedBy != "" {
		labels[v1alpha1.LabelManagedBy] = o.managedBy
		fields = `{"f:metadata":{"f:labels":{"f:` + v1alpha1.LabelManagedBy + `":{}}}}`
	}
	if o.adopt != "" {
		labels[v1alpha1.LabelAdopt] = o.adopt
	}
	u.SetLabels(labels)
	u.SetAnnotations(maps.Clone(o.annotations))
	if o.writer != "" {
		u.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: o.writer, FieldsV1: metav1.NewFieldsV1(fields)}})
	}
	return u
}

// world is one name in one cluster, two fleets that may want it, and what people did.
type world struct {
	t    *rapid.T
	live *thing
	// maker has made the object that is there: a fleet, or a person.
	maker string
	// given are the fleets that people let have this object now.
	given map[string]bool
}

func (w *world) agent(fleet string, order Order) Act {
	var facts *Facts
	if w.live != nil {
		facts = Read(w.live.object(), fleet)
	}
	decision := Decide(order, facts)
	theirs := w.maker != fleet && !w.given[fleet]
	switch decision.Act {
	case Create:
		w.live, w.maker, w.given = &thing{kind: w.kind(), writer: v1alpha1.FieldManager}, fleet, map[string]bool{}
		w.mark(fleet, v1alpha1.ManagedByTripod)
	case Apply, Adopt:
		if theirs {
			w.t.Fatalf("fleet %s changes what %s has made: %s", fleet, w.maker, decision.Why)
		}
		managedBy := w.live.managedBy
		if decision.Act == Adopt {
			managedBy = v1alpha1.ManagedByAdopted
		}
		w.mark(fleet, managedBy)
	case Delete:
		if theirs {
			w.t.Fatalf("fleet %s deletes what %s has made: %s", fleet, w.maker, decision.Why)
		}
		if order != BuryWithData && (w.live.kind == "PersistentVolumeClaim" || w.maker != fleet) {
			w.t.Fatalf("fleet %s deletes a %s that %s has made, and nobody asked for that", fleet, w.live.kind, w.maker)
		}
		w.live = nil
	}
	return decision.Act
}

// mark is an apply: the API server notes who has written the labels.
func (w *world) mark(fleet, managedBy string) {
	w.live.managedBy, w.live.writer, w.live.content = managedBy, v1alpha1.FieldManager, fleet
	w.live.annotations = map[string]string{v1alpha1.AnnotationFleet: fleet}
}

func (w *world) kind() string {
	return rapid.SampledFrom([]string{"ConfigMap", "PersistentVolumeClaim"}).Draw(w.t, "kind")
}

// person does one of the things that people do in a cluster.
func (w *world) person() {
	acts := map[string]func(){
		"makes an object": func() {
			if w.live == nil {
				w.live, w.maker, w.given = &thing{kind: w.kind(), writer: "kubectl-create", content: "person"}, "a person", map[string]bool{}
			}
		},
		"deletes it and makes it anew from a copy": func() {
			if w.live != nil {
				w.live.writer, w.maker, w.given = "kubectl-replace", "a person", map[string]bool{}
				w.lets(w.live.adopt)
			}
		},
		"deletes it": func() { w.live = nil },
	}
	for _, value := range []string{"", "true", "a", "b"} {
		acts[fmt.Sprintf("sets the label adopt to %q", value)] = func() {
			if w.live != nil {
				w.live.adopt = value
				w.lets(value)
			}
		}
	}
	acts[rapid.SampledFrom([]string{
		"makes an object", "deletes it and makes it anew from a copy", "deletes it",
		`sets the label adopt to ""`, `sets the label adopt to "true"`, `sets the label adopt to "a"`, `sets the label adopt to "b"`,
	}).Draw(w.t, "a person")]()
}

func (w *world) lets(value string) {
	for _, fleet := range []string{"a", "b"} {
		w.given[fleet] = value == fleet || value == "true"
	}
}

// Whatever people and two fleets do, and in whatever order: what a person has made is
// changed and deleted only after a person allowed it, data goes only when that was asked
// for, and fleets that want the same object do not take turns.
func TestNobodyLosesWhatIsTheirs(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &world{t: t, given: map[string]bool{}}
		fleets, orders := rapid.SampledFrom([]string{"a", "b"}), rapid.SampledFrom([]Order{Place, Place, Bury, BuryWithData})
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "a person acts") {
				w.person()
			} else {
				w.agent(fleets.Draw(t, "fleet"), orders.Draw(t, "order"))
			}
		}
		// Left alone, and wanted by both, the object soon has one owner.
		for range 2 {
			w.agent("a", Place)
			w.agent("b", Place)
		}
		settled := w.live.content
		for range 3 {
			w.agent("a", Place)
			if w.agent("b", Place); w.live.content != settled {
				t.Fatalf("the fleets take turns: %s had it, now %s", settled, w.live.content)
			}
		}
	})
}
