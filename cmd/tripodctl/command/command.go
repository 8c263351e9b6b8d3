// Package command gives other programs the command tree of tripodctl, to run it in their own process or to document it.
package command

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli"
)

// New returns the root command, which reports the given version. Each command tree may be executed once.
func New(version string) *cobra.Command { return cli.NewCommand(version) }
