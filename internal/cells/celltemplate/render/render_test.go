package render

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// example returns the manual's KeySpace after replacing pairs of old and new text.
func example(t *testing.T, edits ...string) *v1alpha1.KeySpace {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/cell-templates.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "```yaml\n")
	text, _, _ = strings.Cut(text, "```")
	k := &v1alpha1.KeySpace{}
	if err := yaml.UnmarshalStrict([]byte(strings.NewReplacer(edits...).Replace(text)), k); err != nil {
		t.Fatal(err)
	}
	return k
}

// fleet has one center for each cluster, and the Application old, whose home is north-1.
var fleet = Fleet{
	Cluster: func(name string) *v1alpha1.Cluster {
		region, _, _ := strings.Cut(name, "-")
		return &v1alpha1.Cluster{Spec: v1alpha1.ClusterSpec{Region: region, Center: name}}
	},
	Applications: []v1alpha1.Application{{ObjectMeta: metav1.ObjectMeta{Name: "old"}, Spec: v1alpha1.ApplicationSpec{Datasets: []string{"old"}}}},
	Datasets: []v1alpha1.Dataset{{ObjectMeta: metav1.ObjectMeta{Name: "old"},
		Spec: v1alpha1.DatasetSpec{Driver: "postgresql", Members: []v1alpha1.DatasetMember{{Cluster: "north-1"}}}}},
}

func TestHomesAndStandbys(t *testing.T) {
	for name, test := range map[string]struct {
		edits  []string
		stored []v1alpha1.CellInstance
		// want has each cell's index, synchronous members and failover.acrossRegions.
		want []string
	}{
		"each center gets a cell": {want: []string{"0 north-1 north-2", "1 north-2 north-1", "2 south-1 north-1 Automatic"}},
		"an existing cell counts": {edits: []string{"ledger-c", "old, origin: Existing"}, want: []string{"0 north-2 north-1", "1 south-1 north-1 Automatic"}},
		"a later explicit home counts": {edits: []string{"ledger-c", "c, home: north-1"},
			want: []string{"0 north-2 north-1", "1 south-1 north-1 Automatic", "2 north-1 north-2"}},
		"a Global cell does not displace the others": {edits: []string{"ledger-a", "a, role: Global"},
			want: []string{"0 north-1 north-2", "1 north-1 north-2", "2 north-2 north-1"}},
		"a removed cell frees its home but not its index": {
			stored: []v1alpha1.CellInstance{{Name: "ledger-c", Home: "north-2"}, {Name: "removed", Index: 1, Home: "north-1"}},
			want:   []string{"0 north-2 north-1", "2 north-1 north-2", "3 south-1 north-1 Automatic"}},
		"explicit settings stay": {
			edits: []string{"cluster: south-1", "cluster: south-1, link: Synchronous", "{placements:", "{failover: {acrossRegions: Manual}, placements:"},
			want:  []string{"0 north-1 south-1 Manual", "1 north-2 south-1 Manual", "2 south-1 north-1 Manual"}},
	} {
		t.Run(name, func(t *testing.T) {
			k := example(t, test.edits...)
			k.Status.Instances = test.stored
			cells, _, err := Cells(k, fleet)
			var got []string
			for _, cell := range cells {
				dataset, _ := decode[v1alpha1.Dataset](cell.Objects[2])
				app, _ := decode[v1alpha1.Application](cell.Objects[3])
				text := fmt.Sprint(cell.Index, " ")
				for _, member := range dataset.Spec.Members {
					if member.Link != v1alpha1.LinkAsynchronous {
						text += member.Cluster + " "
					}
				}
				got = append(got, strings.TrimSpace(text+string(app.Spec.Failover.AcrossRegions)))
			}
			if diff := cmp.Diff(test.want, got); diff != "" {
				t.Errorf("error %v (-want +got):\n%s", err, diff)
			}
		})
	}
}

func TestValuesStayText(t *testing.T) {
	vars := variables{values: map[string]string{"n": "7", "quoted": `", "x": "${n}`}}
	got, err := vars.expand(map[string]any{"k${n}": []any{"${n}", "${{n}}", "${quoted}", "${PGDATA} ${{other}} $n", true}})
	want := map[string]any{"k7": []any{"7", int64(7), `", "x": "${n}`, "${PGDATA} ${{other}} $n", true}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("error %v (-want +got):\n%s", err, diff)
	}
}

func TestAnExplicitWALLevelStays(t *testing.T) {
	cells, _, err := Cells(example(t, "cluster: north-1", "cluster: north-1, parameters: {postgresql.conf: 'wal_level = replica'}"), fleet)
	if err != nil {
		t.Fatal(err)
	}
	dataset, _ := decode[v1alpha1.Dataset](cells[0].Objects[2])
	if m := dataset.Spec.Members; m[0].Parameters["wal_level"] != "" || m[1].Parameters["wal_level"] != "logical" {
		t.Errorf("the members are %+v", m)
	}
}

func TestInvalidTemplates(t *testing.T) {
	for want, edits := range map[string][]string{
		"objects[0] is a Secret":            {"kind: Service\n", "kind: Secret\n"},
		"twice, for the cells ledger-a":     {"${cell}-db", "db"},
		"undeclared variable":               {"${cell}-db", "${cel}-db"},
		"has no Application":                {"kind: Application", "kind: Other"},
		"needs exactly one":                 {"postgresql", "mariadb"},
		"remove metadata.namespace":         {`{name: "`, `{namespace: other, name: "`},
		"Remove metadata.ownerReferences":   {`{name: "`, `{ownerReferences: [{name: x}], name: "`},
		"has invalid metadata":              {`{name: "`, `{labels: {a: 1}, name: "`},
		"is not an integer":                 {"{{port}}", "{{cell}}"},
		"inside a string":                   {":${port}", ":${{port}}"},
		"only other cells define":           {"ledger-a", "a, values: {type: NodePort}", "NodePort", "${type}"},
		"a built-in variable has that name": {"port: 30440", "index: 1"},
		"change the cell's home":            {"ledger-a", "a, home: west-1"},
		"each with a cluster name":          {"members:", "members:\n        - null"},
	} {
		if _, _, err := Cells(example(t, edits...), Fleet{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error that says %q", err, want)
		}
	}
}
