package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// addUsageToErrors adds the usage line to errors about arguments and flags, and makes an unknown subcommand an
// error.
func addUsageToErrors(c *cobra.Command) {
	for _, sub := range c.Commands() {
		addUsageToErrors(sub)
	}
	if c.HasSubCommands() && !c.Runnable() {
		if c.HasParent() {
			c.Args = cobra.ArbitraryArgs
			c.RunE = func(cmd *cobra.Command, args []string) error {
				if len(args) == 0 {
					return cmd.Help()
				}
				return fmt.Errorf("unknown command %q. Run `%s --help` to list the commands", args[0], cmd.CommandPath())
			}
		}
		return
	}
	check := c.Args
	c.Args = func(cmd *cobra.Command, args []string) error {
		if check == nil {
			return nil
		}
		if err := check(cmd, args); err != nil {
			return fmt.Errorf("wrong number of arguments (%d): use `%s`", len(args), cmd.UseLine())
		}
		return nil
	}
}
