package apps

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// dependencyRow is one call, or with the kind Unknown the gaps in an application's observation.
type dependencyRow struct {
	Application string `json:"application"`
	v1alpha1.ObservedCall
	Warning string `json:"warning,omitempty"`
}

// NewDependenciesCommand returns the command dependencies.
func NewDependenciesCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "dependencies",
		Short: "Show what each application calls, and what that risks in a failover",
		Example: `  tripodctl dependencies
  tripodctl dependencies -n pay -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			var apps v1alpha1.ApplicationList
			if err := api.List(cmd.Context(), &apps, client.InNamespace(namespace)); err != nil {
				return err
			}
			if !slices.ContainsFunc(apps.Items, func(app v1alpha1.Application) bool { return app.Status.Dependencies != nil }) {
				return errors.New("the hub observes no application's dependencies. Set spec.dependencies in the InspectionPolicy named default")
			}
			rows := dependencyRows(apps.Items)
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), rows)
			}
			return printDependencies(cmd, rows)
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.Flag(c, &format, "table", "json")
	return c
}

func dependencyRows(apps []v1alpha1.Application) []dependencyRow {
	rows := []dependencyRow{}
	for _, app := range apps {
		if app.Status.Dependencies == nil {
			continue
		}
		key, warnings := app.Namespace+"/"+app.Name, map[string]string{}
		for _, check := range app.Status.Preflight {
			if check.Check == "Dependency" {
				warnings[check.Target] = check.Message
			}
		}
		for _, call := range app.Status.Dependencies.Calls {
			rows = append(rows, dependencyRow{key, call, warnings[call.Name]})
		}
		for _, why := range app.Status.Dependencies.Unknown {
			rows = append(rows, dependencyRow{key, v1alpha1.ObservedCall{Kind: "Unknown"}, why})
		}
	}
	return rows
}

func printDependencies(cmd *cobra.Command, all []dependencyRow) error {
	if len(all) == 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "the hub has not observed any call between applications")
		return nil
	}
	var rows [][]string
	for _, r := range all {
		var seen string
		if !r.LastSeen.IsZero() {
			seen = r.LastSeen.UTC().Format(time.DateOnly)
		}
		rows = append(rows, []string{r.Application, r.Name, string(r.Kind), seen, r.Warning})
	}
	return output.Table(cmd.OutOrStdout(), []string{"APPLICATION", "CALLS", "KIND", "LAST-SEEN", "WARNING"}, output.PlainRows(rows))
}
