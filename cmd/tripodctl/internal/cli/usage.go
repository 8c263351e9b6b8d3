package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// addUsageToErrors replaces Cobra's errors about the number of arguments with the usage line, and makes an
// unknown subcommand an error. A command's own validation errors are returned unchanged.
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
		err := check(cmd, args)
		if err != nil && isArgumentCountError(err) {
			return fmt.Errorf("wrong number of arguments (%d): use `%s`", len(args), cmd.UseLine())
		}
		return err
	}
}

// isArgumentCountError distinguishes the errors of Cobra's generic validators from a command's own errors.
// Cobra has no error type for them, and cobra.NoArgs reports an extra argument as an unknown command.
func isArgumentCountError(err error) bool {
	return strings.Contains(err.Error(), " arg(s), ") || strings.HasPrefix(err.Error(), "unknown command ")
}
