package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newRunsCommand(door *connection) *cobra.Command {
	var output, namespace string
	c := &cobra.Command{
		Use:   "runs",
		Short: "List the recovery runs, oldest first",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			runs, err := door.runs(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			if output == "json" {
				return printJSON(cmd.OutOrStdout(), runs)
			}
			if len(runs) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no recovery run yet")
				return nil
			}
			var rows [][]string
			for _, r := range runs {
				rows = append(rows, []string{
					r.Name, r.Spec.Deed(), subject(&r), r.Spec.Leaves().Name(), r.Destination().Name(), string(r.Status.Phase), r.Status.Reason, r.Status.Measured.RTO(), age(r.CreationTimestamp.Time),
				})
			}
			return printTable(cmd.OutOrStdout(), []string{"NAME", "ACTION", "APPLICATION", "FROM", "TO", "PHASE", "REASON", "RTO", "AGE"}, rows)
		},
	}
	namespaceFlag(c, &namespace)
	outputFlag(c, &output, "table", "json")
	return c
}

func newRunCommand(door *connection) *cobra.Command {
	var follow bool
	var waits follower
	c := &cobra.Command{
		Use:   "run NAME",
		Short: "Show one recovery run, follow it with --watch, or steer it",
		Long:  "Show one recovery run and who can do what next, or steer it. With --watch, follow it.\n\n" + exitCodesHelp,
		Args:  cobra.ExactArgs(1),
		RunE: door.withAPI(func(cmd *cobra.Command, api hubAPI, args []string) error {
			defer waits.begin(cmd)()
			run, err := api.run(cmd.Context(), args[0])
			switch {
			case err != nil:
				return err
			case follow:
				return waits.follow(cmd, api, run, hubv1.Run_COMPLETED)
			}
			return waits.print(cmd, run)
		}),
	}
	c.Flags().BoolVarP(&follow, "watch", "w", false, "print each phase as it is reached, until the run ends")
	waits.flags(c)
	c.AddCommand(newAbortCommand(door), newRetryCommand(door))
	for _, s := range steerings() {
		c.AddCommand(newSteerCommand(door, s))
	}
	return c
}

// run returns the run of a name, and the client that it was read with.
func (c *connection) run(ctx context.Context, name string) (client.WithWatch, *v1alpha1.RecoveryRun, error) {
	api, err := c.client()
	if err != nil {
		return nil, nil, err
	}
	run, err := getRun(ctx, api, name)
	return api, run, err
}

func getRun(ctx context.Context, api client.Client, name string) (*v1alpha1.RecoveryRun, error) {
	var run v1alpha1.RecoveryRun
	if err := api.Get(ctx, client.ObjectKey{Name: shortName(name)}, &run); err != nil {
		return nil, fmt.Errorf("get the run %s: %w; `tripodctl runs` lists them", name, err)
	}
	return &run, nil
}

// run reads the run of a name, with or without "runs/".
func (api hubAPI) run(ctx context.Context, name string) (*hubv1.Run, error) {
	return api.GetRun(ctx, &hubv1.GetRunRequest{Name: runName(name), View: hubv1.View_FULL})
}

// runName is a run's name in the API, and shortName that of its object.
func runName(name string) string   { return "runs/" + shortName(name) }
func shortName(name string) string { return strings.TrimPrefix(name, "runs/") }
