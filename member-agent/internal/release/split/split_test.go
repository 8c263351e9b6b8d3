package split

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestReadValidatesTheAnnotation(t *testing.T) {
	for text, valid := range map[string]bool{
		`{"id":"a-1","main":"main-a-1","canary":"canary-a-2","percent":10,"header":{"name":"x-beta","value":"true"}}`: true,
		`{"id":"a-1"}`:                        true,
		`{`:                                   false,
		`{"main":"other/service"}`:            false,
		`{"percent":10}`:                      false,
		`{"canary":"canary-a","percent":101}`: false,
		`{"canary":"canary-a","header":{"name":"a","value":"b) || c"}}`: false,
	} {
		service := &corev1.Service{Spec: corev1.ServiceSpec{Selector: map[string]string{LabelServing: "true"}}}
		service.Annotations = map[string]string{AnnotationSplit: text}
		if got, err := Read(service); (err == nil) != valid || valid && got.Encode() != text || !valid && got != (Published{}) {
			t.Errorf("%s: got %+v, %v", text, got, err)
		}
	}
}

func TestTheCanaryDividesOnlyTheLocalWeight(t *testing.T) {
	for _, test := range []struct {
		percent       int
		local, remote int32
		want          string
	}{
		{0, 3, 1, "[{a false 3} {b false 1}]"},
		{10, 3, 1, "[{a false 270} {a true 30} {b false 100}]"},
		{100, 1, 1, "[{a true 100} {b false 100}]"},
		{10, maxWeight, 1, "[{a false 900000} {a true 100000} {b false 1}]"},
	} {
		destinations := []v1alpha1.RouteDestination{{Cluster: "a", Weight: test.local}, {Cluster: "b", Weight: test.remote}}
		if got := fmt.Sprint(Split{Percent: test.percent}.Shares(destinations, "a")); got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
}
