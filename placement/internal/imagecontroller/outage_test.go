package imagecontroller

import (
	"fmt"
	"testing"

	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/readiness/images"
	"tripod.dev/tripod/placement"
)

func TestAnImageIsAtRiskIfAnOutageElsewhereTakesItsRegistry(t *testing.T) {
	const available, pulled, mirror = v1alpha1.ImageAvailable, v1alpha1.ImagePulled, "centers: [n1], mirrors: [{host: m.test, centers: [s1]"
	for name, test := range map[string]struct {
		registry, container string
		state               v1alpha1.ImageState
		want                string
	}{
		"in the cluster's own center":     {"centers: [s1]", "image: a.test/x:1", available, "Available false"},
		"outside the fleet":               {"centers: [internet]", "image: a.test/x:1", available, "Available false"},
		"in another center":               {"centers: [n1]", "image: a.test/x:1", available, "AtRisk false"},
		"in both centers of a region":     {"centers: [n1, n2]", "image: a.test/x:1", available, "AtRisk false"},
		"in both regions":                 {"centers: [n1, s2]", "image: a.test/x:1", available, "Available false"},
		"at an unknown place":             {"", "image: a.test/x:1", available, "Available true"},
		"pulled ahead":                    {"centers: [n1]", "image: a.test/x:1", pulled, "Pulled false"},
		"pulled from an unknown place":    {"", "image: a.test/x:1", pulled, "Pulled false"},
		"pulled, but pulled again":        {"centers: [n1]", "image: a.test/x:1, imagePullPolicy: Always", pulled, "AtRisk false"},
		"without a tag":                   {"centers: [n1]", "image: a.test/x", pulled, "AtRisk false"},
		"latest, but only if not present": {"centers: [n1]", "image: a.test/x:latest, imagePullPolicy: IfNotPresent", pulled, "Pulled false"},
		"a local replica":                 {mirror + "}]", "image: a.test/x:latest", available, "Available false"},
		"a local cache of a lost origin":  {mirror + ", kind: ProxyCache}]", "image: a.test/x:1", available, "AtRisk false"},
	} {
		var policy v1alpha1.ImagePolicy
		var pod map[string]any
		for text, into := range map[string]any{"spec: {registries: [{host: a.test, " + test.registry + "}]}": &policy, "containers: [{" + test.container + "}]": &pod} {
			if err := yaml.UnmarshalStrict([]byte(text), into); err != nil {
				t.Fatal(err)
			}
		}
		o := observer{gate: images.Gate{Policies: images.Policies{&policy}}, regionOf: map[string]string{"n1": "n", "n2": "n", "s1": "s", "s2": "s"}}
		field := images.Fields(pod)[0]
		r := o.afterOutage(field.Image, use{cluster: placement.Cluster{Center: "s1"}, pullsAlways: field.PullsAlways()}, images.Response{State: test.state})
		if got := fmt.Sprint(r.State, " ", r.unlocated); got != test.want {
			t.Errorf("%s: got %s (%s), want %s", name, got, r.Message, test.want)
		}
	}
}
