package routestatus

import (
	_ "embed"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

//go:embed testdata/cases.yaml
var sharedCases []byte

func TestSummaries(t *testing.T) {
	var cases map[string]struct {
		v1alpha1.GlobalService
		Want []string `json:"want"`
	}
	if err := yaml.UnmarshalStrict(sharedCases, &cases); err != nil {
		t.Fatal(err)
	}
	for name, c := range cases {
		s := Summarize(&c.GlobalService)
		got := []string{fmt.Sprintf("%s %d", s.State, len(s.Problems))}
		for _, f := range s.Flows {
			line := f.Entry + " " + f.Match
			if f.Outdated {
				line += " outdated"
			}
			for _, d := range f.Destinations {
				line += fmt.Sprintf(" %s=%g", d.Cluster, d.Percent)
			}
			for _, e := range f.Excluded {
				line += fmt.Sprintf(" %s:%s", e.Cluster, e.Reason)
			}
			got = append(got, line)
		}
		if diff := cmp.Diff(c.Want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
