// Package imports has the commands that move an external database into a Dataset.
package imports

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/internal/imports/mysql"
	"tripod.dev/tripod/internal/imports/postgresql"
	"tripod.dev/tripod/internal/imports/workflow"
)

const (
	yesUsage      = "perform the steps; without this flag nothing is changed"
	databaseUsage = "the database, if the Dataset has several imports"
)

const startHelp = `Copy a PostgreSQL or MySQL database into a Dataset, and keep replicating its changes.

Without --yes, the command only checks the requirements. With --yes, it copies the schema and the
rows while clients keep writing to the source, and then compares all tables. If the command is
interrupted, run it again. A PostgreSQL copy continues, and an unfinished MySQL copy starts over.

The Dataset's pods connect to the source. They read the password from the key import-password of
the Dataset's credentials Secret.`

const cutoverHelp = `Close the source database to writes, and open the imported database in the Dataset.

The command first compares all tables while clients keep writing. It then pauses writes until the
Dataset has the last transaction, and prints the length of the pause. If a step fails or the pause
reaches --max-pause, it reopens the source. For PostgreSQL, it also copies roles and sequence values.

If the command is killed, or exits with code 4, both databases may be closed. Run it again.`

// NewCommand returns `tripodctl import`.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{Use: "import", Short: "Move a PostgreSQL or MySQL database from an operator, a VM or a managed service into a Dataset"}
	start, cutover := newStartCommand(conn), newCutoverCommand(conn)
	c.Example = start.Example + "\n" + cutover.Example
	c.AddCommand(start, newStatusCommand(conn), cutover, newAbortCommand(conn))
	return c
}

// forDataset completes a command whose argument is a Dataset.
func forDataset(conn *hubconn.Connection, c *cobra.Command, run func(context.Context, dataset) error) *cobra.Command {
	c.Args, c.Annotations = cobra.ExactArgs(1), completion.FirstArg(completion.Dataset)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		namespace, name, _ := strings.Cut(args[0], "/")
		if namespace == "" || name == "" || strings.Contains(name, "/") {
			return errors.New("the argument must have the form NAMESPACE/DATASET. Run `kubectl --context hub get dset -A` to list the datasets")
		}
		return run(cmd.Context(), dataset{conn, client.ObjectKey{Namespace: namespace, Name: name}, cmd.OutOrStdout()})
	}
	return c
}

// forImporter is forDataset with the importer of the Dataset's driver.
func forImporter(conn *hubconn.Connection, c *cobra.Command, run func(context.Context, importer) error) *cobra.Command {
	return forDataset(conn, c, func(ctx context.Context, d dataset) error {
		found, err := d.read(ctx)
		if err != nil {
			return err
		}
		if found.Spec.Driver == mysqlDriver {
			return run(ctx, d.mysql())
		}
		return run(ctx, d.postgresql())
	})
}

func newStartCommand(conn *hubconn.Connection) *cobra.Command {
	var options postgresql.StartOptions
	c := &cobra.Command{
		Use:     "start NAMESPACE/DATASET --from URL",
		Short:   "Copy a PostgreSQL or MySQL database into a Dataset, and keep replicating its changes",
		Long:    startHelp,
		Example: "  tripodctl import start pay/ledger-db --from postgresql://importer@old.example.test/ledger --yes",
	}
	from := c.Flags().String("from", "", "the source, as postgresql://USER@HOST[:PORT]/DATABASE or mysql://USER@HOST[:PORT]/DATABASE, without a password")
	confirmed := c.Flags().Bool("yes", false, yesUsage)
	c.Flags().StringArrayVar(&options.SkipRows, "skip-rows", nil, "a PostgreSQL table to create without its rows, as SCHEMA.TABLE; may be repeated")
	c.Flags().BoolVar(&options.DatasetLocale, "dataset-locale", false,
		"use the Dataset's PostgreSQL locale instead of the source's, which can change the sort order")
	_ = c.MarkFlagRequired("from") // The flag exists.
	return forDataset(conn, c, func(ctx context.Context, d dataset) (err error) {
		if strings.HasPrefix(strings.ToLower(*from), "mysql:") {
			if len(options.SkipRows) > 0 || options.DatasetLocale {
				return errors.New("--skip-rows and --dataset-locale apply only to PostgreSQL")
			}
			address, err := mysql.ParseAddress(*from)
			if err != nil {
				return err
			}
			return d.mysql().Start(ctx, mysql.StartOptions{From: address, DryRun: !*confirmed})
		}
		if options.From, err = postgresql.ParseAddress(*from); err != nil {
			return err
		}
		options.DryRun = !*confirmed
		return d.postgresql().Start(ctx, options)
	})
}

func newCutoverCommand(conn *hubconn.Connection) *cobra.Command {
	options := workflow.CutoverOptions{RecoveryTimeout: 2 * time.Minute}
	c := &cobra.Command{
		Use:     "cutover NAMESPACE/DATASET",
		Short:   "Close the source database, and open the imported database in the Dataset",
		Long:    cutoverHelp,
		Example: "  tripodctl import cutover pay/ledger-db --yes",
	}
	database, confirmed := c.Flags().String("database", "", databaseUsage), c.Flags().Bool("yes", false, yesUsage)
	c.Flags().DurationVar(&options.MaxPause, "max-pause", 30*time.Second, "reopen the source if writes have been paused for this long")
	c.Flags().BoolVar(&options.SkipVerify, "skip-verify", false, "rely on the last comparison of the tables; refused after a restart or failover")
	return forImporter(conn, c, func(ctx context.Context, importer importer) error {
		if options.MaxPause <= 0 {
			return errors.New("--max-pause must be positive, such as 30s")
		}
		name, err := chooseDatabase(ctx, importer, *database)
		if err != nil {
			return err
		}
		options.DryRun = !*confirmed
		return importer.Cutover(ctx, name, options)
	})
}

func newAbortCommand(conn *hubconn.Connection) *cobra.Command {
	var options workflow.AbortOptions
	c := &cobra.Command{
		Use:     "abort NAMESPACE/DATASET",
		Short:   "Delete the imported data, and stop replicating from the source",
		Example: "  tripodctl import abort pay/ledger-db --yes",
	}
	database, confirmed := c.Flags().String("database", "", databaseUsage), c.Flags().Bool("yes", false, yesUsage)
	c.Flags().BoolVar(&options.SkipSource, "skip-source", false, "do not connect to the source, and leave its replication slots in place")
	return forImporter(conn, c, func(ctx context.Context, importer importer) error {
		name, err := chooseDatabase(ctx, importer, *database)
		if err != nil {
			return err
		}
		options.DryRun = !*confirmed
		return importer.Abort(ctx, name, options)
	})
}

func chooseDatabase(ctx context.Context, importer importer, flag string) (string, error) {
	if flag != "" {
		return flag, nil
	}
	switch names, err := importer.Databases(ctx); {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", errors.New("the Dataset has no import. `tripodctl import start` begins one")
	case len(names) > 1:
		return "", fmt.Errorf("the Dataset has imports of the databases %q. Choose one with --database", names)
	default:
		return names[0], nil
	}
}
