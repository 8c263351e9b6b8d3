package cli

import (
	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/protection"
)

// newProtectCommand returns the command protect with its completions declared.
func newProtectCommand(conn *hubconn.Connection) *cobra.Command {
	c := protection.NewProtectCommand(conn)
	completion.Flag(c.Flags(), "cluster", completion.Cluster)
	completion.Flag(c.Flags(), "to", completion.Cluster)
	return c
}

// newRemoveCommand returns the command remove with its completions declared.
func newRemoveCommand(conn *hubconn.Connection) *cobra.Command {
	c := protection.NewRemoveCommand(conn)
	kinds := map[string]completion.Kind{"protection": completion.Dataset, "cluster": completion.Cluster}
	for _, sub := range c.Commands() {
		if kind, ok := kinds[sub.Name()]; ok {
			sub.Annotations = completion.FirstArg(kind)
		}
	}
	return c
}
