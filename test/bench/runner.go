package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"tripod.dev/tripod/test/bench/report"
	"tripod.dev/tripod/test/bench/results"
)

// stopTimeout is how long an interrupted benchmark may take to stop its servers.
const stopTimeout = 2 * time.Minute

var errNoRows = errors.New("the benchmark printed no row; it was skipped, or --only matches none of its rows")

// runner runs benchmarks in the current directory.
type runner struct {
	// out receives the rows, and progress receives all other output.
	out, progress io.Writer
	// environment holds the variables that are added for every child process.
	environment []string
}

// runAll runs a benchmark and those that follow it. The failure of one does not stop the next.
func (r *runner) runAll(ctx context.Context, first benchmark, o options) error {
	if o.help {
		return r.describe(ctx, first)
	}
	// Go compiles Kubernetes again unless it has the Makefile's settings.
	settings, err := r.output(ctx, "make", "--no-print-directory", "--silent", "go-settings")
	if err != nil {
		return err
	}
	run := func(b benchmark, o options) error {
		r.environment = strings.Split(settings, "\n")
		return r.run(ctx, b, o)
	}
	err = run(first, o)
	if o.only != "" || o.commit != "" || errors.Is(err, errUnsupported) {
		return err
	}
	for _, name := range first.followedBy {
		if ctx.Err() != nil || errors.Is(err, errModified) {
			break
		}
		next, findErr := find(name)
		if findErr != nil {
			return findErr
		}
		err = errors.Join(err, run(next, options{record: o.record, buildOnly: o.buildOnly, skipBuild: o.skipBuild}))
	}
	return err
}

// describe prints a benchmark's command line, and the flags of a benchmark in test/bench/measure.
func (r *runner) describe(ctx context.Context, b benchmark) error {
	fmt.Fprintf(r.progress, "%s\nThe benchmark runs: %s\n", b.summary, strings.Join(b.command.argv, " "))
	if b.command.argv[0] != measureProgram {
		return nil
	}
	if err := r.call(ctx, "make", "--no-print-directory", "--silent", measureProgram); err != nil {
		return err
	}
	return r.call(ctx, append(slices.Clone(b.command.argv), "--help")...)
}

// run builds and runs one benchmark.
func (r *runner) run(ctx context.Context, b benchmark, o options) (err error) {
	argv, err := b.commandLine(o)
	if err != nil {
		return err
	}
	stamp, err := r.sourceStamp(ctx, o)
	if err != nil {
		return err
	}
	if err := r.build(ctx, b, o); err != nil {
		return err
	}
	if o.commit != "" {
		var directory string
		if directory, err = r.programsOf(ctx, stamp.Commit); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(directory)) }()
		r.setenv("TRIPOD_PROGRAMS", directory)
	}
	if b.mysql {
		if err := r.installMySQL(ctx, argv); err != nil {
			return err
		}
	}
	if o.buildOnly {
		return nil
	}
	return r.withLab(ctx, b, func() error {
		stamp.Machine = describeMachine(ctx)
		return r.collect(ctx, b.name, argv, stamp, o.record)
	})
}

func (r *runner) setenv(name, value string) {
	r.environment = append(r.environment, name+"="+value)
}

func (r *runner) build(ctx context.Context, b benchmark, o options) error {
	if b.where != asUser { // Removing the lab needs root too, possibly hours from now.
		if err := r.call(ctx, asRootScript, "--ask", strconv.Itoa(os.Getpid())); err != nil {
			return err
		}
	}
	if targets := b.buildTargets(); targets != nil && !o.skipBuild {
		return r.call(ctx, append([]string{"make", "--no-print-directory"}, targets...)...)
	}
	return nil
}

// installMySQL replaces mysqlDirectory in argv. A command without that argument can skip its MySQL rows.
func (r *runner) installMySQL(ctx context.Context, argv []string) (err error) {
	directory := os.Getenv("TRIPOD_MYSQL")
	if directory == "" {
		directory, err = r.output(ctx, asRootScript, "test/mysql/programs.sh", "8.4.2")
	}
	r.setenv("TRIPOD_MYSQL", directory)
	if i := slices.Index(argv, mysqlDirectory); i >= 0 {
		argv[i] = directory
		return err
	}
	return ctx.Err()
}

// withLab removes the benchmark's lab before and after measure, because an audit needs a lab without earlier writes.
func (r *runner) withLab(ctx context.Context, b benchmark, measure func() error) error {
	if !b.lab {
		return measure()
	}
	name := cmp.Or(os.Getenv("TRIPOD_LAB_NAME"), "bench")
	r.setenv("TRIPOD_LAB_NAME", name)
	remove := func() error {
		return r.call(context.WithoutCancel(ctx), asRootScript, "bin/multikind", "--name", name, "down")
	}
	if err := remove(); err != nil {
		return err
	}
	if os.Getenv("TRIPOD_KEEP_LAB") != "" {
		return measure()
	}
	return errors.Join(measure(), remove())
}

// collect runs a command, and stamps and prints its rows. It records each row at once, so that
// a benchmark that fails late keeps its earlier results.
func (r *runner) collect(ctx context.Context, name string, argv []string, stamp report.Stamp, record bool) (err error) {
	reader, writer := io.Pipe()
	command := r.command(ctx, argv)
	command.Stdout = writer
	exited := make(chan error, 1)
	go func() { exited <- errors.Join(command.Run(), writer.Close()) }()
	var rows []report.Row
	for lines, more := bufio.NewReader(reader), true; more; {
		line, readErr := lines.ReadBytes('\n')
		more = readErr == nil
		row, isRow := report.Parse(line)
		if !isRow {
			fmt.Fprintf(r.progress, "%s", line)
			continue
		}
		row.Stamp = stamp
		rows = append(rows, row)
		if err = errors.Join(err, json.NewEncoder(r.out).Encode(row)); record {
			err = errors.Join(err, results.Record(rows))
		}
	}
	if failure := <-exited; failure != nil {
		return errors.Join(err, fmt.Errorf("the benchmark %s failed: %w", name, failure))
	}
	if len(rows) == 0 {
		return fmt.Errorf("%s: %w", name, errNoRows)
	}
	return err
}

func (r *runner) command(ctx context.Context, argv []string) *exec.Cmd {
	command := exec.CommandContext(ctx, argv[0], argv[1:]...)
	command.Env, command.Stderr = append(os.Environ(), r.environment...), r.progress
	command.Cancel, command.WaitDelay = func() error { return command.Process.Signal(os.Interrupt) }, stopTimeout
	return command
}

// call runs a command, and shows its output as progress.
func (r *runner) call(ctx context.Context, argv ...string) error {
	command := r.command(ctx, argv)
	command.Stdout = r.progress
	if err := command.Run(); err != nil {
		return fmt.Errorf("run %s: %w", strings.Join(argv, " "), err)
	}
	return nil
}

// output runs a command, and returns its standard output without surrounding white space.
func (r *runner) output(ctx context.Context, argv ...string) (string, error) {
	out, err := r.command(ctx, argv).Output()
	if err != nil {
		return "", fmt.Errorf("run %s: %w", strings.Join(argv, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}
