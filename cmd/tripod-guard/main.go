// Command tripod-guard is PID 1 of a database's container: it runs the database
// as its child and kills it when the proof of the primary role runs out.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripod-guard/internal/restorer"
	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/internal/archive"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/internal/dbtls"
	"tripod.dev/tripod/internal/drill/netcheck"
)

var version = "dev"

const help = `tripod-guard runs a database as its child process, and stops it when it must be fenced.

It is PID 1 of the database's container: an init container copies it there with
"tripod-guard install", and "tripod-guard run" is the container's command. It
renews the primary's lease through the cluster's agents on every tick, and kills
the database before the lease expires. deploy/ledger/20-database.yaml shows a
StatefulSet with it.`

func main() {
	if err := newCommand().Execute(); err != nil {
		fmt.Fprintln(os.Stderr, "tripod-guard:", err)
		if errors.Is(err, netcheck.ErrReachable) {
			os.Exit(netcheck.ExitReachable)
		}
		if errors.Is(err, restorer.ErrVolumeNotEmpty) {
			os.Exit(restorejob.ExitVolumeNotEmpty)
		}
		os.Exit(1)
	}
}

func newCommand() *cobra.Command {
	root := &cobra.Command{
		Use: "tripod-guard", Short: "Run a database, and stop it when it may no longer be the primary (fencing)", Long: help,
		Version: version, SilenceUsage: true, SilenceErrors: true,
	}
	root.AddCommand(installCommand(), runCommand(), drillCommand(), releaseCommand(), savedCommand(), archiveCommand(), restoreCommand())
	return root
}

type flags struct {
	database
	guard       guard.Config
	credentials string
	landlock    string
}

func runCommand() *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use: "run", Short: "Run and supervise the database in this pod", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			kind, err := f.choose(c.Flags())
			if err != nil {
				return err
			}
			return run(ctx, f, kind)
		},
	}
	f.addTo(c)
	return c
}

func (f *flags) addTo(c *cobra.Command) {
	fs := c.Flags()
	fs.StringSliceVar(&f.guard.Agents, "agents", []string{"tripod-agent-replicas.tripod-system.svc:7443"},
		"HOST:PORT of every agent replica; names are re-resolved periodically")
	fs.StringSliceVar(&f.guard.Hubs, "hubs", nil, "HOST:PORT of hub members to contact while no agent responds, in addition to those in the credentials directory")
	fs.StringVar(&f.guard.Address, "address", os.Getenv("POD_IP"), "address where pods of this cluster reach the database; the port is added when missing")
	fs.StringVar(&f.guard.Pod, "pod", os.Getenv("HOSTNAME"), "this pod's name")
	fs.DurationVar(&f.guard.Tick, "tick", time.Second, "how often tripod-guard asks to renew its lease")
	fs.DurationVar(&f.guard.Margin, "margin", 500*time.Millisecond, "safety margin: tripod-guard kills the primary this long before its lease (permission "+
		"to run the primary) expires")
	fs.StringVar(&f.credentials, "credentials", "/etc/tripod-guard", "directory with tls.crt, tls.key, ca.crt and hubs, from the Secret that the agent creates")
	fs.StringVar(&f.volume, "volume", "/var/lib/tripod-db", "directory for the replica's data and tripod-guard's state")
	fs.StringVar(&f.landlock, "landlock", landlockAuto, "whether Landlock keeps a database that runs as tripod-guard's own user away from "+
		"the guard's key and state: auto (if the kernel supports it), require or off")
	fs.IntVar(&f.place.Port, "port", 5432, "port of the database")
	f.database.addTo(fs)
}

func run(ctx context.Context, f flags, kind guard.Kind) error {
	log := slog.New(slog.NewJSONHandler(os.Stderr, nil))
	slog.SetDefault(log)
	credentials := guard.Credentials{
		Certificate: filepath.Join(f.credentials, "tls.crt"),
		Key:         filepath.Join(f.credentials, "tls.key"),
		Authority:   filepath.Join(f.credentials, "ca.crt"),
		Hubs:        filepath.Join(f.credentials, guard.HubsFile),
	}
	_, _, identity, err := credentials.Load()
	if err != nil {
		return fmt.Errorf("%w; mount the Secret that the agent creates for the dataset at %s", err, f.credentials)
	}
	if f.guard.Address != "" && !strings.Contains(f.guard.Address, ":") {
		f.guard.Address += ":" + strconv.Itoa(f.place.Port)
	}
	f.guard.Identity, f.guard.Credentials, f.guard.Version, f.guard.Log = identity, credentials, version, log
	f.guard.Driver, f.place.Cluster, f.place.IssuedTLS = kind.Name, identity.Cluster, filepath.Join(f.credentials, dbtls.MaterialKey)
	if f.confinement, err = f.sandbox(); err != nil {
		return err
	}
	f.guard.KeyExposure = keyExposure(credentials.Key, f.place.User, f.confinement)
	return f.with(ctx, kind, func(d guard.Database) error {
		d.Parts.ArchiverStatus = func() []byte { return archive.ReadSummary(f.volume, time.Now()) }
		g, err := guard.New(f.guard, d.Parts)
		if err != nil {
			return err
		}
		log.Info("guard started", "dataset", identity.Key(), "cluster", identity.Cluster, "driver", kind.Name, "init", os.Getpid() == 1,
			"uid", os.Geteuid(), "landlock", f.confinement != nil && f.confinement.Landlock)
		return g.Run(ctx)
	})
}
