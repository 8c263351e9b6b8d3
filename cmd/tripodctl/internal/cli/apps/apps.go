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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "apps",
		Short: "List applications with their active cluster, health and failover readiness",
		Long: `List applications with their active cluster, health and failover readiness.

HEALTH summarizes an application's placements, datasets, DNS names, backups, probe and checks.
An application is Ready when Tripod would handle the next failure automatically. Each problem
and the command to run next are printed below the table, on standard error. A database without a
backup gets a warning there, which does not affect the exit code.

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
			err = printApps(cmd.OutOrStdout(), cmd.ErrOrStderr(), apps, format == "wide")
			noteMissingBackups(cmd.Context(), conn, namespace, cmd.ErrOrStderr(), apps)
			return err
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.ApplicationList{}, client.InNamespace(namespace))
	}, "table", "wide", "json")
	return c
}

// printApps writes the notes apart from the table, because scripts read the table.
func printApps(table, notes io.Writer, apps []v1alpha1.Application, wide bool) error {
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
	for i := range apps {
		var lines strings.Builder
		noteWaits(&lines, &apps[i])
		noteNotReady(&lines, &apps[i])
		noteProblems(&lines, &apps[i])
		noteHubOutage(&lines, &apps[i])
		fmt.Fprint(notes, lines.String())
	}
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

func noteNotReady(notes io.Writer, a *v1alpha1.Application) {
	if ready := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionReady); ready != nil && ready.Status != metav1.ConditionTrue {
		fmt.Fprintf(notes, "application %s/%s is not Ready: %s\n", a.Namespace, a.Name, ready.Message)
	}
}

// noteProblems adds the problems that the notes do not contain yet.
func noteProblems(notes *strings.Builder, a *v1alpha1.Application) {
	for _, p := range a.CurrentHealth().Problems {
		if !strings.Contains(notes.String(), p.Message) {
			fmt.Fprintf(notes, "application %s/%s is %s: %s\n", a.Namespace, a.Name, p.State, output.OneLine(p.Message))
		}
	}
}

// noteWaits prints one sentence about the most serious wait of an application's databases, and one about
// missed objectives.
func noteWaits(notes io.Writer, a *v1alpha1.Application) {
	for _, kind := range []string{v1alpha1.ConditionAvailable, v1alpha1.ConditionUpToDate, v1alpha1.ConditionProtected} {
		if c := meta.FindStatusCondition(a.Status.Conditions, kind); c != nil && c.Status == metav1.ConditionFalse {
			fmt.Fprintf(notes, "application %s/%s is not %s: %s\n", a.Namespace, a.Name, kind, c.Message)
			break
		}
	}
	if c := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionObjectivesMet); c != nil && c.Status == metav1.ConditionFalse {
		fmt.Fprintf(notes, "application %s/%s has the condition ObjectivesMet=False: %s\n", a.Namespace, a.Name, c.Message)
	}
}

// noteHubOutage prints why an application's database would stop while the hub is down.
func noteHubOutage(notes io.Writer, a *v1alpha1.Application) {
	if c := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionSurvivesHubOutage); c != nil && c.Status != metav1.ConditionTrue {
		fmt.Fprintf(notes, "%s/%s: %s\n", a.Namespace, a.Name, c.Message)
	}
}
