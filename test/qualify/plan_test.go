package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func readFiles(t *testing.T, pattern string) string {
	t.Helper()
	paths, err := filepath.Glob("../../" + pattern)
	if err != nil || len(paths) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	return all.String()
}

// testTargets matches the name and the help text of each test target.
var testTargets = regexp.MustCompile(`(?m)^((?:test-|simulate|fuzz)[a-z-]*):.*## (.*)`)

func TestThePlanHasEveryTestTargetOfTheMakefile(t *testing.T) {
	var written []string
	for _, found := range testTargets.FindAllStringSubmatch(readFiles(t, "make/*.mk"), -1) {
		written = append(written, found[1])
	}
	planned := slices.Clone(subsetTargets)
	for _, c := range targets() {
		planned = append(planned, c.target)
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(written)), slices.Compact(slices.Sorted(slices.Values(planned)))); diff != "" {
		t.Errorf("plan.go differs from the Makefile (-Makefile +plan):\n%s", diff)
	}
}

func TestNoDocumentedVariableReachesATargetFromTheEnvironment(t *testing.T) {
	assignment := regexp.MustCompile(`\b([A-Z_]+)=`)
	for _, found := range testTargets.FindAllStringSubmatch(readFiles(t, "make/*.mk"), -1) {
		for _, variable := range assignment.FindAllStringSubmatch(found[2], -1) {
			if !slices.Contains(limitingVariables, variable[1]) {
				t.Errorf("%s changes what %s tests, so add it to limitingVariables", variable[1], found[1])
			}
		}
	}
}

func TestThePartsOfTheSimulationCoverItsDefaultSeeds(t *testing.T) {
	parts, err := selectChecks(fullPlan(), "", "simulate")
	if err != nil {
		t.Fatal(err)
	}
	covered := 0
	for _, part := range parts {
		var first, seeds int
		command := strings.Join(makeArguments([]check{part}), " ")
		if _, err := fmt.Sscanf(command, "simulate TEST_FLAGS=-json -count=1 FIRST=%d SEEDS=%d", &first, &seeds); err != nil || first != covered+1 {
			t.Fatalf("after seed %d, the plan runs make %s: %v", covered, command, err)
		}
		covered += seeds
	}
	if !strings.Contains(readFiles(t, "Makefile"), fmt.Sprintf("\nSEEDS ?= %d\n", covered)) {
		t.Errorf("the parts cover %d seeds, which is not the Makefile's default", covered)
	}
}

func TestEveryTestTargetReportsItsSkips(t *testing.T) {
	call := regexp.MustCompile(`(\$\(GO\)|go) test `)
	for line := range strings.Lines(readFiles(t, "make/*test*.mk")) {
		if call.MatchString(line) && !strings.Contains(line, "$(TEST_FLAGS)") && !strings.Contains(line, " test -c ") {
			t.Errorf("this command ignores TEST_FLAGS, so use $(GO_TEST) or $(HOST_TEST):\n%s", line)
		}
	}
}

func TestTwoCheckoutsShareNoLab(t *testing.T) {
	makefile, err := filepath.Abs("../../make/qualify.mk")
	if err != nil {
		t.Fatal(err)
	}
	labs := map[string]bool{}
	for range 2 {
		commands, err := exec.Command("make", "-C", t.TempDir(), "-f", makefile, "--dry-run", "qualify-status", "qualify-down").CombinedOutput()
		names := regexp.MustCompile(`qualify-[0-9a-f]{6}`).FindAllString(string(commands), -1)
		if err != nil || len(names) != 2 || names[0] != names[1] {
			t.Fatalf("the qualification does not remove the lab that it uses: %v\n%s", err, commands)
		}
		labs[names[0]] = true
	}
	if len(labs) != 2 {
		t.Errorf("both checkouts use the lab %v", labs)
	}
}

func TestTheManualListsEveryFeature(t *testing.T) {
	page := readFiles(t, "docs/testing.md")
	for _, feature := range featuresOf(fullPlan()) {
		if !strings.Contains(page, "`"+feature+"`") {
			t.Errorf("docs/testing.md does not list the feature %s", feature)
		}
	}
}

func TestSelectionByScenarioNumberAndName(t *testing.T) {
	selected, err := selectChecks(fullPlan(), "", "s2|test-cells")
	if err != nil {
		t.Fatal(err)
	}
	if len(selected) != 2 || selected[0].scenario.ID != "S2" || selected[1].name != "test-cells" {
		t.Errorf("the selection is %+v", selected)
	}
	for _, bad := range [][2]string{{"no-such-feature", ""}, {"", "("}, {"", "a)(b"}, {"cells", "S2"}} {
		if _, err := selectChecks(fullPlan(), bad[0], bad[1]); err == nil {
			t.Errorf("the feature %q with the selection %q was accepted", bad[0], bad[1])
		}
	}
}

func TestTheCommittedResultsCanBeRead(t *testing.T) {
	if _, err := loadResults("../../docs/data/qualification.csv"); err != nil {
		t.Error(err)
	}
}
