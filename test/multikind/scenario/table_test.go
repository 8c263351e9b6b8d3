package scenario

import (
	"encoding/json"
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/validate"
)

const (
	folder        = "../../.."
	cataloguePage = folder + "/docs/scenarios.md"
)

var updateCatalogue = flag.Bool("update-catalogue", false, "write the catalogue into docs/scenarios.md")

// TestTheCatalogueIsTheSuite: what the documents name exists, and every test of the
// lab is named there, in the slice of `make test` or not.
func TestTheCatalogueIsTheSuite(t *testing.T) {
	written := labTests(t)
	named := map[string]bool{}
	for _, s := range Catalogue() {
		if (len(s.Proofs) == 0) == (s.Missing == "") {
			t.Errorf("%s %q has %d proofs and says of what is missing: %q", s.ID, s.Disaster, len(s.Proofs), s.Missing)
		}
		for _, p := range s.Proofs {
			if named[p.Test] {
				t.Errorf("%s is in the catalogue twice", p.Test)
			}
			named[p.Test] = true
			if !written[p.Test] {
				t.Errorf("the catalogue names %s, which no file has", p.Test)
			}
			if s.ID != "" && !strings.HasPrefix(p.Test, "Test"+s.ID) {
				t.Errorf("%s plays %s: its name begins with Test%s", p.Test, s.ID, s.ID)
			}
		}
	}
	for test := range written {
		if !named[test] {
			t.Errorf("%s plays in the lab and is not in the catalogue", test)
		}
	}
}

// labTests are the tests of this folder that play something in a lab: they call
// record, by themselves or by what they call.
func labTests(t *testing.T) map[string]bool {
	t.Helper()
	calls := callsOfTests(t)
	uses := map[string]bool{"record": true}
	for changed := true; changed; {
		changed = false
		for name, callees := range calls {
			if !uses[name] && slices.ContainsFunc(callees, func(c string) bool { return uses[c] }) {
				uses[name], changed = true, true
			}
		}
	}
	tests := map[string]bool{}
	for name := range uses {
		if strings.HasPrefix(name, "Test") {
			tests[name] = true
		}
	}
	return tests
}

// callsOfTests lists which functions each function of the test files calls.
func callsOfTests(t *testing.T) map[string][]string {
	t.Helper()
	files, err := filepath.Glob("*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string][]string{}
	for _, file := range files {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			function, ok := d.(*ast.FuncDecl)
			if !ok || function.Recv != nil {
				continue
			}
			name := function.Name.Name
			ast.Inspect(function.Body, func(n ast.Node) bool {
				if call, ok := n.(*ast.CallExpr); ok {
					if callee, ok := call.Fun.(*ast.Ident); ok {
						calls[name] = append(calls[name], callee.Name)
					}
				}
				return true
			})
		}
	}
	return calls
}

func TestThePageIsOfThisCatalogue(t *testing.T) {
	text, err := os.ReadFile(cataloguePage)
	if err != nil {
		t.Fatal(err)
	}
	current, err := withCatalogue(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if *updateCatalogue {
		if err := os.WriteFile(cataloguePage, []byte(current), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if current != string(text) {
		t.Errorf("docs/scenarios.md is stale: run `go test ./test/multikind/scenario -run %s -update-catalogue`", t.Name())
	}
	if _, err := withCatalogue("# A page without marks"); err == nil {
		t.Error("a page without marks was overwritten")
	}
}

func TestScenariosWithoutATopicAreListedInNumericOrder(t *testing.T) {
	got := table([]Scenario{
		{ID: "S1000", Disaster: "c", Passes: "d", variants: []variant{{"e", "f"}}, Proofs: []Proof{sometimes("TestS1000")}},
		{ID: "S999", Disaster: "a", Passes: "b", Proofs: []Proof{always("TestS999")}},
	})
	const want = `
### Other scenarios

` + "`make qualify FEATURE=other`" + ` runs these.

| # | Situation | Expected result |
|---|---|---|
| S999 † | a | b |
| S1000 | c | d |
| S1000 | e | f |
`
	if got != want {
		t.Errorf("the catalogue is\n%s\nwant\n%s", got, want)
	}
}

func TestFiguresOmitWhatWasNotMeasured(t *testing.T) {
	var lossy, unmeasured Outcome
	lossy.measure(7*time.Second, &validate.Report{Lost: 2, ReadLost: 4})
	if got, want := lossy.Figures(), "RTO 7.0 s, 2 lost, 4 read and lost, 0 duplicated, 0 by two epochs"; got != want {
		t.Errorf("the figures are %q, want %q", got, want)
	}
	if unmeasured.measure(0, nil); unmeasured.Figures() != "" {
		t.Errorf("a test that measured nothing has the figures %q", unmeasured.Figures())
	}
}

func TestTheRecorderTellsEachRoundAtOnce(t *testing.T) {
	r := Recorder{Folder: filepath.Join(t.TempDir(), "_scenarios")}
	for range 2 {
		o := Outcome{Test: "TestS1CenterLosesPower", Round: r.Round("TestS1CenterLosesPower"), Passed: true}
		o.measure(5*time.Second, &validate.Report{})
		if err := r.Add(o); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(filepath.Join(r.Folder, "result.json"))
	if err != nil {
		t.Fatal(err)
	}
	var got []map[string]any
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	if len(got) != 2 || got[1]["round"] != 2.0 {
		t.Fatalf("the file has %v", got)
	}
	for field, want := range map[string]any{"scenario": "S1", "passed": true, "rto": 5.0, "lost": 0.0, "found-lost": 0.0,
		"read-lost": 0.0, "duplicated": 0.0, "two-epochs": 0.0, "duration": 0.0} {
		if got[0][field] != want {
			t.Errorf("%s is %v, want %v", field, got[0][field], want)
		}
	}
}
