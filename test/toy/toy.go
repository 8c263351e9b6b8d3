// Package toy is a whole feature, to copy from: the kind Greeting, a controller and an API method.
// hub/components_test.go adds its row and its line, and uses it through a real hub.
package toy

import (
	_ "embed"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"tripod.dev/tripod/internal/controller/component"
)

// CRD and the DeepCopy methods are written by hand here. `make generate` writes them for hub/api/v1alpha1.
//
//go:embed crd.yaml
var CRD []byte

// Component is the feature's line in hub/components.go.
var Component = component.Component{Name: "greetings", NewController: newController, API: &api}

// Greeting asks the hub to greet somebody.
type Greeting struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Name string `json:"name"`
	} `json:"spec"`
	Status struct {
		Text string `json:"text,omitempty"`
	} `json:"status"`
}

// GreetingList is a list of Greetings.
type GreetingList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata"`
	Items           []Greeting `json:"items"`
}

// DeepCopyObject implements runtime.Object.
func (g *Greeting) DeepCopyObject() runtime.Object {
	out := *g
	g.DeepCopyInto(&out.ObjectMeta)
	return &out
}

// DeepCopyObject implements runtime.Object.
func (l *GreetingList) DeepCopyObject() runtime.Object {
	out := &GreetingList{TypeMeta: l.TypeMeta, ListMeta: *l.DeepCopy()}
	for i := range l.Items {
		out.Items = append(out.Items, *l.Items[i].DeepCopyObject().(*Greeting))
	}
	return out
}
