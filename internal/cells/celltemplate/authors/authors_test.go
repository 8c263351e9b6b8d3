package authors

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

var key = Key("test")

// writtenByAnn has a literal record, because stored signatures must remain valid after an upgrade.
func writtenByAnn() *v1alpha1.KeySpace {
	return &v1alpha1.KeySpace{
		ObjectMeta: metav1.ObjectMeta{Namespace: "pay", Name: "users",
			Annotations: map[string]string{Annotation: `{"users":[{"name":"ann"}],"signature":"VIS9XA+nP8IcO/sx95kofiVwVSfCbsKZ4rCKVDTqycM="}`}},
		Spec: v1alpha1.KeySpaceSpec{Cells: []v1alpha1.Cell{{Name: "a"}},
			Template: &v1alpha1.CellTemplate{Objects: []runtime.RawExtension{{Raw: []byte(`{"kind": "Service"}`)}}}},
	}
}

func TestAWriteWithoutAdmissionHasNoAuthor(t *testing.T) {
	for name, edit := range map[string]func(*v1alpha1.KeySpace){
		"author": func(k *v1alpha1.KeySpace) {
			k.Annotations[Annotation] = strings.Replace(k.Annotations[Annotation], "ann", "root", 1)
		},
		"template":  func(k *v1alpha1.KeySpace) { k.Spec.Template.Objects[0].Raw = []byte(`{"kind":"Role"}`) },
		"values":    func(k *v1alpha1.KeySpace) { k.Spec.Cells[0].Values = map[string]string{"image": "other"} },
		"namespace": func(k *v1alpha1.KeySpace) { k.Namespace = "other" },
	} {
		k := writtenByAnn()
		if edit(k); key.Authors(k) != nil {
			t.Errorf("the record is still valid after a change of the %s", name)
		}
	}
}

func TestAuthorsAfterAnEdit(t *testing.T) {
	for name, test := range map[string]struct {
		applied metav1.ConditionStatus
		cell    v1alpha1.Cell
		want    string
	}{
		"draining a cell keeps the author":   {metav1.ConditionTrue, v1alpha1.Cell{Name: "a", Role: v1alpha1.CellDraining}, "ann"},
		"a new cell replaces the author":     {metav1.ConditionTrue, v1alpha1.Cell{Name: "b"}, "bob"},
		"an unapplied edit keeps its author": {metav1.ConditionFalse, v1alpha1.Cell{Name: "b"}, "ann bob"},
	} {
		before, after := writtenByAnn(), writtenByAnn()
		before.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionTemplateApplied, Status: test.applied}}
		after.Spec.Cells[0] = test.cell
		after.Annotations[Annotation] = key.Record(before, after, User{UserName: "bob"})
		var got []string
		for _, user := range key.Authors(after) {
			got = append(got, user.UserName)
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: the authors are %v, want %s", name, got, test.want)
		}
	}
}
