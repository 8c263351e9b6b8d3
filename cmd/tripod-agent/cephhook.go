package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"tripod.dev/tripod/cmd/tripod-agent/internal/cephhook"
	"tripod.dev/tripod/failover/driver/claims"
	"tripod.dev/tripod/failover/driver/socket"
	"tripod.dev/tripod/internal/durable"
)

const cephHookHelp = `Serve the storage hook for Ceph RBD mirroring on a Unix socket. See docs/ceph.md.

The hook runs the commands rbd, rados and ceph. They read /etc/ceph/ceph.conf, or the
file in CEPH_CONF, and further options from CEPH_ARGS, for example "--id tripod".`

func newCephHookCommand() *cobra.Command {
	var path, kubeconfig string
	var store cephhook.KubeStore
	command := &cobra.Command{
		Use: "ceph-hook", Short: "Serve the storage hook for Ceph RBD mirroring", Long: cephHookHelp, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			return serveCephHook(ctx, path, kubeconfig, store)
		},
	}
	set := command.Flags()
	set.StringVar(&path, "socket", "/run/ceph-hook/hook.sock", "path of the Unix socket, which only this user can open")
	set.StringVar(&kubeconfig, "kubeconfig", "", "kubeconfig of this cluster; default: the pod's service account")
	set.StringVar(&store.Namespace, "namespace", envOr("POD_NAMESPACE", "tripod-system"), "namespace in which the hook stores its state")
	set.StringSliceVar(&store.ClusterIDs, "cluster-ids", []string{"rook-ceph"}, "the clusterID values of the PersistentVolumes in this Ceph cluster")
	command.AddCommand(&cobra.Command{
		Use: "install DIRECTORY", Short: "Copy this binary into DIRECTORY, so that a Ceph container can run it", Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			binary, err := os.ReadFile("/proc/self/exe")
			if err != nil {
				return err
			}
			return durable.WriteFile(filepath.Join(args[0], "tripod-agent"), binary, 0o755)
		},
	})
	return command
}

func serveCephHook(ctx context.Context, path, kubeconfig string, store cephhook.KubeStore) error {
	for _, program := range []string{"rbd", "rados", "ceph"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("the command %s is missing. Run the hook in a Ceph image, or install ceph-common", program)
		}
	}
	config, err := clusterConfig(kubeconfig)
	if err != nil {
		return err
	}
	cluster, err := claims.Connect(config)
	if err != nil {
		return err
	}
	store.Client = cluster.Core
	if info, err := os.Lstat(path); err == nil && info.Mode().Type() == os.ModeSocket {
		_ = os.Remove(path) // A killed hook leaves its socket behind. Listen reports a failure to remove it.
	}
	syscall.Umask(0o077)
	listener, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	server, log := grpc.NewServer(), slog.New(slog.NewTextHandler(os.Stderr, nil))
	socket.Register(server, cephhook.New(store, version, log))
	// GracefulStop lets a promotion finish.
	defer context.AfterFunc(ctx, server.GracefulStop)()
	log.Info("serving the Ceph storage hook", "socket", path, "version", version)
	return server.Serve(listener)
}
