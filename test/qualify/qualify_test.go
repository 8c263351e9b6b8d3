package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"tripod.dev/tripod/test/multikind/scenario"
)

// project is a Git repository with the Makefile and the Go tests of testdata/project. The tests run the real make, go and git on it.
type project struct {
	*testing.T
	checkout
	state string
}

func newProject(t *testing.T) project {
	t.Parallel()
	p := project{T: t, checkout: checkout{t.TempDir()}, state: t.TempDir()}
	p.must(os.CopyFS(p.directory, os.DirFS("testdata/project")))
	p.must(os.MkdirAll(filepath.Join(p.directory, "docs/data"), 0o755))
	p.write("go.mod", "module tripod.dev/tripod\n\ngo 1.25\n")
	p.write(".gitignore", "_qualify\n")
	p.write("state.mk", "export STATE := "+p.state+"\n")
	_, err := p.git("init", "--quiet")
	p.must(err)
	p.commitAll()
	return p
}

func (p project) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p project) write(name, text string) {
	p.must(os.WriteFile(filepath.Join(p.directory, name), []byte(text), 0o644))
}

func (p project) commitAll() {
	_, err := p.git("add", "--all")
	p.must(err)
	_, err = p.git("-c", "user.name=test", "-c", "user.email=test@example.test", "commit", "--quiet", "--no-gpg-sign", "--message", "Change")
	p.must(err)
}

func (p project) resultsFile() string { return filepath.Join(p.directory, "docs/data/results.csv") }

func (p project) qualify(ctx context.Context, c config, plan ...check) error {
	c.directory, c.results = p.directory, p.resultsFile()
	var out bytes.Buffer
	err := qualify(ctx, &out, c, plan)
	p.Log(out.String())
	return err
}

// wantRuns compares the targets and scenarios that have started since the last call.
func (p project) wantRuns(want ...string) {
	p.Helper()
	path := filepath.Join(p.state, "runs")
	text, _ := os.ReadFile(path)
	if got := strings.Fields(string(text)); !slices.Equal(got, want) {
		p.Errorf("these have run: %v, want %v", got, want)
	}
	p.must(os.RemoveAll(path))
}

func (p project) wantResults(want map[string]status) results {
	p.Helper()
	all, err := loadResults(p.resultsFile())
	p.must(err)
	got := map[string]status{}
	for name, r := range all {
		got[name] = r.status
	}
	if diff := cmp.Diff(want, got); diff != "" {
		p.Errorf("the results differ (-want +got):\n%s", diff)
	}
	return all
}

func scenarios(names ...string) (plan []check) {
	for _, name := range names {
		plan = append(plan, check{name: name, features: []string{"failover"}, estimate: time.Second, scenario: &scenario.Scenario{}})
	}
	return plan
}

func TestARunResumesUntilTheSourceChanges(t *testing.T) {
	p, plan := newProject(t), []check{target("first", 1, "a"), target("second", 1, "b")}
	p.must(p.qualify(t.Context(), config{feature: " B"}, plan...))
	p.wantRuns("second")
	p.commitAll() // The results are the only change.
	p.must(p.qualify(t.Context(), config{}, plan...))
	p.wantRuns("first")
	commit, err := p.commit()
	p.must(err)
	if got := p.wantResults(map[string]status{"first": passed, "second": passed})["second"].commit; got != commit {
		t.Errorf("the result is for commit %s, want %s", got, commit)
	}

	p.write("source", "1")
	p.commitAll()
	p.must(p.qualify(t.Context(), config{only: "first"}, plan...))
	p.wantRuns("first")
	p.write("source", "2")
	p.commitAll()
	p.must(p.qualify(t.Context(), config{}, plan...))
	p.wantRuns("second", "first") // The stalest runs first.
	p.must(p.qualify(t.Context(), config{again: true}, plan...))
	p.wantRuns("first", "second")
}

func TestScenariosThatFailOrSkipAreNoPass(t *testing.T) {
	p, plan := newProject(t), scenarios("TestFlaky", "TestFails", "TestPanics", "TestSkips", "TestSkipsAPart", "TestPasses", "TestIsMissing")
	if err := p.qualify(t.Context(), config{}, plan...); !errors.Is(err, errNotPassed) {
		t.Errorf("the run ended with %v", err)
	}
	// Each failure ends its batch and is retried alone, so it does not affect the scenarios after it.
	p.wantRuns("TestFlaky", "TestFlaky", "TestFails", "TestFails", "TestPanics", "TestPanics", "TestSkips", "TestSkipsAPart", "TestPasses")
	all := p.wantResults(map[string]status{"TestFlaky": flaky, "TestFails": failed, "TestPanics": failed, "TestSkips": skipped,
		"TestSkipsAPart": skipped, "TestPasses": passed, "TestIsMissing": failed})
	if all["TestPasses"].detail != "0 lost" || all["TestSkips"].detail != "no gateway" {
		t.Errorf("the figures and the reason are missing: %+v", all)
	}
	if err := p.qualify(t.Context(), config{only: "TestFlaky", again: true}, plan...); !errors.Is(err, errNotPassed) {
		t.Errorf("a further pass has erased the failure: %v", err)
	}
}

func TestASkippedGoTestCountsUntilSomeTargetRunsIt(t *testing.T) {
	p, plan := newProject(t), []check{target(wholeSuite, 1), target("test-long", 1)}
	if err := p.qualify(t.Context(), config{}, plan...); !errors.Is(err, errNotPassed) {
		t.Errorf("the run ended with %v, although no target runs TestForgotten", err)
	}
	p.wantResults(map[string]status{"test": passed, "test-long": passed, "unit.TestLong": passed, "unit.TestForgotten": skipped})

	p.must(os.Remove(filepath.Join(p.directory, "unit/forgotten_test.go")))
	p.commitAll()
	p.must(p.qualify(t.Context(), config{}, plan...))
	p.wantResults(map[string]status{"test": passed, "test-long": passed, "unit.TestLong": passed})
}

func TestATargetThatRunsNoTestIsNoPass(t *testing.T) {
	p := newProject(t)
	if err := p.qualify(t.Context(), config{}, target("test-selects-nothing", 1), target("no-such-target", 1)); !errors.Is(err, errNotPassed) {
		t.Errorf("the run ended with %v", err)
	}
	p.wantResults(map[string]status{"test-selects-nothing": skipped, "no-such-target": failed})
}

func TestTheBudgetPassesOverWhatDoesNotFit(t *testing.T) {
	p := newProject(t)
	p.must(p.qualify(t.Context(), config{budget: time.Hour}, target("first", 61), target("second", 1)))
	p.wantResults(map[string]status{"second": passed})
}

// interrupter cancels a run when it prints that a check has passed.
type interrupter context.CancelFunc

func (cancel interrupter) Write(text []byte) (int, error) {
	if bytes.HasPrefix(text, []byte(passed)) {
		cancel()
	}
	return len(text), nil
}

func TestAnInterruptedScenarioGetsNoResultAndItsLabIsRemoved(t *testing.T) {
	p := newProject(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := qualify(ctx, interrupter(cancel), config{directory: p.directory, results: p.resultsFile()}, scenarios("TestPasses", "TestHangs"))
	if !errors.Is(err, errInterrupted) {
		t.Errorf("the run ended with %v", err)
	}
	p.wantResults(map[string]status{"TestPasses": passed})
	_, err = os.Stat(filepath.Join(p.state, "down"))
	p.must(err)
}

func TestResultsOfAChangedCheckoutQualifyNoCommit(t *testing.T) {
	p := newProject(t)
	if err := p.qualify(t.Context(), config{}, target("edit", 1)); err == nil {
		t.Error("a result was recorded although the checkout changed during the run")
	}
	p.wantResults(map[string]status{})
	for range 2 {
		p.must(p.qualify(t.Context(), config{}, target("first", 1)))
		p.wantRuns("first")
	}
	if commit := p.wantResults(map[string]status{"first": passed})["first"].commit; !isModified(commit) {
		t.Errorf("the result claims commit %s", commit)
	}
}

func TestASecondRunAndDamagedResultsAreRefused(t *testing.T) {
	p := newProject(t)
	unlock, err := lock(filepath.Join(p.directory, "_qualify"))
	p.must(err)
	if p.qualify(t.Context(), config{}, target("first", 1)) == nil {
		t.Error("a second run has started")
	}
	unlock()
	header := strings.Join(columns, ",") + "\n"
	for _, text := range []string{"", "test,result\n", header + "first,passed\n", header + "first,good,abc,2026-01-01T00:00:00Z,1,\n"} {
		p.write("docs/data/results.csv", text)
		if err := p.qualify(t.Context(), config{}, target("first", 1)); err == nil || !strings.Contains(err.Error(), p.resultsFile()) {
			t.Errorf("the results %q give the error %v", text, err)
		}
	}
	p.wantRuns()
}
