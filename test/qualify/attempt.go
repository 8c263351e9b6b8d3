package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"tripod.dev/tripod/test/internal/testevents"
)

const (
	// cleanupTime is how long an interrupted command may take to remove its lab.
	cleanupTime = 90 * time.Second
	// setUpTime is added to every timeout, because the first command compiles Kubernetes and other programs.
	setUpTime = time.Hour
	// maxNamedTests bounds the failed tests that a result names.
	maxNamedTests = 5
)

// limitingVariables are removed from the environment, because a target that they have shortened or changed must not count as passed.
var limitingVariables = strings.Fields("MAKEFLAGS MAKELEVEL MAKEOVERRIDES CASES CEPH DAMAGE DURATION FIRST FLEETS FOLDER IN MOVES ONLY ORDERS PLATFORMS " +
	"PROFILE ROUNDS SCHEDULES SCHEMAS SEED SEEDS SEQUENCES SHORT TRIPOD_GUARD TRIPOD_KEEP_LAB TRIPOD_PROGRAMS")

var errTimeout = errors.New("it took four times as long as expected, and was stopped")

// attempt is one call of make, for a target or for a batch of scenarios. It records each result as soon as it is known.
type attempt struct {
	run   *run
	batch []check
	log   io.Writer

	// ended has the checks of the batch that have a result.
	ended map[string]status
	// tests has the Go tests of a target.
	tests map[testevents.ID]testevents.Result
	// sawPackage is false for a target that runs programs of its own instead of Go tests.
	sawPackage bool
	// interrupted reports whether the run has been told to stop. Tests that fail from then on get no result.
	interrupted func() bool
	err         error
}

// makeArguments returns what make needs to run a batch.
func makeArguments(batch []check) []string {
	if batch[0].scenario == nil {
		return append([]string{batch[0].target, "TEST_FLAGS=-json -count=1"}, batch[0].variables...)
	}
	var tests, programs []string
	for _, c := range batch {
		tests = append(tests, strings.TrimPrefix(c.name, "Test"))
		programs = append(programs, c.scenario.Programs()...)
	}
	slices.Sort(programs)
	// A failed scenario can leave the lab broken, so the others of its batch wait for a new one.
	return []string{"scenarios", "TEST_FLAGS=-json -failfast", "ONLY=" + strings.Join(tests, "|"),
		"SCENARIO_PROGRAMS=" + strings.Join(slices.Compact(programs), " ")}
}

// attempt runs a batch once, and returns the status of each check that has ended. When ctx ends, the check that runs gets no result.
func (r *run) attempt(ctx context.Context, batch []check) (map[string]status, error) {
	start := time.Now()
	log, err := os.CreateTemp(r.logs, batch[0].name+"-"+r.commit+"-*.log")
	if err != nil {
		return nil, err
	}
	a := &attempt{run: r, batch: batch, log: log, ended: map[string]status{}, tests: map[testevents.ID]testevents.Result{},
		interrupted: func() bool { return ctx.Err() != nil }}
	var allowed time.Duration
	for _, c := range batch {
		allowed += 4 * max(expected(c, r.results), c.estimate)
	}
	r.printf("running %s, with its output in %s\n", describe(batch), log.Name())
	limited, cancel := context.WithTimeoutCause(ctx, allowed+setUpTime, errTimeout)
	defer cancel()
	failure := testevents.Run(r.command(limited, makeArguments(batch)), testevents.To(a))
	if failure != nil {
		failure = cmp.Or(context.Cause(limited), failure)
		// A test that was killed could not remove its lab.
		a.err = errors.Join(a.err, testevents.Run(r.command(context.WithoutCancel(ctx), []string{"qualify-down"}), testevents.To(a)))
	}
	if !a.interrupted() {
		a.conclude(failure, time.Since(start))
	}
	return a.ended, errors.Join(a.err, log.Close())
}

// command returns a call of make that is interrupted with all its children when ctx ends.
func (r *run) command(ctx context.Context, arguments []string) *exec.Cmd {
	command := exec.CommandContext(ctx, "make", append([]string{"--no-print-directory"}, arguments...)...)
	command.Dir = r.checkout.directory
	command.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(limitingVariables, name)
	})
	command.Env = append(command.Env, "TRIPOD_LAB_NAME="+r.lab)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGTERM) }
	command.WaitDelay = cleanupTime
	return command
}

func describe(batch []check) string {
	if len(batch) == 1 {
		return batch[0].name
	}
	return fmt.Sprintf("%d scenario tests of the feature %s", len(batch), batch[0].features[0])
}

func (a *attempt) Started(testevents.ID) { a.sawPackage = true }

func (a *attempt) Printed(_ testevents.ID, text string) {
	if _, err := io.WriteString(a.log, text); err != nil && a.err == nil {
		a.err = fmt.Errorf("write the log: %w", err)
	}
}

func (a *attempt) Ended(test testevents.Result) {
	if test.Test == "" || a.interrupted() {
		return
	}
	// A target can run a test twice, as for two versions of a database. A failure counts before a pass, and a pass before a skip.
	if earlier := a.tests[test.ID].Status; earlier == "" || earlier == testevents.Skipped || test.Status == testevents.Failed {
		a.tests[test.ID] = test
	}
	if slices.ContainsFunc(a.batch, func(c check) bool { return c.scenario != nil && c.name == test.Test }) {
		a.record(test.Test, a.scenarioResult(test))
	}
}

// scenarioResult counts a scenario with a skipped subtest as skipped.
func (a *attempt) scenarioResult(test testevents.Result) result {
	r := resultOf(test)
	for id, subtest := range a.tests {
		if r.status == passed && subtest.Status == testevents.Skipped && strings.HasPrefix(id.Test, test.Test+"/") {
			r.status, r.detail = skipped, id.Test+": "+subtest.LastMessage()
		}
	}
	return r
}

func resultOf(test testevents.Result) result {
	switch test.Status {
	case testevents.Passed:
		return result{status: passed, duration: test.Elapsed, detail: test.Attributes["figures"]}
	case testevents.Skipped:
		return result{status: skipped, detail: test.LastMessage()}
	}
	return result{status: failed, duration: test.Elapsed}
}

// conclude records the result of a target. A batch in which no scenario has failed, although make has, fails its next scenario.
func (a *attempt) conclude(failure error, took time.Duration) {
	if a.batch[0].scenario == nil {
		a.record(a.batch[0].name, a.targetResult(failure, took))
		a.err = errors.Join(a.err, a.run.recordGoTests(a.tests, a.batch[0].name == wholeSuite && failure == nil))
		return
	}
	next := slices.IndexFunc(a.batch, func(c check) bool { return a.ended[c.name] == "" })
	if next >= 0 && !slices.Contains(slices.Collect(maps.Values(a.ended)), failed) {
		a.record(a.batch[next].name, result{status: failed, detail: fmt.Sprint("the test did not end: ", cmp.Or(failure, errors.New("it never started")))})
	}
}

func (a *attempt) targetResult(failure error, took time.Duration) result {
	byStatus := map[testevents.Status][]string{}
	for id, test := range a.tests {
		if id.IsTopLevel() {
			byStatus[test.Status] = append(byStatus[test.Status], id.String())
		}
	}
	failures := slices.Sorted(slices.Values(byStatus[testevents.Failed]))
	passes, skips := len(byStatus[testevents.Passed]), len(byStatus[testevents.Skipped])
	switch {
	case len(failures) > 0:
		return result{status: failed, duration: took, detail: strings.Join(failures[:min(len(failures), maxNamedTests)], " ")}
	case failure != nil:
		return result{status: failed, duration: took, detail: "make: " + failure.Error()}
	case passes == 0 && skips > 0:
		return result{status: skipped, duration: took, detail: "every test was skipped"}
	case passes == 0 && a.sawPackage:
		return result{status: skipped, duration: took, detail: "the target selects no test"}
	case passes == 0:
		return result{status: passed, duration: took}
	}
	return result{status: passed, duration: took, detail: fmt.Sprintf("%d passed, %d skipped", passes, skips)}
}

func (a *attempt) record(name string, r result) {
	a.ended[name] = r.status
	a.err = errors.Join(a.err, a.run.record(name, r))
}
