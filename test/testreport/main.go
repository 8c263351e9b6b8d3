// Command testreport runs shell commands that call `go test -json`, all at the same time. It shows
// their progress, and then lists the skipped tests by reason, and the failures. `make test` uses it.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"time"

	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/test/internal/testevents"
)

// progressInterval is how often the tests that are still running are listed.
const progressInterval = time.Minute

func main() {
	events := flag.Bool("json", false, "print the commands' test events instead of a report")
	if flag.Parse(); flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: testreport [-json] SHELL-COMMAND...")
		os.Exit(2)
	}
	// The commands get the terminal's interrupt too. They need this process to read their output while they clean up.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	run := runWithReport
	if *events {
		run = runWithEvents
	}
	if !run(os.Stdout, flag.Args()) {
		os.Exit(1)
	}
}

// runAll runs the commands at the same time. Each has its own pipe, so that their lines do not mix.
func runAll(commands []string, read func(io.Reader) error) error {
	var group errgroup.Group
	for _, text := range commands {
		group.Go(func() error {
			command := exec.Command("bash", "-c", text)
			command.WaitDelay = 5 * time.Second
			return testevents.Run(command, read)
		})
	}
	return group.Wait()
}

// runWithEvents copies whole lines. Concurrent writes to one os.File do not interleave.
func runWithEvents(out io.Writer, commands []string) bool {
	return runAll(commands, func(stream io.Reader) error {
		return testevents.Lines(stream, func(line string) { _, _ = io.WriteString(out, line) })
	}) == nil
}

// runWithReport reports whether all commands have succeeded and no test has failed.
func runWithReport(out io.Writer, commands []string) bool {
	r := newReport(out, time.Now)
	ended := make(chan error, 1)
	go func() { ended <- runAll(commands, testevents.To(r)) }()
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.printRunning()
		case err := <-ended:
			return r.printSummary(err)
		}
	}
}
