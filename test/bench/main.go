// Command bench runs every benchmark, and generates docs/performance.md from the recorded results.
// It imports no Kubernetes package, so that it compiles in seconds. The benchmarks run as child processes.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"tripod.dev/tripod/test/bench/results"
)

const usage = `usage, in the root of the checkout:

  bench list                list the benchmarks
  bench page                generate docs/performance.md from docs/data/benchmarks.csv
  bench NAME [OPTION...]    build and run a benchmark, and remove its lab

Each result is one line of JSON on standard output. All other output goes to standard error.
A missed goal is reported in the field met, and is not an error.

  --only REGEXP      measure only the matching rows
  --rounds N         measure each row N times
  --record           write the rows into docs/data/benchmarks.csv and generate the page; needs an unmodified checkout
  --commit REVISION  measure the hub, agent, guard and tripodctl of another commit in this commit's lab
  --build-only       build what the benchmark needs, and stop
  --skip-build       use the programs that are in bin/; the rows then name no commit

Other options go to the benchmark itself; "bench NAME --help" shows them.
TRIPOD_LAB_NAME names the lab (default: bench), and TRIPOD_KEEP_LAB=1 keeps it.
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := dispatch(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func dispatch(ctx context.Context, arguments []string) error {
	if len(arguments) == 0 {
		arguments = []string{"help"}
	}
	switch arguments[0] {
	case "help", "--help", "-h":
		_, err := fmt.Print(usage)
		return err
	case "list":
		_, err := fmt.Print(list())
		return err
	}
	if _, err := os.Stat(results.DataFile); err != nil {
		return fmt.Errorf("run this program in the root of the checkout: %w", err)
	}
	if arguments[0] == "page" {
		return results.WritePage()
	}
	b, err := find(arguments[0])
	if err != nil {
		return err
	}
	o, err := parseOptions(arguments[1:])
	if err != nil {
		return err
	}
	r := &runner{out: os.Stdout, progress: os.Stderr}
	return r.runAll(ctx, b, o)
}
