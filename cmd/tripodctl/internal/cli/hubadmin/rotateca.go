package hubadmin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// rotateCATimeout limits one call, in which each stage must take effect on all members.
const rotateCATimeout = 2 * time.Minute

func newRotateCACommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.RotateAuthorityRequest{}
	var format string
	c := &cobra.Command{
		Use:   "rotate-ca",
		Short: "Rotate the hub's CA, or show the progress of a rotation",
		Long: `Rotate the hub's CA, or show the progress of a rotation.

A rotation needs no restart. Without a flag, the command shows the current stage and what blocks
the next one. Exit code 2 means that something blocks it.

--begin creates a new CA, makes every hub member trust it, and then issues certificates from it.
The members still present certificates of the old CA, so nothing is interrupted. Agents and guards
renew their certificates automatically in about ten minutes. Users must get new kubeconfigs.

--finish makes the members present certificates of the new CA, and then removes the old CA. It is
refused while a certificate of the old CA is in use, and lists the owners. Use --without to finish
without them. Such a cluster then needs a new join token (tripodctl join-token CLUSTER --rejoin),
and such a user needs a new kubeconfig.

You can repeat any step to resume it, even after a change of leader. See docs/hub-runbook.md.`,
		Example: `  tripodctl hub certificates rotate-ca --begin
  tripodctl hub certificates rotate-ca
  tripodctl hub certificates rotate-ca --finish`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.GetBegin() && request.GetFinish() {
				return errors.New("--begin and --finish are separate steps: pass only one of them")
			}
			return withAdminFor(cmd, conn, rotateCATimeout, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.RotateAuthority(ctx, request)
				if err != nil {
					return fmt.Errorf("cannot rotate the hub's CA: %w", hubconn.PlainError(err))
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), answer)
				}
				return printRotation(cmd.OutOrStdout(), answer)
			})
		},
	}
	c.Flags().BoolVar(&request.Begin, "begin", false, "create a new CA, distribute it, and start issuing certificates from it")
	c.Flags().BoolVar(&request.Finish, "finish", false, "remove the old CA if none of its certificates is still in use")
	c.Flags().StringSliceVar(&request.Without, "without", nil, "a cluster or user to finish without, which then loses access; may be repeated")
	output.Flag(c, &format, "table", "json")
	return c
}

// printRotation prints the rotation's stage and the next step.
func printRotation(w io.Writer, answer *hubv1.RotateAuthorityResponse) error {
	next := map[string]string{
		"settled": "no rotation is in progress. To replace the hub's CA, run this command with --begin",
		"trust":   "the new CA is being distributed, and issues no certificates yet; to continue, run this command with --begin again",
		"issue":   "the new CA issues certificates, and both CAs are trusted. When nothing uses the old CA any more, remove it with --finish",
		"serve":   "the hub members present certificates of the new CA, and both CAs are trusted; to remove the old CA, run this command with --finish again",
	}[answer.GetStage()]
	fmt.Fprintf(w, "CA rotation stage %q: %s\npresent CA  %s\n", answer.GetStage(), next, answer.GetPresent())
	if answer.GetNext() != "" {
		fmt.Fprintf(w, "next CA     %s\n", answer.GetNext())
	}
	if len(answer.GetWaits()) == 0 {
		return nil
	}
	fmt.Fprint(w, "\nthe CA rotation is waiting for:\n")
	for _, what := range answer.GetWaits() {
		fmt.Fprintf(w, "  %s\n", what)
	}
	return exit.ErrNotReady
}
