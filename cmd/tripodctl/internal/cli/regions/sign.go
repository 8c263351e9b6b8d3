package regions

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const warning = `
A cut link is not a loss. If region %[1]s is still running, BOTH REGIONS WILL ACCEPT WRITES until they
reach each other again. Region %[1]s then stops, and all that it has written in the meantime is taken
out of service. Sign only if you, or somebody on site, have seen that the region is without power.
It must stay off until it can reach hub member %[2]s. Your signature is recorded permanently.
`

// signer shows a statement to an operator, and signs it.
type signer struct {
	session
	yes bool
}

func (s *signer) flags(c *cobra.Command) {
	s.keyFlag(c)
	c.PreRunE = func(*cobra.Command, []string) error {
		if s.keyFile == "" {
			return errors.New("the statement must be signed. Pass --key with the file that you registered with tripodctl hub operator-key register")
		}
		return nil
	}
	c.Flags().BoolVar(&s.yes, "yes", false, "sign without typing the region's name")
}

// sign shows exactly the statement that it signs.
func (s *signer) sign(cmd *cobra.Command, loss *v1alpha1.RegionLoss, operator string) error {
	if err := printStatement(cmd.OutOrStdout(), loss); err != nil {
		return err
	}
	if !s.yes {
		fmt.Fprintf(cmd.OutOrStdout(), "\nType the region's name to sign as %s: ", output.OneLine(operator))
		answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n') // an incomplete answer does not match
		if !strings.EqualFold(strings.TrimSpace(answer), loss.Region) {
			return fmt.Errorf("nothing was signed, because the answer was not %q", loss.Region)
		}
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
	defer cancel()
	_, err := s.SignRegionLoss(ctx, &hubv1.SignRegionLossRequest{Id: statement.RegionID(loss), Signature: statement.SignRegion(loss, operator, s.key).Value})
	return err
}

func printStatement(w io.Writer, loss *v1alpha1.RegionLoss) error {
	line := func(format string, args ...any) { fmt.Fprintln(w, "  "+output.OneLine(fmt.Sprintf(format, args...))) }
	fmt.Fprintf(w, "Statement %s by %s, for hub generation %d. It expires at %s.\n\n", statement.RegionID(loss), output.OneLine(loss.DeclaredBy),
		loss.Incarnation, formatTime(loss.ExpiresAt.Time))
	line("Region %s had stopped by %s. These clusters are without power: %s.",
		loss.Region, formatTime(loss.StoppedAt.Time), strings.Join(loss.StoppedClusters, ", "))
	var excluded []string
	for _, m := range loss.ExcludedMembers {
		excluded = append(excluded, m.Name)
	}
	if len(excluded) > 0 {
		line("The hub continues on member %s without %s. Its data may be stale.", loss.Member, strings.Join(excluded, ", "))
	}
	ignored := strings.Join(loss.IgnoredAddresses, ", ")
	for _, optional := range [][2]string{{"Nothing in the region runs behind", ignored}, {"Plan", loss.Plan}, {"Reason", loss.Reason}} {
		if optional[1] != "" {
			line("%s: %s", optional[0], optional[1])
		}
	}
	line("Primaries commit without a standby until one is back. This loss of acknowledged writes is accepted:")
	fmt.Fprintln(w)
	err := printLosses(w, loss.Datasets)
	fmt.Fprintf(w, warning, loss.Region, loss.Member)
	return err
}

func newDeclareCommand(conn *hubconn.Connection) *cobra.Command {
	var s signer
	var request hubv1.DraftRegionLossRequest
	var stoppedAt string
	c := &cobra.Command{
		Use:   "declare-lost REGION --key FILE",
		Short: "Sign the statement that a whole region has stopped",
		Long: `Sign the statement that a whole region has stopped.

The command shows what each application may lose, and changes nothing until a second operator runs
tripodctl region confirm-lost. It works without a quorum and without an identity provider.
The hub refuses while it reaches something in the region that it cannot stop.`,
		Example: "  tripodctl region declare-lost north --key alice.key --reason 'power failure, confirmed on site'",
		Args:    cobra.ExactArgs(1),
		RunE: s.open(conn, func(cmd *cobra.Command, region string) error {
			if stoppedAt != "" {
				at, err := time.Parse(time.RFC3339, strings.ToUpper(stoppedAt))
				if err != nil {
					return fmt.Errorf("--stopped-at %q is not a time with a time zone, such as 2026-11-21T18:00:00+08:00", stoppedAt)
				}
				request.StopTime = timestamppb.New(at)
			}
			request.Region = region
			return s.declare(cmd, &request)
		}),
	}
	s.flags(c)
	c.Flags().StringVar(&stoppedAt, "stopped-at", "", "when the region stopped, if it kept running after its last heartbeat (RFC 3339)")
	c.Flags().StringVar(&request.Plan, "plan", "", "the RecoveryPlan for the applications that it selects")
	c.Flags().StringVar(&request.Reason, "reason", "", "how you know that the region has stopped, for the evidence")
	c.Flags().StringSliceVar(&request.IgnoredAddresses, "ignore-address", nil, "a HOST:PORT at which only a proxy answers")
	return c
}

func (s *signer) declare(cmd *cobra.Command, request *hubv1.DraftRegionLossRequest) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), callTimeout)
	defer cancel()
	draft, err := s.DraftRegionLoss(ctx, request)
	if err != nil {
		return err
	}
	loss, err := statement.DecodeRegion(draft.GetStatement())
	if err != nil {
		return err
	}
	if err := s.sign(cmd, loss, loss.DeclaredBy); err != nil {
		return err
	}
	shown, err := s.status(cmd.Context(), loss.Region)
	if err == nil {
		fmt.Fprintf(cmd.OutOrStdout(), "\nYou have signed statement %s. %s", draft.GetId(), progress(shown))
	}
	return err
}
