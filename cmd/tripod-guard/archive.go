package main

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/archiver"
)

func archiveCommand() *cobra.Command {
	c := &cobra.Command{Use: "archive", Short: "Archive a database continuously", Args: cobra.NoArgs}
	c.AddCommand(archiveRunCommand())
	return c
}

func archiveRunCommand() *cobra.Command {
	var driver string
	var place archiver.Place
	var sidecar archiver.Sidecar
	c := &cobra.Command{
		Use: "run", Short: "Upload the base backups and the log of the database in this pod", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			if sidecar.Driver, err = archiveDriver(driver, place); err != nil {
				return err
			}
			if sampler, ok := sidecar.Driver.(interface{ RetainInterval() time.Duration }); ok {
				sidecar.Tick = sampler.RetainInterval()
			}
			sidecar.Volume, sidecar.Log = place.Volume, slog.New(slog.NewJSONHandler(os.Stderr, nil))
			slog.SetDefault(sidecar.Log)
			sidecar.Log.Info("archiver started", "driver", driver, "version", version)
			sidecar.Run(ctx)
			return nil
		},
	}
	fs := c.Flags()
	fs.StringVar(&driver, "driver", guard.ReleasedDriver, "database engine to archive")
	fs.StringVar(&place.Volume, "volume", "/var/lib/tripod-db", "the guard's --volume")
	fs.StringVar(&place.Secrets, "secrets", "/etc/tripod-db", "directory with the database's credentials")
	fs.IntVar(&place.Port, "port", 5432, "port of the database")
	fs.StringVar(&place.Programs, "programs", "", "directory with the database's binaries in this container")
	fs.StringVar(&place.Scratch, "scratch", os.TempDir(), "directory for files with credentials, which the database's container must not mount")
	fs.StringVar(&sidecar.ConfigFile, "config", "/etc/tripod-archive/config.json",
		"file with the stores, the key and the schedules; it is read again every few seconds")
	return c
}
