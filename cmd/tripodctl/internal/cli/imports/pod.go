package imports

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/spf13/pflag"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/imports/podexec"
	"tripod.dev/tripod/internal/imports/workflow"
)

// primaryPod finds the database container of a Dataset's primary, and reaches it through the gateway.
func (d dataset) primaryPod(ctx context.Context, driver string) (podexec.Pod, error) {
	primary, err := d.primaryMember(ctx, driver)
	if err != nil {
		return podexec.Pod{}, err
	}
	hub, err := d.conn.SingleMemberConfig(ctx)
	if err != nil {
		return podexec.Pod{}, err
	}
	cluster, err := procedure.NewClient(procedure.Gateway(hub, primary.Cluster))
	if err != nil {
		return podexec.Pod{}, err
	}
	key := client.ObjectKey{Namespace: d.key.Namespace, Name: v1alpha1.StatefulSetOf(d.key.Name, primary.Parameters) + "-0"}
	var pod corev1.Pod
	if err := cluster.Get(ctx, key, &pod); err != nil {
		return podexec.Pod{}, fmt.Errorf("cannot read the primary's pod %s in cluster %s: %w", key, primary.Cluster, err)
	}
	for _, c := range pod.Spec.Containers {
		if command := slices.Concat(c.Command, c.Args); len(command) > 1 && path.Base(command[0]) == "tripod-guard" && command[1] == "run" {
			found, err := parseGuardFlags(command[2:])
			found.Exec = func(ctx context.Context, command []string, stdin io.Reader, stdout, stderr io.Writer) error {
				return procedure.Stream(ctx, hub, primary.Cluster, key, c.Name, command, stdin, stdout, stderr)
			}
			return found, err
		}
	}
	return podexec.Pod{}, fmt.Errorf("pod %s has no container with the command `tripod-guard run`. Run that command directly, without a shell wrapper", key)
}

// parseGuardFlags reads the paths from the arguments of `tripod-guard run`, with that command's defaults.
func parseGuardFlags(arguments []string) (pod podexec.Pod, err error) {
	flags := pflag.NewFlagSet("tripod-guard run", pflag.ContinueOnError)
	flags.ParseErrorsAllowlist.UnknownFlags = true
	flags.StringVar(&pod.Volume, "volume", "/var/lib/tripod-db", "")
	flags.StringVar(&pod.Programs, "programs", "", "")
	secrets := flags.String("secrets", "/etc/tripod-db", "")
	err = flags.Parse(arguments)
	pod.PasswordFile = path.Join(*secrets, workflow.PasswordKey)
	return pod, err
}
