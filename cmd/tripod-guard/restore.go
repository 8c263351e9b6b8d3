package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"tripod.dev/tripod/cmd/tripod-guard/internal/restorer"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/archiver"
	"tripod.dev/tripod/failover/guard/builtin"
	"tripod.dev/tripod/failover/guard/process"
	"tripod.dev/tripod/failover/guard/volume"
	"tripod.dev/tripod/internal/archive/restorejob"
)

// restoreFlags are the flags that the commands of a restore's pod share.
type restoreFlags struct {
	driver, job, result string
	volume              restorer.Volume
	place               archiver.Place
}

func restoreCommand() *cobra.Command {
	var f restoreFlags
	c := &cobra.Command{Use: "restore", Short: "Restore a database from its continuous archive, in a restore's pod", Args: cobra.NoArgs}
	fs := c.PersistentFlags()
	fs.StringVar(&f.driver, "driver", guard.ReleasedDriver, "database engine to restore")
	fs.StringVar(&f.job, "job", "/etc/tripod-restore/job.json", "file with the store, the key and the target")
	fs.StringVar(&f.result, "result", "/dev/termination-log", "file to which an error is written")
	fs.StringVar(&f.volume.Path, "volume", "/var/lib/tripod-restore", "an empty directory for the restored database")
	fs.StringVar(&f.volume.Owner, "owner", "", "unique ID of the restore; a volume of another restore is refused")
	fs.StringVar(&f.place.Secrets, "secrets", "/etc/tripod-db", "directory with the database's credentials")
	fs.IntVar(&f.place.Port, "port", 5432, "port of the restored database")
	fs.StringVar(&f.place.Programs, "programs", "", "directory with the database's binaries in this container")
	fs.StringVar(&f.place.Scratch, "scratch", os.TempDir(), "directory for temporary files")
	c.AddCommand(f.command("fetch", "Download a base backup and the log up to the target", f.fetch), f.serveCommand(),
		f.command("list", "Print the base backups and the restorable intervals", f.list), f.transactionsCommand(), f.pointCommand())
	return c
}

func (f *restoreFlags) command(name, short string, run func(context.Context, archiver.Restorer) error) *cobra.Command {
	return &cobra.Command{Use: name, Short: short, Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
		ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGTERM, syscall.SIGINT)
		defer stop()
		slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
		f.place.Volume = f.volume.Data()
		var driver archiver.Restorer
		err := f.volume.Claim() // It comes first, so that any other exit code proves that the volume was empty.
		if err == nil {
			driver, err = archiveDriver(f.driver, f.place)
		}
		if err == nil {
			err = run(ctx, driver)
		}
		if err != nil {
			return errors.Join(err, os.WriteFile(f.result, fmt.Appendf(nil, "%.2000s", err), 0o644))
		}
		return nil
	}}
}

func (f *restoreFlags) fetch(ctx context.Context, driver archiver.Restorer) error {
	if f.volume.IsFetched() { // The job's Secret is deleted after the download.
		return nil
	}
	store, target, err := restorer.Open(f.job)
	if err != nil {
		return err
	}
	return restorer.Fetch(ctx, driver, store, target, f.volume, restorer.ProgressWriter(os.Stdout))
}

func (f *restoreFlags) list(ctx context.Context, driver archiver.Restorer) error {
	store, _, err := restorer.Open(f.job)
	if err != nil {
		return err
	}
	catalog, err := driver.List(ctx, store)
	if err != nil {
		return err
	}
	return restorejob.Report{Catalog: &catalog}.Write(os.Stdout)
}

func (f *restoreFlags) transactionsCommand() *cobra.Command {
	var filter restorer.Filter
	c := f.command("transactions", "Print the commits of a period", func(ctx context.Context, driver archiver.Restorer) error {
		store, _, err := restorer.Open(f.job)
		if err != nil {
			return err
		}
		return restorer.WriteTransactions(ctx, driver, store, filter, os.Stdout)
	})
	c.Flags().TimeVar(&filter.Since, "since", time.Time{}, []string{time.RFC3339Nano}, "start of the period")
	c.Flags().TimeVar(&filter.Until, "until", time.Time{}, []string{time.RFC3339Nano}, "end of the period (default: the end of the archive)")
	c.Flags().StringVar(&filter.Match, "match", "", "text that a transaction's summary must contain")
	c.Flags().IntVar(&filter.Limit, "limit", 100, "number of transactions to print, counted from the end")
	return c
}

func (f *restoreFlags) pointCommand() *cobra.Command {
	var until time.Time
	c := f.command("point", "Print the last restore point of a KeySpace up to a time", func(ctx context.Context, _ archiver.Restorer) error {
		store, _, err := restorer.Open(f.job)
		if err != nil {
			return err
		}
		point, err := archiver.FindPoint(ctx, store, until)
		if err != nil {
			return err
		}
		return restorejob.Report{Point: &point}.Write(os.Stdout)
	})
	c.Flags().TimeVar(&until, "until", time.Time{}, []string{time.RFC3339Nano}, "latest time of the point")
	return c
}

func (f *restoreFlags) serveCommand() *cobra.Command {
	var readiness string
	c := f.command("serve", "Replay the downloaded log, and then serve clients", func(ctx context.Context, driver archiver.Restorer) error {
		return f.serve(ctx, driver, readiness)
	})
	c.Flags().StringVar(&readiness, "readiness", ":7480", "address for readiness probes and for the replica that copies the database; it opens at the target")
	return c
}

func (f *restoreFlags) serve(ctx context.Context, driver archiver.Restorer, readiness string) error {
	if !f.volume.IsFetched() {
		return fmt.Errorf("volume %s has no complete download. Run `tripod-guard restore fetch` first", f.volume.Path)
	}
	at, err := f.openPlace()
	if err != nil {
		return err
	}
	defer at.Volume.Close()
	// The supervisor outlives the database, so that it can stop in order.
	supervising, stopSupervisor := context.WithCancel(context.WithoutCancel(ctx))
	server := &archiver.RestoreServer{Driver: driver, Place: at, Address: readiness, Dataset: os.Getenv(restorejob.DatasetVariable), UID: f.volume.Owner,
		Progress: restorer.ProgressWriter(os.Stdout), Ready: func(lastCommit time.Time) {
			_ = restorejob.Report{Ready: &restorejob.Ready{LastCommit: lastCommit}}.Write(os.Stdout) // A restore does not depend on its log.
		}}
	group, serving := errgroup.WithContext(ctx)
	group.Go(func() error { return at.Processes.Run(supervising) })
	group.Go(func() error {
		defer stopSupervisor()
		if err := server.Run(serving); ctx.Err() == nil {
			return err
		}
		return nil
	})
	return group.Wait()
}

func (f *restoreFlags) openPlace() (at guard.Place, err error) {
	at = guard.Place{Programs: f.place.Programs, Secrets: f.place.Secrets, Port: f.place.Port, Cluster: "restore", Apart: true, Listens: true}
	for _, kind := range builtin.Kinds() {
		if kind.Name == f.driver {
			at.Programs = cmp.Or(at.Programs, kind.Programs)
		}
	}
	if at.Processes, err = process.NewSupervisor(); err != nil {
		return at, err
	}
	// The passwords are those of production, so a superuser of the restored database must not read their files.
	if os.Getpid() == 1 {
		if err := at.Processes.Confine(process.Sandbox{Landlock: process.LandlockAvailable(), Secret: []string{at.Secrets}, State: f.volume.State()}); err != nil {
			return at, err
		}
	}
	at.Volume, err = volume.Open(f.volume.Data())
	return at, err
}
