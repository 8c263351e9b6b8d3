// Command tripodctl is the command-line client of a Tripod hub. It also works as `kubectl tripod` if it is
// on the PATH as kubectl-tripod.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/buildversion"
	"tripod.dev/tripod/internal/exit"
)

// version is set by the linker.
var version = "dev"

func main() { os.Exit(run()) }

// run runs the program and returns its exit code.
func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := cli.NewCommand(buildversion.Complete(version)).ExecuteContext(ctx)
	code := exit.Code(err)
	if code != 0 && code != exit.CodeNotReady {
		fmt.Fprintln(os.Stderr, "tripodctl:", hubconn.Explain(err))
	}
	return code
}
