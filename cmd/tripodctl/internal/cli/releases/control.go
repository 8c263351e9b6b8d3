package releases

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/release/releaseorder"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// orderMethod is a method of the API that changes an order.
type orderMethod[Request any] func(hubconn.API, context.Context, *Request, ...grpc.CallOption) (*hubv1.ReleaseOrder, error)

func newApproveCommand(conn *hubconn.Connection) *cobra.Command {
	return reviewCommand(conn, hubconn.API.ApproveReleaseOrder, &cobra.Command{
		Use:   "approve",
		Short: "Approve the stage for which a release order is waiting",
		Long: `Approve the stage for which a release order is waiting.

The approval counts only for the stage and the digest that the command prints. The digest covers
the order and the content of its revisions. To approve only what you have reviewed, copy --stage
and --digest from "tripodctl release show". The requester of an order cannot approve it.`,
		Example: "  tripodctl release approve pay/friday --stage centers --comment CHG-1042",
	})
}

func newRejectCommand(conn *hubconn.Connection) *cobra.Command {
	return reviewCommand(conn, hubconn.API.RejectReleaseOrder, &cobra.Command{
		Use:   "reject",
		Short: "Reject the stage for which a release order is waiting, which aborts the order",
		Long: `Reject the stage for which a release order is waiting, which aborts the order.

An approver's rejection also applies to the order's revisions. Only an order with the override
BreakGlass can release them afterwards.`,
		Example: "  tripodctl release reject pay/friday --comment 'the beta test failed'",
	})
}

func reviewCommand(conn *hubconn.Connection, send orderMethod[hubv1.ReviewReleaseOrderRequest], c *cobra.Command) *cobra.Command {
	request := &hubv1.ReviewReleaseOrderRequest{}
	c.Flags().StringVar(&request.Digest, "digest", "", "fail unless the order has this digest")
	c.Flags().StringVar(&request.Stage, "stage", "", "fail unless this stage is waiting for approvals")
	c.Flags().StringVar(&request.Comment, "comment", "", "a comment to record in the order's report")
	onOrder(c, conn, func(cmd *cobra.Command, api hubconn.API, order *v1alpha1.ReleaseOrder) error {
		step, _ := releaseorder.PendingApproval(order)
		if step == nil {
			return fmt.Errorf("release order %s is not waiting for an approval. `tripodctl release show %[1]s` shows its state", nameOf(order))
		}
		if err := printSummary(cmd.OutOrStdout(), order); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout())
		request.Name, request.Stage = releaseorder.ResourceName(order), cmp.Or(request.GetStage(), step.Stage)
		if !cmd.Flags().Changed("digest") { // An empty variable in a script must not turn the check off.
			request.Digest = order.Status.Digest
		}
		return sendAndPrint(cmd, api, order, send, request)
	})
	return c
}

func newPauseCommand(conn *hubconn.Connection) *cobra.Command {
	return controlCommand(conn, hubconn.API.PauseReleaseOrder, nil, &cobra.Command{
		Use:   "pause",
		Short: "Keep a release order from starting another step",
		Long: `Keep a release order from starting another step.

The current step and the checks continue, so a paused order can still roll back.`,
		Example: "  tripodctl release pause pay/friday --comment 'investigating latency'",
	})
}

func newAbortCommand(conn *hubconn.Connection) *cobra.Command {
	return controlCommand(conn, hubconn.API.AbortReleaseOrder, nil, &cobra.Command{
		Use:   "abort",
		Short: "End a release order, and roll it back",
		Long: `End a release order, and roll it back.

The command does not wait for the rollback. After a migration that is a point of no return, nothing
is rolled back, and each cluster keeps its revision until another order releases the placement.`,
		Example: "  tripodctl release abort pay/friday",
	})
}

func newResumeCommand(conn *hubconn.Connection) *cobra.Command {
	var flags resumeFlags
	c := &cobra.Command{
		Use:   "resume",
		Short: "Resume a paused release order",
		Long: `Resume a paused release order.

Without flags, the command ends a user's pause or the pause after a stage. The flags end other
pauses, and the order's report records who used them.`,
		Example: "  tripodctl release resume pay/friday\n  tripodctl release resume pay/friday --waive-checks --comment 'no traffic at night'",
	}
	c.Flags().BoolVar(&flags.skipUnavailable, "skip-unavailable", false, "until the order ends, do not wait for disconnected clusters or for maintenance")
	c.Flags().BoolVar(&flags.waiveChecks, "waive-checks", false, "continue although the checks that paused the order have not passed")
	c.Flags().BoolVar(&flags.retry, "retry", false, "run the migration again that paused the order")
	return controlCommand(conn, hubconn.API.ResumeReleaseOrder, &flags, c)
}

// controlCommand completes a command that changes spec.control. Only resume has flags.
func controlCommand(conn *hubconn.Connection, send orderMethod[hubv1.ControlReleaseOrderRequest], flags *resumeFlags, c *cobra.Command) *cobra.Command {
	comment := c.Flags().String("comment", "", "a comment to record in the order's report")
	onOrder(c, conn, func(cmd *cobra.Command, api hubconn.API, order *v1alpha1.ReleaseOrder) (err error) {
		request := &hubv1.ControlReleaseOrderRequest{Name: releaseorder.ResourceName(order), Uid: string(order.UID), Comment: *comment}
		if flags != nil {
			request.SkipUnavailable = flags.skipUnavailable
			if request.ResumeToken, err = flags.token(order); err != nil {
				return err
			}
		}
		return sendAndPrint(cmd, api, order, send, request)
	})
	return c
}

func sendAndPrint[Request any](cmd *cobra.Command, api hubconn.API, order *v1alpha1.ReleaseOrder, send orderMethod[Request], request *Request) error {
	result, err := send(api, cmd.Context(), request)
	if api.MayHaveCommitted(err) {
		return fmt.Errorf("%w. The request may have taken effect, so check `tripodctl release show %s`", err, nameOf(order))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "the hub recorded your request to %s release order %s\n", cmd.Name(), nameOf(order))
	fmt.Fprintln(cmd.OutOrStdout(), stateText(result.GetPhase(), result.GetReason(), result.GetMessage()))
	return nil
}

type resumeFlags struct{ skipUnavailable, waiveChecks, retry bool }

// token returns the order's resume token if the flags permit its effect. It fails if the command would change nothing about a pause.
func (f resumeFlags) token(order *v1alpha1.ReleaseOrder) (string, error) {
	s, waives, retries := &order.Status, tokenWaivesChecks(order), tokenRetriesMigration(order)
	switch {
	case waives && f.waiveChecks, retries && f.retry:
		return s.ResumeToken, nil
	case order.Spec.Control.State == v1alpha1.ControlPaused, f.skipUnavailable, s.Phase != v1alpha1.ReleasePaused:
		return "", nil
	case s.Reason == v1alpha1.ReasonPausedAfterStage && f == resumeFlags{}: // A flag was meant for another pause, which has ended.
		return s.ResumeToken, nil
	case waives:
		return "", fmt.Errorf("release order %s is paused, because a check has not passed. To continue anyway, add --waive-checks", nameOf(order))
	case retries:
		return "", fmt.Errorf("release order %s is paused, because a migration has not completed. To run it again, add --retry", nameOf(order))
	case s.Reason == v1alpha1.ReasonClusterUnavailable:
		return "", fmt.Errorf("release order %s is waiting for an unavailable cluster. To continue without it, add --skip-unavailable", nameOf(order))
	}
	return "", fmt.Errorf("this command cannot end the pause of release order %s (%s). `tripodctl release show %[1]s` shows the next step",
		nameOf(order), s.Reason)
}

func tokenWaivesChecks(order *v1alpha1.ReleaseOrder) bool {
	s := &order.Status
	return s.ResumeToken != "" && (s.Reason == v1alpha1.ReasonAnalysisNoData || s.Reason == v1alpha1.ReasonAnalysisFailed)
}

// During an outage, an order has a token only if its migration runs in the unavailable cluster.
func tokenRetriesMigration(order *v1alpha1.ReleaseOrder) bool {
	s := &order.Status
	return s.ResumeToken != "" && (s.Reason == v1alpha1.ReasonMigrationFailed || s.Reason == v1alpha1.ReasonClusterUnavailable)
}

// nextCommands returns the commands that let a paused order continue, each with a shell comment.
func nextCommands(order *v1alpha1.ReleaseOrder) (commands []string) {
	add := func(verb, flags, comment string) {
		commands = append(commands, fmt.Sprintf("tripodctl release %s %s%s   # %s", verb, nameOf(order), flags, comment))
	}
	if order.Status.Phase != v1alpha1.ReleasePaused {
		return nil
	}
	if step, _ := releaseorder.PendingApproval(order); step != nil {
		add("approve", " --stage "+step.Stage+" --digest "+order.Status.Digest, "as an approver")
	}
	switch reason := order.Status.Reason; {
	case tokenWaivesChecks(order):
		add("resume", " --waive-checks", "continue although a check has not passed")
	case tokenRetriesMigration(order) && reason == v1alpha1.ReasonClusterUnavailable:
		add("resume", " --retry --skip-unavailable", "run the migration again, in an available cluster")
	case tokenRetriesMigration(order):
		add("resume", " --retry", "run the migration again")
	case reason == v1alpha1.ReasonClusterUnavailable:
		add("resume", " --skip-unavailable", "continue without the unavailable clusters")
	case reason == v1alpha1.ReasonPausedByUser, reason == v1alpha1.ReasonPausedAfterStage:
		add("resume", "", "continue")
	}
	if order.Status.PointOfNoReturn == "" {
		add("abort", "", "roll back")
	} else {
		add("abort", "", "end the order without a rollback")
	}
	return commands
}
