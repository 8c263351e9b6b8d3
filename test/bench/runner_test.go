package main

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/results"
)

const printsRow = `echo compiling; echo '{"bench":"new/row","ours":2,"unit":"s","better":"lower","rounds":4,"goal":1,"met":false}'`

// enterCheckout changes into a new Git repository with the project's results, and returns its commit.
// Its make target and its lab program append their calls to bin/calls.
func enterCheckout(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("../..", results.DataFile))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for _, name := range []string{"MAKEFLAGS", "TRIPOD_KEEP_LAB", "TRIPOD_LAB_NAME"} {
		t.Setenv(name, "")
	}
	for path, content := range map[string]string{
		results.DataFile: string(data),
		".gitignore":     "bin\n",
		"Makefile":       "go-settings:\n\t@echo SETTING=from-make\nbuild:\n\t@echo build $(SETS) >>bin/calls\n",
		asRootScript:     "#!/bin/sh\nexec \"$@\"\n",
		"bin/multikind":  "#!/bin/sh\necho \"$@\" >>bin/calls\n",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o755)); err != nil {
			t.Fatal(err)
		}
	}
	commit, err := exec.Command("sh", "-ec", `git init -q; git add .
		git -c user.name=test -c user.email=test@example.test -c commit.gpgsign=false commit -qm start; git rev-parse --short=8 HEAD`).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(commit))
}

// runScript runs a shell script as a benchmark with a lab, and returns the runner's standard output.
func runScript(t *testing.T, script string, o options) (string, error) {
	var out strings.Builder
	b := benchmark{name: "script", build: "build", lab: true, command: command{argv: []string{"sh", "-c", script}}}
	err := (&runner{out: &out, progress: io.Discard}).runAll(t.Context(), b, o)
	return out.String(), err
}

func fileContains(t *testing.T, path, text string) bool {
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(content), text)
}

func TestARowIsStampedAndRecordedEvenIfTheBenchmarkFailsLater(t *testing.T) {
	commit := enterCheckout(t)
	out, err := runScript(t, "echo $SETTING $TRIPOD_LAB_NAME >>bin/calls; "+printsRow+"; exit 3", options{record: true})
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Errorf("got the error %v, want the benchmark's exit code", err)
	}
	if row, ok := report.Parse([]byte(out)); !ok || row.Commit != commit || row.Date == "" || row.Machine == "" || row.Rounds != 4 || *row.Met {
		t.Errorf("printed %q, want only the row with the commit %s", out, commit)
	}
	if !fileContains(t, results.DataFile, "\nnew/row,2,s,lower,4,1,false,,,,"+commit) || !fileContains(t, results.PageFile, "`new/row`") {
		t.Error("the data file or the page lacks the row")
	}
	if want := "build lab\n--name bench down\nfrom-make bench\n--name bench down\n"; !fileContains(t, "bin/calls", want) {
		t.Errorf("the calls are not:\n%s", want)
	}
	if _, err := (&runner{}).sourceStamp(t.Context(), options{record: true}); err != nil {
		t.Errorf("the recorded results prevent the next recording: %v", err)
	}
}

func TestAModifiedCheckoutIsMarkedAndNotRecorded(t *testing.T) {
	commit := enterCheckout(t)
	if err := os.WriteFile("untracked.go", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := runScript(t, printsRow, options{record: true}); !errors.Is(err, errModified) {
		t.Errorf("recording returned %v", err)
	}
	out, err := runScript(t, printsRow, options{})
	if row, _ := report.Parse([]byte(out)); err != nil || row.Commit != commit+"-modified" {
		t.Errorf("printed %q (error: %v)", out, err)
	}
	if fileContains(t, results.DataFile, "new/row") {
		t.Error("the row was recorded")
	}
}

func TestABenchmarkWithoutRowsFails(t *testing.T) {
	enterCheckout(t)
	if _, err := runScript(t, "echo '--- SKIP'", options{}); !errors.Is(err, errNoRows) {
		t.Errorf("got %v", err)
	}
}

func TestOptionsBecomeTheCommandLine(t *testing.T) {
	t.Setenv("GO", "")
	for arguments, want := range map[string]string{
		"view --pods 9 --only=a=b --rounds 2 --record": "bin/measure view --only=a=b --rounds=2 --pods 9",
		"cells --commit HEAD~1":                        "test/host/as-root.sh nice -n -15 bin/measure cells",
		"mirror --only lag|faults":                     "-run=^TestBenchMirror$ -etcd.bench -run=^TestBenchMirror$/(lag|faults)",
		"cell-check --rounds 2":                        "-cells.rounds=20 -cells.rounds=2",
		"simulate-cells MOVES=5":                       "make --no-print-directory simulate-cells MOVES=5",
		"region --only x":                              "",
		"engine --commit HEAD~1":                       "",
		"cells --record --commit HEAD~1":               "",
		"cells --record --skip-build":                  "",
		"cells --rounds":                               "",
	} {
		words := strings.Fields(arguments)
		b, findErr := find(words[0])
		if findErr != nil {
			t.Fatal(findErr)
		}
		o, parseErr := parseOptions(words[1:])
		argv, err := b.commandLine(o)
		if err = errors.Join(parseErr, err); (err != nil) != (want == "") || !strings.HasSuffix(strings.Join(argv, " "), want) {
			t.Errorf("%s: got %q (error: %v), want it to end in %q, or an error if that is empty", arguments, argv, err, want)
		}
	}
}

func TestBusyShareCountsOnlyTheTimeBetweenTheReadings(t *testing.T) {
	if got := busyShare("cpu  900 0 50 10 0 0 0 0 0 0\ncpu0 1", "cpu  920 0 55 75 10 0 0 0 20 0\ncpu0 7"); got != 0.25 {
		t.Errorf("got %g, want 0.25", got)
	}
}

func TestAnotherCommitsProgramsTakePrecedence(t *testing.T) {
	t.Chdir(t.TempDir())
	script := `mkdir -p test/released bin; echo new >bin/tripod-hub; echo new >bin/kubernode
		printf '#!/bin/sh\nmkdir -p bin/released/$1; echo old >bin/released/$1/tripod-hub\n' >test/released/build.sh; chmod +x test/released/build.sh`
	if err := exec.Command("sh", "-ec", script).Run(); err != nil {
		t.Fatal(err)
	}
	directory, err := (&runner{}).programsOf(t.Context(), "abc")
	if err != nil || !fileContains(t, directory+"/tripod-hub", "old") || !fileContains(t, directory+"/kubernode", "new") {
		t.Errorf("%s lacks the old hub or the new node (error: %v)", directory, err)
	}
}

func TestTheRunnerImportsNoOtherModule(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	foreign := slices.DeleteFunc(strings.Fields(string(out)), func(path string) bool { return strings.HasPrefix(path, "tripod.dev/tripod/test/bench") })
	if err != nil || len(foreign) > 0 {
		t.Errorf("generating the page would compile %v (error: %v)", foreign, err)
	}
}
