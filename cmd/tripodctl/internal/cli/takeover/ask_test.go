package takeover

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func TestAPersonIsAskedForTheOtherClusters(t *testing.T) {
	var fleet []v1alpha1.Cluster
	for _, name := range []string{"north-1", "north-2", "south-1"} {
		fleet = append(fleet, v1alpha1.Cluster{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: v1alpha1.ClusterSpec{Region: name[:5]}})
	}
	for name, tc := range map[string]struct{ typed, chosen, shown string }{
		"names are taken in their order":    {"South-1, north-2\r\n", "south-1,north-2", "--to south-1,north-2."},
		"each link is shown":                {"north-2", "north-2", ":\n  north-2 (region north, synchronous)\n  south-1 (region south, asynchronous)\n"},
		"the database's own is refused":     {"north-1\nnorth-2\n", "north-2", `"north-1" is not in the list`},
		"a name twice is refused":           {"south-1 south-1\nsouth-1\n", "south-1", `"south-1" is named twice`},
		"an empty line chooses none":        {"\nnorth-2\n", "", "press Enter to cancel"},
		"the end of the input chooses none": {"east-1\n", "", `"east-1" is not in the list`},
	} {
		var out strings.Builder
		chosen := strings.Join(Terminal{strings.NewReader(tc.typed), &out}.clusters("north-1", fleet), ",")
		if chosen != tc.chosen || !strings.Contains(out.String(), tc.shown) {
			t.Errorf("%s: chose %q after\n%s", name, chosen, &out)
		}
	}
}
