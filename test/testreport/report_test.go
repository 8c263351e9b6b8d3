package main

import (
	"bytes"
	"strings"
	"testing"

	"tripod.dev/tripod/test/internal/testevents"
)

// The commands run the real go test on the sample tests of the qualification.
const (
	goTest = "go test -vet=off -json -count 1 ../qualify/testdata/project/"
	unit   = goTest + "unit"
)

func TestTheReportCountsAndNamesWhatDidNotPass(t *testing.T) {
	scenarios := "STATE=" + t.TempDir() + " " + goTest + "test/multikind/scenario -run "
	for name, c := range map[string]struct {
		commands []string
		ok       bool
		want     []string
	}{
		"skips are listed by reason": {[]string{unit}, true,
			[]string{"Skipped 2: `make test-long` runs it", "TestForgotten TestLong", "\n1 passed, 0 failed, 3 skipped\n"}},
		"a failure in one command fails all": {[]string{unit, scenarios + "TestFails"}, false,
			[]string{"--- FAIL: TestFails", "\n1 passed, 1 failed, 3 skipped\n"}},
		"a panic is shown with its test": {[]string{scenarios + "TestPanics"}, false,
			[]string{"panic: ", "--- FAIL: TestPanics", "scenario: TestPanics", "\n0 passed, 1 failed, 0 skipped\n"}},
		"a hidden exit code does not hide a failure": {[]string{scenarios + "TestFails; true"}, false, nil},
		"a command fails without any test":           {[]string{"echo no-toolbox >&2; exit 3"}, false, []string{"no-toolbox", "exit status 3"}},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			if ok := runWithReport(&out, c.commands); ok != c.ok {
				t.Errorf("the run reports success: %t\n%s", ok, &out)
			}
			for _, want := range c.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the report lacks %q:\n%s", want, &out)
				}
			}
		})
	}
}

func TestEventsArePassedOnWithTheFailure(t *testing.T) {
	var out bytes.Buffer
	if runWithEvents(&out, []string{unit + "; false"}) || !strings.Contains(out.String(), `"Action":"skip"`) {
		t.Errorf("want a failure and the events, got:\n%s", &out)
	}
}

func TestTheCauseOfAFailureIsRepeatedAfterALongLog(t *testing.T) {
	const cause, result = "    rig_test.go:7: Diverged\n", "    --- FAIL: TestX/seed=1 (1.00s)\n"
	if got := withRecap(testevents.Result{Output: cause + result}); got != cause+result {
		t.Errorf("a short output was changed:\n%s", got)
	}
	long := cause + "    rig_test.go:9: log:\n" + strings.Repeat("        a warning\n", longOutput)
	got := withRecap(testevents.Result{Output: long + result})
	if !strings.HasPrefix(got, long) || !strings.HasSuffix(got, "\n  Diverged\n  log:\n"+result) {
		t.Errorf("the cause does not precede the result:\n%s", got)
	}
}
