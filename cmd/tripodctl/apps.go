package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

func newAppsCommand(door *connection) *cobra.Command {
	var output, namespace string
	c := &cobra.Command{
		Use:   "apps",
		Short: "List the applications, where they are active and whether they could move",
		Long: `List the applications, where they are active and whether they could move.

HEALTH is the hub's assessment of an application with its placements, datasets, names,
backups, probe and checks. An application is Ready when the next loss would be handled
automatically. Lines below the table, on standard error, name each problem and the next command.

Exit code 2 means that an application is Unavailable or Degraded, or that it is not
Available, not Protected or not Ready.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			apps, err := door.applications(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			if output == "json" {
				return cmp.Or(printJSON(cmd.OutOrStdout(), apps), allWell(apps))
			}
			if len(apps) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no application yet: deploy/ledger shows one")
				return nil
			}
			return printApps(cmd.OutOrStdout(), cmd.ErrOrStderr(), apps)
		},
	}
	namespaceFlag(c, &namespace)
	outputFlag(c, &output, "table", "json")
	return c
}

// printApps keeps the notes out of the table, which scripts read.
func printApps(table, notes io.Writer, apps []v1alpha1.Application) error {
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
			condition(a.Status.Conditions, v1alpha1.ConditionAvailable),
			condition(a.Status.Conditions, v1alpha1.ConditionProtected),
			condition(a.Status.Conditions, v1alpha1.ConditionReady), last, string(a.CurrentHealth().State),
		})
	}
	if err := printTable(table, []string{"NAMESPACE", "NAME", "ACTIVE", "AVAILABLE", "PROTECTED", "READY", "LAST-RUN", "HEALTH"}, rows); err != nil {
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
	return allWell(apps)
}

// allWell is errNotReady unless every application serves, and would survive the next loss by itself.
func allWell(apps []v1alpha1.Application) error {
	for _, a := range apps {
		if state := a.CurrentHealth().State; state == v1alpha1.HealthUnavailable || state == v1alpha1.HealthDegraded {
			return errNotReady
		}
		for _, kind := range []string{v1alpha1.ConditionAvailable, v1alpha1.ConditionProtected, v1alpha1.ConditionReady} {
			if !meta.IsStatusConditionTrue(a.Status.Conditions, kind) {
				return errNotReady
			}
		}
	}
	return nil
}

func noteNotReady(notes io.Writer, a *v1alpha1.Application) {
	if ready := meta.FindStatusCondition(a.Status.Conditions, v1alpha1.ConditionReady); ready != nil && ready.Status != metav1.ConditionTrue {
		fmt.Fprintf(notes, "%s/%s is not Ready: %s\n", a.Namespace, a.Name, ready.Message)
	}
}

// noteProblems adds the problems that the notes do not have yet.
func noteProblems(notes *strings.Builder, a *v1alpha1.Application) {
	for _, p := range a.CurrentHealth().Problems {
		if !strings.Contains(notes.String(), p.Message) {
			fmt.Fprintf(notes, "%s/%s is %s: %s\n", a.Namespace, a.Name, p.State, oneLine(p.Message))
		}
	}
}
