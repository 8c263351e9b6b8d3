package runs

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func NewApproveCommand(conn *hubconn.Connection) *cobra.Command {
	var reject bool
	var comment string
	var acceptLoss string
	c := &cobra.Command{
		Use:   "approve RUN [STEP]",
		Short: "Approve or reject a recovery run that is waiting for approval",
		Long: `Approve or reject a recovery run that is waiting for approval.

The hub records your authenticated identity as the approver. The requester of a run cannot approve
it, but can withdraw it with --reject. If the promotion may lose writes, --accept-loss must be at
least the loss that "tripodctl run RUN" shows: a number of seconds, or "unknown" if there is no bound.

STEP selects a later approval: "resume", or "hook.NAME" for a hook that requires one. If your
approval would have no effect, the hub refuses it and lists the valid actions.

An approval applies only to this run, not to a later run with the same name. The rejection of a
failover stays in effect until the lost cluster reconnects. Tripod then handles the next failure
normally.

Re-cloning a replica that has diverged from its primary also requires approval. The dataset's
condition Diverged shows what to pass as RUN. For a replica whose table contents differ,
"tripodctl verify" and the condition ReplicasEqual show it.

While a ZeroLoss primary blocks writes because it has no standby, the dataset's condition Available
shows a RUN that lets it commit alone. That approval ends as soon as a standby has caught up.`,
		Example: `  tripodctl approve pay.ledger.7
  tripodctl approve pay.ledger.7 --accept-loss 5
  tripodctl approve pay.ledger.7 --reject --comment 'false alarm'`,
		Args:        cobra.RangeArgs(1, 2),
		Annotations: completion.FirstArg(completion.Run),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			loss, err := acceptedLoss(acceptLoss)
			if err != nil {
				return err
			}
			step := strings.Join(args[1:], "")
			if v1alpha1.NamesDataset(args[0]) {
				return decideOnDataset(cmd, conn, v1alpha1.ApprovalSpec{Run: args[0], Step: step, Decision: decisionOf(reject), Comment: comment})
			}
			approval, err := sendAnswer(cmd.Context(), api, reject,
				&hubv1.AnswerRunRequest{Name: hubconn.RunName(args[0]), Step: step, Comment: comment, AcceptLoss: loss})
			return printRecorded(api, cmd.OutOrStdout(), string(decisionOf(reject)), approval, err)
		}),
	}
	c.Flags().BoolVar(&reject, "reject", false, "reject the run, which aborts it")
	c.Flags().StringVar(&comment, "comment", "", "a comment to record in the run's evidence")
	c.Flags().StringVar(&acceptLoss, "accept-loss", "", "accept the loss of at most this many seconds of writes, or of an `unknown` number")
	return c
}

// lossUnknown is the flag value for a data loss without an upper bound.
const lossUnknown = "unknown"

// acceptedLoss parses --accept-loss.
func acceptedLoss(text string) (*hubv1.Loss, error) {
	switch text {
	case "":
		return nil, nil
	case lossUnknown:
		return &hubv1.Loss{Unknown: true}, nil
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil || seconds < 0 {
		return nil, fmt.Errorf("--accept-loss %s is invalid: give a number of seconds, or the word %s", text, lossUnknown)
	}
	return &hubv1.Loss{Seconds: seconds}, nil
}

func sendAnswer(ctx context.Context, api hubconn.API, reject bool, request *hubv1.AnswerRunRequest) (*hubv1.Word, error) {
	if reject {
		return api.RejectRun(ctx, request)
	}
	return api.ApproveRun(ctx, request)
}

// decideOnDataset records the decision about a re-clone or a waiver, which has no run.
func decideOnDataset(cmd *cobra.Command, conn *hubconn.Connection, spec v1alpha1.ApprovalSpec) error {
	objects, err := conn.Client()
	if err != nil {
		return err
	}
	approval := &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{GenerateName: spec.Run + "-"}, Spec: spec}
	if err := objects.Create(cmd.Context(), approval); err != nil {
		return fmt.Errorf("cannot record the approval of %s: %w", spec.Run, err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s answered %q to request %s (recorded as Approval %s)\n",
		approval.Spec.Approver, spec.Decision, spec.Run, approval.Name)
	return nil
}
