// Command tripod-hub is one member of a Tripod hub: flags, configuration, New,
// Run.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/go-logr/logr"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"tripod.dev/tripod/hub"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/headroom"
)

const usage = `tripod-hub runs one member of a Tripod hub.

  tripod-hub --config FILE
  tripod-hub recover …     recover the hub on a surviving member after the loss of quorum
  tripod-hub restore …     restore the hub from a backup
  tripod-hub backup …      back up a stopped member
  tripod-hub found …       create a new hub before all of its members are running
  tripod-hub erase …       delete this member's data and keys when you decommission the hub

This binary includes the store, the Kubernetes API, the gateway and the DNS server.
FILE is the same on every member, except for name, bootstrap and dns.listen:

  name: hub-a                    # this member
  dataDir: /var/lib/tripod
  bootstrap: true                # on exactly one member, at the first start
  hubTokenFile: /etc/tripod/hub-token   # the same secret on every member
  members:
  - {name: hub-a, region: north, center: north-1, address: 192.0.2.1}
  - {name: hub-b, region: north, center: north-2, address: 192.0.2.2}
  - {name: hub-c, region: south, center: south-1, address: 192.0.2.3}
  dns: {listen: "192.0.2.1:53", zones: [example.test]}
  # encryptionConfigFile: FILE   # your own instead of the hub's keys, e.g. a KMS
  # drivers: [NAME]              # external dataset drivers; the same on every member
  storeQuota: 8Gi                # above this size, writes that add data are rejected; the same on every member

Ports: 6443 Kubernetes API and gateway, 6444 agents and automation, 6445 Raft,
2379 etcd API. The first start writes DATADIR/admin.kubeconfig; the member logs
a message when it is ready.

Flags:
`

// options are what the flags of a running member say.
type options struct {
	config, level string
	version       bool
}

func newFlags(into *options) *flag.FlagSet {
	flags := flag.NewFlagSet("tripod-hub", flag.ExitOnError)
	flags.Usage = func() {
		fmt.Fprint(flags.Output(), usage)
		flags.PrintDefaults()
	}
	flags.StringVar(&into.config, "config", "", "configuration file (required)")
	flags.StringVar(&into.level, "log-level", "info", "debug, info, warn or error")
	flags.BoolVar(&into.version, "version", false, "print the version and exit")
	return flags
}

func main() {
	var with options
	flags := newFlags(&with)
	_ = flags.Parse(os.Args[1:]) // it exits
	if with.version {
		fmt.Println("tripod-hub", hub.Version)
		return
	}
	var err error
	switch action := flags.Arg(0); {
	case action == statement.Recover || action == statement.Restore:
		err = found(context.Background(), action, flags.Args()[1:], os.Stdout)
	case action == "backup":
		err = backUp(context.Background(), flags.Args()[1:], os.Stdout)
	case action == "erase":
		err = erase(context.Background(), flags.Args()[1:], os.Stdout)
	case action == "found":
		err = allowFounding(context.Background(), flags.Args()[1:])
	case with.config == "" || action != "":
		flags.Usage()
		os.Exit(2)
	default:
		err = run(with.config, with.level)
	}
	if errors.Is(err, flag.ErrHelp) {
		return
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "tripod-hub:", err)
		os.Exit(1)
	}
}

func run(path, level string) error {
	var threshold slog.Level
	if err := threshold.UnmarshalText([]byte(level)); err != nil {
		return fmt.Errorf("--log-level %q is invalid. Use debug, info, warn or error", level)
	}
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: threshold}))
	ctrllog.SetLogger(logr.FromSlogHandler(logger.Handler()))
	config, err := hub.LoadConfig(path)
	if err != nil {
		return err
	}
	if os.Getenv("GOGC") == "" { // whoever sets it wants that
		defer headroom.Follow(headroom.Least)()
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	member, err := hub.New(ctx, config, logger)
	if err != nil {
		return err
	}
	err = member.Run(ctx)
	if errors.Is(err, hub.ErrStartAgain) {
		logger.Error("this hub member is restarting itself", "error", err)
		return startAgain()
	}
	if err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// startAgain re-executes this process, so that it needs no supervisor.
func startAgain() error {
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, os.Args, os.Environ())
	}
	return fmt.Errorf("tripod-hub cannot restart itself and must be started manually: %w", err)
}
