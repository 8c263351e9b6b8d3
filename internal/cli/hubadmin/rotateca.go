package hubadmin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/exit"
	"tripod.dev/tripod/internal/cli/hubconn"
	"tripod.dev/tripod/internal/cli/output"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// rotateCATimeout limits one call, in which each stage must take effect on all members.
const rotateCATimeout = 2 * time.Minute

func newRotateCACommand(conn *hubconn.Connection) *cobra.Command {
	request := &hubv1.RotateAuthorityRequest{}
	var format string
	c := &cobra.Command{
		Use:   "rotate-ca",
		Short: "Replace the hub's CA, or show how far that is",
		Long: `Replace the hub's CA, without a restart. Without a flag it shows how far that is,
and what the next step waits for; the exit code is 2 while there is something.

--begin makes a new CA, has every member trust it, and then issues by it. Nothing
stops: the members show certificates of the old one still. Agents and guards follow
by themselves in about ten minutes; people have their kubeconfigs made again.

--finish has the members show certificates of the new CA and then drops the old one.
It is refused, with the names, while something in use still chains to the old CA.
Name with --without whom you leave behind: a cluster then needs a join token
(tripodctl join-token CLUSTER --rejoin), a person a new kubeconfig.

Every step can be repeated and goes on where it was, also at another leader. See
docs/hub-at-night.md, "A new CA".`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.GetBegin() && request.GetFinish() {
				return errors.New("--begin and --finish are two steps, minutes to weeks apart: give one of them")
			}
			return withAdminFor(cmd, conn, rotateCATimeout, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.RotateAuthority(ctx, request)
				if err != nil {
					return fmt.Errorf("rotate the hub's CA: %w", hubconn.PlainError(err))
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), answer)
				}
				return printRotation(cmd.OutOrStdout(), answer)
			})
		},
	}
	c.Flags().BoolVar(&request.Begin, "begin", false, "make a new CA, have it trusted, issue by it")
	c.Flags().BoolVar(&request.Finish, "finish", false, "drop the old CA if nothing that is in use chains to it")
	c.Flags().StringSliceVar(&request.Without, "without", nil, "cluster or person that is left behind; may be repeated")
	output.Flag(c, &format, "table", "json")
	return c
}

// printRotation prints the rotation's stage and the next step.
func printRotation(w io.Writer, answer *hubv1.RotateAuthorityResponse) error {
	next := map[string]string{
		"settled": "there is one CA; --begin replaces it",
		"trust":   "the new CA is being trusted; --begin goes on",
		"issue":   "the new CA issues, both are trusted; --finish drops the old one when nothing is waited for",
		"serve":   "the members show certificates of the new CA, both are trusted; --finish goes on",
	}[answer.GetStage()]
	fmt.Fprintf(w, "stage %s: %s\npresent CA  %s\n", answer.GetStage(), next, answer.GetPresent())
	if answer.GetNext() != "" {
		fmt.Fprintf(w, "next CA     %s\n", answer.GetNext())
	}
	if len(answer.GetWaits()) == 0 {
		return nil
	}
	fmt.Fprint(w, "\nwaits for\n")
	for _, what := range answer.GetWaits() {
		fmt.Fprintf(w, "  %s\n", what)
	}
	return exit.ErrNotReady
}
