package runs

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// attestationText is the statement that the user confirms. It says that data is lost if the statement is false.
const attestationText = `You are about to attest the following for run %[1]s:

  Every machine of %[2]s that runs a database, a singleton, a guard or Tripod's agent
  is WITHOUT POWER now. I have seen this myself, or someone who has seen it told me
  in person. It stays without power until %[2]s reaches the hub again.

"It does not respond", "the link is down" and "it was shut down remotely" are not enough.
If %[2]s is still running, two databases will accept writes (split brain), and one side's
acknowledged writes will be lost. Your name is recorded permanently in the run's evidence.
Two different users must attest, and the requester of the run can be
neither of them.
`

// hostAttestationText is the statement about a single host.
const hostAttestationText = `You are about to attest the following for run %[1]s:

  The host %[2]s is WITHOUT POWER now. I have seen this myself or in its hypervisor,
  or someone who has seen it told me in person. It will boot, not resume, when it returns.

"It does not respond" and "the link is down" are not enough. If %[2]s is still running,
its service will run twice. Your name is recorded permanently in the run's evidence.
Two different users must attest, and the requester of the run can be neither of them.
`

func statementAbout(run *v1alpha1.RecoveryRun, name string) string {
	if slices.ContainsFunc(run.Status.Datasets, func(d v1alpha1.RunDataset) bool { return d.AwaitsHost && d.AwaitsAttestation == name }) {
		return fmt.Sprintf(hostAttestationText, run.Name, name)
	}
	return fmt.Sprintf(attestationText, run.Name, name)
}

func NewAttestCommand(conn *hubconn.Connection) *cobra.Command {
	var poweredOff, comment string
	var reject bool
	c := &cobra.Command{
		Use:   "attest RUN --powered-off CLUSTER",
		Short: "Confirm that a cluster is powered off, so that a paused failover can continue",
		Long: `Confirm that a cluster is powered off, so that a paused failover can continue.

To prevent split brain, Tripod proves that the old primary has stopped before it promotes a standby.
If it cannot, the run pauses with the reason FenceUnproven. Two different users can then attest that
the old primary's cluster is powered off. Without --powered-off, the command only prints the
statement that you would confirm. For the failover of a whole center or region, attest
once for that run, and name the center or region.`,
		Example: `  tripodctl attest pay.ledger.7
  tripodctl attest pay.ledger.7 --powered-off north-1 --comment 'confirmed on site'`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Run),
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
			fmt.Fprint(cmd.OutOrStdout(), statementAbout(run, cluster))
			if poweredOff == "" {
				return fmt.Errorf("no confirmation was recorded. To confirm the statement above that %s is powered off, "+
					"repeat the command with --powered-off %[1]s", cluster)
			}
			approval, err := sendAnswer(cmd.Context(), api, reject,
				&hubv1.AnswerRunRequest{Name: shown.GetName(), Uid: shown.GetUid(), Step: v1alpha1.StepAttest, PoweredOff: cluster, Comment: comment})
			if err == nil {
				printed := map[bool]string{false: "confirms", true: "disputes"}[reject]
				fmt.Fprintf(cmd.OutOrStdout(), "%s %s that %s is powered off (recorded as Approval %s)\n",
					approval.GetPerson(), printed, cluster, approval.GetApproval())
			}
			return printRecorded(api, io.Discard, "", approval, err)
		}),
	}
	c.Flags().StringVar(&poweredOff, "powered-off", "", "the name of the cluster or host that is powered off; setting this flag makes the attestation")
	completion.Flag(c.Flags(), "powered-off", completion.Cluster)
	c.Flags().StringVar(&comment, "comment", "", "how you verified it, recorded in the run's evidence")
	c.Flags().BoolVar(&reject, "doubt", false, "dispute that the cluster is powered off; no attestation counts while your objection stands")
	return c
}

func decisionOf(reject bool) v1alpha1.Decision {
	if reject {
		return v1alpha1.DecisionReject
	}
	return v1alpha1.DecisionApprove
}
