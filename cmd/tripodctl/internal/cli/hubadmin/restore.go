package hubadmin

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/statement"
	"tripod.dev/tripod/hub/api/textfile"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

func newRestoreCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:     "restore",
		Short:   "Review and approve a hub that was restored from a backup",
		Example: "  tripodctl hub restore diff",
	}
	c.AddCommand(newRestoreDiffCommand(conn), newRestoreApproveCommand(conn))
	return c
}

func newRestoreDiffCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:     "diff",
		Short:   "Show how the clusters differ from the restored hub, and what approval will change",
		Example: "  tripodctl hub restore diff",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.RestoreDifference(ctx, &hubv1.RestoreDifferenceRequest{})
				if err != nil {
					return fmt.Errorf("cannot compare the restored hub with the clusters: %w", hubconn.PlainError(err))
				}
				if format == "json" {
					return output.JSON(cmd.OutOrStdout(), answer)
				}
				return printDifference(cmd, answer)
			})
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func printDifference(cmd *cobra.Command, answer *hubv1.RestoreDifferenceResponse) error {
	out := cmd.OutOrStdout()
	state := "the hub is approved and accepts writes"
	if answer.GetSealed() {
		state = "the restored hub is read-only until you run `tripodctl hub restore approve --incarnation GENERATION`"
	}
	fmt.Fprintf(out, "%s (hub generation %d)\n", state, answer.GetIncarnation())
	if len(answer.GetSignedBy()) > 0 {
		fmt.Fprintf(out, "recovery signed by %s\n", strings.Join(answer.GetSignedBy(), " and "))
	}
	if len(answer.GetSilent()) > 0 {
		fmt.Fprintf(out, "these clusters have not reported to the restored hub, so they could not be compared: %s\n", strings.Join(answer.GetSilent(), ", "))
	}
	fmt.Fprintln(out)
	healthy := len(answer.GetSilent()) == 0
	var rows [][]string
	for _, d := range answer.GetDifferences() {
		blocks := ""
		if d.GetBlocks() {
			blocks, healthy = "yes", false
		}
		rows = append(rows, []string{d.GetCluster(), d.GetSubject(), d.GetName(), d.GetHub(), d.GetInCluster(), d.GetConsequence(), blocks})
	}
	if len(rows) == 0 {
		fmt.Fprintln(out, "the restored hub matches all clusters that have reported their state")
	} else if err := output.Table(out, []string{"CLUSTER", "KIND", "NAME", "HUB", "CLUSTER HAS", "APPROVING", "BLOCKS"}, rows); err != nil {
		return err
	}
	if !healthy {
		return exit.ErrNotReady
	}
	return nil
}

func newRestoreApproveCommand(conn *hubconn.Connection) *cobra.Command {
	var incarnation uint64
	c := &cobra.Command{
		Use:     "approve --incarnation N",
		Short:   "Make a restored hub writable after you have reviewed the differences",
		Example: "  tripodctl hub restore approve --incarnation 2",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
				answer, err := admin.ApproveRestore(ctx, &hubv1.ApproveRestoreRequest{Incarnation: incarnation})
				if err != nil {
					return fmt.Errorf("cannot approve the restored hub: %w", hubconn.PlainError(err))
				}
				fmt.Fprintf(cmd.OutOrStdout(), "the restored hub is now writable, approved by %s\n", answer.GetApprovedBy())
				return nil
			})
		},
	}
	c.Flags().Uint64Var(&incarnation, "incarnation", 0, "the hub generation that 'tripodctl hub restore diff' showed (required)")
	_ = c.MarkFlagRequired("incarnation") // the flag exists
	return c
}

func newOperatorCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "operator-key",
		Short: "Create and register your key for signing a recovery of the hub",
		Long: `Create and register your key for signing a recovery of the hub.

Two operators must sign a restore of the hub, or its recovery after the loss of quorum. Register
your key while the hub is healthy, because a hub without quorum cannot store a new key.`,
		Example: `  tripodctl hub operator-key new operator.key
  tripodctl hub operator-key register operator.key`,
	}
	c.AddCommand(newRemoveKeyCommand(conn),
		&cobra.Command{
			Use:     "new FILE",
			Short:   "Create a private key file",
			Example: "  tripodctl hub operator-key new operator.key",
			Args:    cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				if err := makeKey(args[0]); err != nil {
					return err
				}
				fmt.Fprintf(cmd.OutOrStdout(), "created key file %s for signing a recovery of the hub. "+
					"Register it with `tripodctl hub operator-key register %s`\n", args[0], args[0])
				return nil
			},
		},
		&cobra.Command{
			Use:     "register FILE",
			Short:   "Register your key under your user name in the hub",
			Example: "  tripodctl hub operator-key register operator.key",
			Args:    cobra.ExactArgs(1),
			RunE: func(cmd *cobra.Command, args []string) error {
				key, err := hubconn.ReadOperatorKey(args[0])
				if err != nil {
					return err
				}
				return withAdmin(cmd, conn, func(ctx context.Context, admin hubv1.AdminClient) error {
					answer, err := admin.RegisterOperatorKey(ctx, &hubv1.RegisterOperatorKeyRequest{PublicKey: key.Public().(ed25519.PublicKey)})
					if err != nil {
						return fmt.Errorf("cannot register the key: %w", hubconn.PlainError(err))
					}
					fmt.Fprintf(cmd.OutOrStdout(), "the key is registered as %s; operators who can sign a recovery of the hub: %s\n",
						answer.GetOperator(), strings.Join(answer.GetOperators(), ", "))
					return nil
				})
			},
		})
	return c
}

func newRemoveKeyCommand(conn *hubconn.Connection) *cobra.Command {
	return &cobra.Command{
		Use:     "remove USER",
		Short:   "Revoke a user's key",
		Example: "  tripodctl hub operator-key remove alice",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, done, err := conn.Regions(nil)
			if err != nil {
				return err
			}
			defer done()
			answer, err := api.RemoveOperatorKey(cmd.Context(), &hubv1.RemoveOperatorKeyRequest{Operator: args[0]})
			if err != nil {
				return fmt.Errorf("cannot remove the key: %w", hubconn.PlainError(err))
			}
			fmt.Fprintf(cmd.OutOrStdout(), "the key of %s is revoked; operators who can sign a recovery of the hub: %s\n",
				args[0], cmp.Or(strings.Join(answer.GetOperators(), ", "), "nobody"))
			return nil
		},
	}
}

func newSignCommand() *cobra.Command {
	var keyFile, operator string
	c := &cobra.Command{
		Use:   "sign --key KEY --as NAME STATEMENT",
		Short: "Sign the statement for a recovery or restore of the hub, offline",
		Long: `Sign the statement for a recovery or restore of the hub, offline.

"tripod-hub recover" and "tripod-hub restore" print the statement. Read it first. By signing, you
confirm that the members it lists as lost are not running, and that their data will be deleted
before they start again. NAME is the name under which your key was registered.`,
		Example: "  tripodctl hub sign --key operator.key --as alice statement.json > alice.signature",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := hubconn.ReadOperatorKey(keyFile)
			if err != nil {
				return err
			}
			text, err := textfile.Read(args[0])
			if err != nil {
				return fmt.Errorf("cannot read the recovery statement to sign: %w", err)
			}
			signature, err := statement.Sign(text, operator, key)
			if err != nil {
				return err
			}
			return output.JSON(cmd.OutOrStdout(), signature)
		},
	}
	c.Flags().StringVar(&keyFile, "key", "", "your private key file (required)")
	c.Flags().StringVar(&operator, "as", "", "the name under which your key is registered (required)")
	for _, required := range []string{"key", "as"} {
		_ = c.MarkFlagRequired(required) // the flag exists
	}
	return c
}

// makeKey writes an Ed25519 key to a new file, as PKCS #8 in PEM.
func makeKey(path string) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return fmt.Errorf("cannot generate a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return fmt.Errorf("cannot encode the key: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("cannot write the key: %w", err)
	}
	if err := errors.Join(pem.Encode(f, &pem.Block{Type: "PRIVATE KEY", Bytes: der}), f.Close()); err != nil {
		return fmt.Errorf("cannot write the key: %w", err)
	}
	return nil
}
