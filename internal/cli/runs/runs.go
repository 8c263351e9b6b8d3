// Package runs has the commands that start, follow, approve and steer recovery runs.
package runs

import (
	"fmt"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/hubconn"
	"tripod.dev/tripod/internal/cli/output"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewRunsCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "runs",
		Short: "List the recovery runs, oldest first",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			runs, err := conn.Runs(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), runs)
			}
			if len(runs) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no recovery run yet")
				return nil
			}
			var rows [][]string
			for _, r := range runs {
				rows = append(rows, []string{
					r.Name, r.Spec.Deed(), subject(&r), r.Spec.Leaves().Name(), r.Destination().Name(), string(r.Status.Phase),
					r.Status.Reason, r.Status.Measured.RTO(), output.Age(r.CreationTimestamp.Time),
				})
			}
			return output.Table(cmd.OutOrStdout(), []string{"NAME", "ACTION", "APPLICATION", "FROM", "TO", "PHASE", "REASON", "RTO", "AGE"}, rows)
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.Flag(c, &format, "table", "json")
	return c
}

func NewRunCommand(conn *hubconn.Connection) *cobra.Command {
	var follow bool
	var waits follower
	c := &cobra.Command{
		Use:   "run NAME",
		Short: "Show one recovery run, follow it with --watch, or steer it",
		Long:  "Show one recovery run and who can do what next, or steer it. With --watch, follow it.\n\n" + exitCodesHelp,
		Args:  cobra.ExactArgs(1),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			defer waits.begin(cmd)()
			run, err := api.Run(cmd.Context(), args[0])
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
	c.AddCommand(newAbortCommand(conn), newRetryCommand(conn))
	for _, s := range actions() {
		c.AddCommand(newActionCommand(conn, s))
	}
	return c
}
