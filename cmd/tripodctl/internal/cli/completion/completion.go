// Package completion completes the names of the hub's objects in a shell. Each command declares which kinds its argument and flags name.
package completion

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
)

// Kind is a kind of object whose names can be completed.
type Kind string

// The names of namespaced kinds are completed as NAMESPACE/NAME.
const (
	Application   Kind = "Application"
	Cluster       Kind = "Cluster"
	Dataset       Kind = "Dataset"
	GlobalService Kind = "GlobalService"
	KeySpace      Kind = "KeySpace"
	Placement     Kind = "Placement"
	Plan          Kind = "RecoveryPlan"
	ReleaseOrder  Kind = "ReleaseOrder"
	Run           Kind = "RecoveryRun"
	Session       Kind = "TerminalSession"
)

// Cell is a cell of the KeySpace that the command's first argument names.
const Cell Kind = "Cell"

// annotation holds the declared Kind of a command or a flag.
const annotation = "tripod.dev/completion"

// FirstArg returns the Annotations of a command whose first argument names an object.
func FirstArg(kind Kind) map[string]string { return map[string]string{annotation: string(kind)} }

// Args returns the Annotations of a command whose first two arguments name objects.
func Args(first, second Kind) map[string]string {
	return map[string]string{annotation: string(first + " " + second)}
}

// Flag declares that a flag's value names an object. It panics if the flag is not defined.
func Flag(flags *pflag.FlagSet, name string, kind Kind) {
	if err := flags.SetAnnotation(name, annotation, []string{string(kind)}); err != nil {
		panic(err)
	}
}

// Register activates the completions that c and its subcommands have declared.
func Register(c *cobra.Command, conn *hubconn.Connection) {
	for _, sub := range c.Commands() {
		Register(sub, conn)
	}
	if kinds := strings.Fields(c.Annotations[annotation]); len(kinds) > 0 {
		c.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) >= len(kinds) {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return complete(conn, Kind(kinds[len(args)]))(cmd, args, prefix)
		}
	}
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		for _, kind := range f.Annotations[annotation] {
			_ = c.RegisterFlagCompletionFunc(f.Name, complete(conn, Kind(kind))) // fails only for a flag that already has a completion
		}
	})
}
