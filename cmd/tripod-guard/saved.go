package main

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripod-guard/internal/saved"
)

// savedFlags are the flags of "run" that the saved commands can override.
var savedFlags = []string{"volume", "driver", "programs", "user"}

func savedCommand() *cobra.Command {
	var store saved.Store
	c := &cobra.Command{
		Use: "saved", Short: "List, query or delete the data that was saved before a re-clone or a rewind (run it in the database container)",
		PersistentPreRunE: func(c *cobra.Command, _ []string) (err error) {
			store, err = savedStore(c)
			return err
		},
	}
	for _, name := range savedFlags {
		c.PersistentFlags().String(name, "", `as for "tripod-guard run"; the default is the value of the guard that runs in this container`)
	}
	c.AddCommand(savedQueryCommand(&store), &cobra.Command{
		Use: "list", Short: "List the saved data", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return listSaved(c, store) },
	}, &cobra.Command{
		Use: "delete NAME", Short: "Delete saved data permanently", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return store.Delete(args[0]) },
	})
	return c
}

func savedQueryCommand(store *saved.Store) *cobra.Command {
	var options []string
	c := &cobra.Command{
		Use: "query [NAME] [-- [CLIENT] ARGS...]", Short: "Run a database client against a temporary read-only server on a saved database",
		Example: `  tripod-guard saved query -- psql -c 'SELECT * FROM transfer'
  tripod-guard saved query epoch-3-1 -- pg_dump --table transfer
  tripod-guard saved query -- mysql -e 'SELECT * FROM ledger.transfer'`,
		RunE: func(c *cobra.Command, args []string) error {
			var client []string
			if dash := c.ArgsLenAtDash(); dash >= 0 {
				args, client = args[:dash], args[dash:]
			}
			if len(args) > 1 {
				return errors.New("the command accepts one name. Put -- before the client and its arguments")
			}
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			return store.Query(ctx, strings.Join(args, ""), options, client)
		},
	}
	c.Flags().StringArrayVar(&options, "option", nil, "setting of the temporary server, such as shared_preload_libraries=timescaledb; can be repeated")
	return c
}

// savedStore takes its defaults from the command line of the running guard, which is PID 1 of the container.
func savedStore(c *cobra.Command) (store saved.Store, err error) {
	var f flags
	var running cobra.Command
	f.addTo(&running)
	line, _ := os.ReadFile("/proc/1/cmdline") // without a running guard, the built-in defaults apply
	if words := strings.Split(string(line), "\x00"); len(words) > 1 && filepath.Base(words[0]) == "tripod-guard" && words[1] == "run" {
		err = running.Flags().Parse(words[2:])
	}
	for _, name := range savedFlags {
		if flag := c.Flag(name); flag.Changed {
			err = errors.Join(err, running.Flags().Set(name, flag.Value.String()))
		}
	}
	if err != nil {
		return store, fmt.Errorf("cannot parse the flags of the running tripod-guard: %w", err)
	}
	if store.Kind, err = f.choose(running.Flags()); err != nil {
		return store, err
	}
	store.Place = f.place
	store.Volume, err = filepath.Abs(f.volume)
	return store, err
}

func listSaved(c *cobra.Command, store saved.Store) error {
	entries, err := store.List()
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		c.PrintErrln("The volume has no saved data.")
		return nil
	}
	table := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "NAME\tCONTENT\tSIZE\tPATH")
	for _, e := range entries {
		content := "WAL/binlog"
		if e.Database {
			content = "database"
		}
		fmt.Fprintf(table, "%s\t%s\t%.1f MiB\t%s\n", e.Name, content, float64(e.Size())/(1<<20), e.Path)
	}
	return table.Flush()
}
