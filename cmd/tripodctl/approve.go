package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newApproveCommand(door *connection) *cobra.Command {
	var reject bool
	var comment string
	var acceptLoss string
	c := &cobra.Command{
		Use:   "approve RUN [STEP]",
		Short: "Approve or reject a recovery run that waits for a person",
		Long: `Approve or reject a recovery run that waits for a person.

The hub stamps who approved from the identity it authenticated; the one who
requested a run cannot approve it, but may withdraw it with --reject. Where the promotion may lose writes, the
approval must accept at least the loss that "tripodctl run RUN" shows: a number of seconds,
or the word unknown where nothing bounds it.

STEP names a later question: resume, or hook.NAME of a hook that asks. A word that
would not count is refused, with the words that would.

A word counts for this run, and for no later run of its name. The rejection of a
failover stands until the lost cluster is heard again: the next loss is answered anew.

A copy that has diverged from its primary waits for a person, too: its dataset's
condition Diverged names what to give for RUN. For a replica whose table contents
differ, "tripodctl verify" and the condition ReplicasEqual name it.`,
		Args: cobra.RangeArgs(1, 2),
		RunE: door.withAPI(func(cmd *cobra.Command, api hubAPI, args []string) error {
			loss, err := acceptedLoss(acceptLoss)
			if err != nil {
				return err
			}
			step := strings.Join(args[1:], "")
			if _, discard := v1alpha1.ParseDiscard(args[0]); discard {
				return decideOnCopy(cmd, door, v1alpha1.ApprovalSpec{Run: args[0], Step: step, Decision: decisionOf(reject), Comment: comment})
			}
			word, err := api.answer(cmd.Context(), reject, &hubv1.AnswerRunRequest{Name: runName(args[0]), Step: step, Comment: comment, AcceptLoss: loss})
			return api.recorded(cmd.OutOrStdout(), string(decisionOf(reject)), word, err)
		}),
	}
	c.Flags().BoolVar(&reject, "reject", false, "reject instead: the run is aborted")
	c.Flags().StringVar(&comment, "comment", "", "why, for the evidence")
	c.Flags().StringVar(&acceptLoss, "accept-loss", "", "accept the loss of at most this many seconds of writes, or of an `unknown` number")
	return c
}

// lossUnknown is the word for a loss that nothing bounds.
const lossUnknown = "unknown"

// acceptedLoss reads what --accept-loss was given.
func acceptedLoss(text string) (*hubv1.Loss, error) {
	switch text {
	case "":
		return nil, nil
	case lossUnknown:
		return &hubv1.Loss{Unknown: true}, nil
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil || seconds < 0 {
		return nil, fmt.Errorf("--accept-loss %s: give a number of seconds, or the word %s", text, lossUnknown)
	}
	return &hubv1.Loss{Seconds: seconds}, nil
}

func (api hubAPI) answer(ctx context.Context, reject bool, asked *hubv1.AnswerRunRequest) (*hubv1.Word, error) {
	if reject {
		return api.RejectRun(ctx, asked)
	}
	return api.ApproveRun(ctx, asked)
}

// decideOnCopy records the word on a diverged copy, which has no run.
func decideOnCopy(cmd *cobra.Command, door *connection, spec v1alpha1.ApprovalSpec) error {
	objects, err := door.client()
	if err != nil {
		return err
	}
	word := &v1alpha1.Approval{ObjectMeta: metav1.ObjectMeta{GenerateName: spec.Run + "-"}, Spec: spec}
	if err := objects.Create(cmd.Context(), word); err != nil {
		return fmt.Errorf("record the approval of %s: %w", spec.Run, err)
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s of run %s recorded as %s by %s\n", spec.Decision, spec.Run, word.Name, word.Spec.Approver)
	return nil
}
