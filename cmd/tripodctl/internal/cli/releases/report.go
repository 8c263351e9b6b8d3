package releases

import (
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/release/releaseorder/report"
)

func newReportCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "report",
		Short: "Verify and print the signed report of a release order",
		Long: `Verify and print the signed report of a release order.

tripodctl checks the hash chain and the hub's signature locally. Exit code 2 means that this
verification failed. The output of -o json is a file for "tripodctl release verify".`,
		Example: "  tripodctl release report pay/friday\n  tripodctl release report pay/friday -o json",
	}
	parse, uid := orderArgument(c), c.Flags().String("uid", "", "read the archived report of the deleted order that had this UID")
	output.Flag(c, &format, "text", "json")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		order, err := parse(args[0])
		if err != nil {
			return err
		}
		objects, err := conn.Client()
		if err != nil {
			return err
		}
		signed, err := readReport(cmd.Context(), objects, client.ObjectKeyFromObject(order), types.UID(*uid))
		if err != nil {
			return err
		}
		key, err := report.PublishedKey(cmd.Context(), objects)
		if err != nil {
			return err
		}
		if format == "json" {
			verdict := printVerdict(io.Discard, cmd.ErrOrStderr(), signed, key)
			return cmp.Or(output.JSON(cmd.OutOrStdout(), signed), verdict)
		}
		return printReport(cmd.OutOrStdout(), signed, key)
	}
	return c
}

func readReport(ctx context.Context, objects client.Reader, key client.ObjectKey, uid types.UID) (report.Report, error) {
	order := &v1alpha1.ReleaseOrder{}
	switch err := objects.Get(ctx, key, order); {
	case uid != "" && uid != order.UID:
		return report.ReadArchived(ctx, objects, key, uid)
	case apierrors.IsNotFound(err):
		return report.Report{}, fmt.Errorf("release order %s does not exist. To read the report of a deleted order, pass --uid", key)
	case err != nil:
		return report.Report{}, err
	case order.Status.Evidence.Records == 0 && order.Status.StartedAt == nil:
		return report.Report{}, fmt.Errorf("release order %s has no report, because it has not started", key)
	}
	return report.Read(ctx, objects, order)
}

func newVerifyCommand() *cobra.Command {
	var keyFile string
	c := &cobra.Command{
		Use:   "verify FILE --key PEM",
		Short: "Verify a saved report of a release order, without a hub",
		Long: `Verify a saved report of a release order, without a hub.

The hub publishes its key in the ConfigMap tripod-system/evidence-key. The output says whether the
report covers the whole order. Exit code 2 means that the verification failed.`,
		Example: "  tripodctl release verify friday.json --key public.pem",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, reportErr := readFile(cmd, args[0])
			encodedKey, keyErr := readFile(cmd, keyFile)
			if err := cmp.Or(reportErr, keyErr); err != nil {
				return err
			}
			key, err := report.ParseKey(encodedKey)
			if err != nil {
				return fmt.Errorf("cannot use the key in %s: %w", keyFile, err)
			}
			var signed report.Report
			if err := json.Unmarshal(text, &signed); err != nil {
				return fmt.Errorf("file %s is not the output of `tripodctl release report -o json` (%w)", args[0], err)
			}
			return printReport(cmd.OutOrStdout(), signed, key)
		},
	}
	c.Flags().StringVar(&keyFile, "key", "", "the PEM file with the hub's public key")
	_ = c.MarkFlagRequired("key") // This fails only for an undefined flag.
	return c
}

// printReport prints the records as they were parsed, so that a reader sees exactly what was verified.
func printReport(w io.Writer, signed report.Report, key crypto.PublicKey) error {
	fmt.Fprintf(w, "Report of %s\n\n", output.OneLine(signed.Chain))
	for _, r := range signed.Records {
		fmt.Fprintf(w, "%4d  %s  %-11s  %s  %s\n", r.Sequence, r.At.UTC().Format(time.RFC3339),
			output.OneLine(r.Kind), output.OneLine(r.Subject), output.OneLine(r.Text))
	}
	fmt.Fprintln(w)
	return printVerdict(w, w, signed, key)
}

func printVerdict(success, problems io.Writer, signed report.Report, key crypto.PublicKey) error {
	switch err := signed.Verify(key); {
	case err != nil:
		fmt.Fprintf(problems, "The report failed verification: %s\n", output.OneLine(err.Error()))
		return exit.ErrNotReady
	case signed.Complete():
		fmt.Fprintf(success, "The report is verified and complete. The hub signed all %d records.\n", len(signed.Records))
	default:
		fmt.Fprintln(problems, "The report is verified but partial, because the order had not finished when it was read.")
	}
	return nil
}
