// Command qualify runs every test of the project, and records each result with its commit.
// `make qualify` calls it, and docs/testing.md describes it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"tripod.dev/tripod/internal/filelock"
)

var (
	errNotPassed   = errors.New("not every result is a pass")
	errInterrupted = errors.New("the run was interrupted; run `make qualify` to continue")
)

type config struct {
	// directory is the root of the checkout.
	directory, results string
	lab, feature, only string
	budget             time.Duration
	again, statusOnly  bool
}

func main() {
	c := config{directory: "."}
	flag.StringVar(&c.results, "results", "docs/data/qualification.csv", "the `file` of the results")
	flag.StringVar(&c.lab, "lab", "qualify", "the `name` of the lab")
	flag.StringVar(&c.feature, "feature", "", "run only the checks of this feature")
	flag.StringVar(&c.only, "only", "", "run only the checks whose name or scenario number matches this regular `expression`")
	flag.DurationVar(&c.budget, "budget", 0, "stop after this time, such as 90m or 5h; 0 sets no limit")
	flag.BoolVar(&c.again, "again", false, "also run the checks that have a result on this commit")
	flag.BoolVar(&c.statusOnly, "status", false, "list the checks and their results, and run nothing")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := qualify(ctx, os.Stdout, c, fullPlan())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "qualify:", err)
		os.Exit(1)
	}
}

func qualify(ctx context.Context, out io.Writer, c config, plan []check) error {
	selected, err := selectChecks(plan, c.feature, c.only)
	if err != nil {
		return err
	}
	r := &run{out: out, checkout: checkout{c.directory}, lab: c.lab, path: c.results, logs: filepath.Join(c.directory, "_qualify")}
	if !c.statusOnly {
		unlock, err := lock(r.logs)
		if err != nil {
			return err
		}
		defer unlock()
	}
	if r.commit, err = r.checkout.commit(); err != nil {
		return err
	}
	if r.results, err = loadResults(c.results); err != nil {
		return err
	}
	r.forgetRemovedChecks(plan)
	if c.statusOnly {
		r.printStatus(selected)
	} else if err := r.executeWithin(ctx, c.budget, pending(selected, r.results, r.commit, c.again, r.checkout.ages())); err != nil {
		return err
	}
	switch allPassed := r.printSummary(selected, len(selected) == len(plan)); {
	case ctx.Err() != nil:
		return errInterrupted
	case !allPassed:
		return errNotPassed
	}
	return nil
}

// lock creates the directory and keeps a second run out, which would share the lab and overwrite the results.
func lock(directory string) (unlock func(), _ error) {
	if err := os.MkdirAll(directory, 0o755); err != nil {
		return nil, err
	}
	held, err := filelock.Acquire(filepath.Join(directory, "LOCK"))
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w; wait until the other qualification in this checkout has ended", directory, err)
	}
	return func() { _ = held.Close() }, nil
}
