// Package apps has the commands that show applications, their readiness, backups and verification.
package apps

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	var all bool
	c := &cobra.Command{
		Use:   "apps",
		Short: "List applications with their active cluster, health and failover readiness",
		Long: `List applications with their active cluster, health and failover readiness.

HEALTH summarizes an application's placements, datasets, DNS names, backups, probe and checks.
An application is Ready when Tripod would handle the next failure automatically. The problems
are printed below the table, on standard error. During an outage, its cause and the next step come
first, and its consequences are only counted. A database without a backup gets a warning there,
which does not affect the exit code.

Exit code 2 means that an application is Unavailable or Degraded, or that it is not
Available, not Protected or not Ready.`,
		Example: `  tripodctl apps
  tripodctl apps -n pay --watch
  tripodctl apps -o jsonpath='{.items[*].metadata.name}'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			apps, err := conn.Applications(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			if format == "json" {
				return cmp.Or(output.JSON(cmd.OutOrStdout(), apps), checkHealthy(apps))
			}
			if len(apps) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no applications found; see deploy/ledger for an example")
				return nil
			}
			err = printApps(cmd.OutOrStdout(), cmd.ErrOrStderr(), apps, format == "wide", all)
			noteMissingBackups(cmd.Context(), conn, namespace, cmd.ErrOrStderr(), apps)
			return err
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	c.Flags().BoolVar(&all, "all", false, "also list the consequences of an outage")
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.ApplicationList{}, client.InNamespace(namespace))
	}, "table", "wide", "json")
	return c
}

// printApps writes the notes apart from the table, because scripts read the table.
func printApps(table, notes io.Writer, apps []v1alpha1.Application, wide, all bool) error {
	header := []string{"NAMESPACE", "NAME", "ACTIVE", "AVAILABLE", "PROTECTED", "READY", "LAST-RUN", "HEALTH"}
	if wide {
		header = append(header, "DATASETS", "AGE")
	}
	var rows [][]string
	for _, a := range apps {
		last := ""
		if r := a.Status.LastRun; r != nil {
			last = fmt.Sprintf("%s %s", r.Name, r.Phase)
			if r.RTOSeconds != "" {
				last += " in " + r.RTOSeconds + "s"
			}
		}
		rows = append(rows, []string{
			a.Namespace, a.Name, strings.Join(a.Status.Active, ","),
			output.Condition(a.Status.Conditions, v1alpha1.ConditionAvailable),
			output.Condition(a.Status.Conditions, v1alpha1.ConditionProtected),
			output.Condition(a.Status.Conditions, v1alpha1.ConditionReady), last, string(a.CurrentHealth().State),
			strings.Join(a.Spec.Datasets, ","), output.Age(a.CreationTimestamp.Time),
		}[:len(header)])
	}
	if err := output.Table(table, header, rows); err != nil {
		return err
	}
	printNotes(notes, apps, all)
	return checkHealthy(apps)
}

// checkHealthy returns a not-ready error unless every application is healthy and could fail over automatically.
func checkHealthy(apps []v1alpha1.Application) error {
	for _, a := range apps {
		if state := a.CurrentHealth().State; state == v1alpha1.HealthUnavailable || state == v1alpha1.HealthDegraded {
			return exit.ErrNotReady
		}
		for _, kind := range []string{v1alpha1.ConditionAvailable, v1alpha1.ConditionProtected, v1alpha1.ConditionReady} {
			if !meta.IsStatusConditionTrue(a.Status.Conditions, kind) {
				return exit.ErrNotReady
			}
		}
	}
	return nil
}
