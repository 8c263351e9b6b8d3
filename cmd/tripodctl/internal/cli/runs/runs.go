// Package runs has the commands that start, follow, approve and steer recovery runs.
package runs

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	kubewatch "k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cells/slots/moves"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewRunsCommand(conn *hubconn.Connection) *cobra.Command {
	var format, namespace string
	c := &cobra.Command{
		Use:   "runs",
		Short: "List recovery runs, oldest first",
		Example: `  tripodctl runs
  tripodctl runs -n pay -o wide --watch`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			runs, err := conn.Runs(cmd.Context(), namespace)
			if err != nil {
				return err
			}
			if format == "json" {
				return output.JSON(cmd.OutOrStdout(), runs)
			}
			if len(runs) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no recovery runs found")
				return nil
			}
			header := []string{"NAME", "ACTION", "APPLICATION", "FROM", "TO", "PHASE", "REASON", "RTO", "AGE"}
			if format == "wide" {
				header = append(header, "REQUESTER", "APPLICATION-RTO")
			}
			var rows [][]string
			for _, r := range runs {
				from, to := r.Spec.Leaves().Name(), r.Destination().Name()
				if r.Spec.Slots != nil {
					from, to = moves.Cells(r.Spec.Slots)
				}
				rows = append(rows, []string{
					r.Name, r.Spec.Deed(), subject(&r), from, to, string(r.Status.Phase),
					r.Status.Reason, r.Status.Measured.RTO(), output.Age(r.CreationTimestamp.Time), output.OneLine(r.Spec.Requester),
					r.Status.Measured.ApplicationRTO(),
				}[:len(header)])
			}
			return output.Table(cmd.OutOrStdout(), header, rows)
		},
	}
	hubconn.NamespaceFlag(c, &namespace)
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (kubewatch.Interface, error) {
		if namespace == "" {
			return conn.Watch(ctx, &v1alpha1.RecoveryRunList{})
		}
		return conn.Watch(ctx, &v1alpha1.RecoveryRunList{}, client.MatchingFields{v1alpha1.FieldRunNamespace: namespace})
	}, "table", "wide", "json")
	return c
}

func NewRunCommand(conn *hubconn.Connection) *cobra.Command {
	var follow bool
	var waits follower
	c := &cobra.Command{
		Use:   "run RUN",
		Short: "Show, follow or control a recovery run",
		Long: `Show, follow or control a recovery run.

The output includes the possible next actions, and who may perform them.

` + exitCodesHelp,
		Example: `  tripodctl run pay.ledger.7
  tripodctl run pay.ledger.7 --watch`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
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
