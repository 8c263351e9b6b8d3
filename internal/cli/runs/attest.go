package runs

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/hubconn"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// attestationText is the statement that the user confirms. It says that data is lost if the statement is false.
const attestationText = `You are about to swear, for the run %[1]s:

  Every machine of cluster %[2]s that runs a database, its guard or Tripod's agent
  is WITHOUT POWER now. I have seen it, or the one who has seen it has told me so
  in person. It stays without power until %[2]s reaches the hub again.

"It does not answer", "the link is down" and "it was shut down from here" are not
that. If %[2]s still runs somewhere, two databases will accept writes, and one
side's acknowledged writes will be lost. Your name goes into the evidence of the
run for good. Two different people are needed; the one who requested the run is
neither of them.
`

func NewAttestCommand(conn *hubconn.Connection) *cobra.Command {
	var poweredOff, comment string
	var reject bool
	c := &cobra.Command{
		Use:   "attest RUN --powered-off CLUSTER",
		Short: "Swear that a cluster is without power, so that a run may go on without another proof",
		Long: `Swear that a cluster is without power, so that a run may go on without another proof.

Before Tripod promotes a copy it proves that the old primary has stopped. When
nothing else can prove it, the run pauses with FenceUnproven, and two different
people may swear that the old primary's cluster is without power. Without
--powered-off the command shows what you would swear, and swears nothing.`,
		Args: cobra.ExactArgs(1),
		RunE: conn.WithAPI(func(cmd *cobra.Command, api hubconn.API, args []string) error {
			shown, err1 := api.Run(cmd.Context(), args[0])
			run, err2 := hubconn.ObjectOf[v1alpha1.RecoveryRun](shown)
			if err := cmp.Or(err1, err2); err != nil {
				return err
			}
			cluster, why := run.ToAttest(poweredOff)
			if why != "" {
				return fmt.Errorf("the run %s %s", run.Name, why)
			}
			fmt.Fprintf(cmd.OutOrStdout(), attestationText, run.Name, cluster)
			if poweredOff == "" {
				return fmt.Errorf("nothing was sworn: if it is true, repeat with --powered-off %s", cluster)
			}
			approval, err := sendAnswer(cmd.Context(), api, reject,
				&hubv1.AnswerRunRequest{Name: shown.GetName(), Uid: shown.GetUid(), Step: v1alpha1.StepAttest, PoweredOff: cluster, Comment: comment})
			if err == nil {
				printed := map[bool]string{false: "swears", true: "doubts"}[reject]
				fmt.Fprintf(cmd.OutOrStdout(), "%s %s that %s is without power, recorded as %s\n", approval.GetPerson(), printed, cluster, approval.GetApproval())
			}
			return printRecorded(api, io.Discard, "", approval, err)
		}),
	}
	c.Flags().StringVar(&poweredOff, "powered-off", "", "the cluster that is without power, by name: this is the oath")
	c.Flags().StringVar(&comment, "comment", "", "how you know, for the evidence")
	c.Flags().BoolVar(&reject, "doubt", false, "swear the contrary instead: nobody's attestation counts while this one does")
	return c
}

func decisionOf(reject bool) v1alpha1.Decision {
	if reject {
		return v1alpha1.DecisionReject
	}
	return v1alpha1.DecisionApprove
}
