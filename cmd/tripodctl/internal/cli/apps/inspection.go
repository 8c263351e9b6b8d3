package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/readiness/inspection/matrix"
)

// NewInspectionCommand returns the command inspection.
func NewInspectionCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "inspection [NAMESPACE/APP]",
		Short: "Show the results of the scheduled network probes",
		Long: `Show the results of the scheduled network probes, with one column for each cluster.

Without an argument, the command shows the probes that run on the clusters' nodes. With
NAMESPACE/APP, it shows those that run in the application's namespace.

Problems are printed on standard error. Exit code 2 means that a result is Failed or Unknown.`,
		Example: `  tripodctl inspection
  tripodctl inspection pay/ledger -o json`,
		Args:        cobra.MaximumNArgs(1),
		Annotations: completion.FirstArg(completion.Application),
		RunE: func(cmd *cobra.Command, args []string) error {
			results, err := readInspection(cmd.Context(), conn, args)
			if err != nil {
				return err
			}
			if format == "json" {
				err = output.JSON(cmd.OutOrStdout(), results)
			} else {
				err = printInspection(cmd.OutOrStdout(), cmd.ErrOrStderr(), results)
			}
			if slices.ContainsFunc(results, matrix.Fails) {
				return cmp.Or(err, exit.ErrNotReady)
			}
			return err
		},
	}
	output.Flag(c, &format, "table", "json")
	return c
}

func readInspection(ctx context.Context, conn *hubconn.Connection, args []string) ([]matrix.Result, error) {
	if _, err := hubconn.ApplicationName(args); err != nil {
		return nil, err
	}
	api, err := conn.Client()
	if err != nil {
		return nil, err
	}
	if len(args) == 0 {
		var policy v1alpha1.InspectionPolicy
		if err = api.Get(ctx, client.ObjectKey{Name: v1alpha1.InspectionPolicyName}, &policy); apierrors.IsNotFound(err) {
			return nil, errors.New("inspection is disabled. To enable it, create the InspectionPolicy named default")
		}
		return matrix.Current(policy.Status, time.Now()), err
	}
	var app v1alpha1.Application
	namespace, name, _ := strings.Cut(args[0], "/")
	if err = api.Get(ctx, client.ObjectKey{Namespace: namespace, Name: name}, &app); err == nil && app.Spec.Inspection == nil {
		return nil, fmt.Errorf("application %s is not inspected. To inspect it, set its spec.inspection", args[0])
	}
	return matrix.OfApplication(&app, time.Now()), err
}

func printInspection(w, notes io.Writer, results []matrix.Result) (err error) {
	clusters := matrix.Clusters(results)
	var rows [][]string
	for _, r := range results {
		i := slices.IndexFunc(rows, func(row []string) bool { return row[0] == matrix.Row(r) })
		if i < 0 {
			i, rows = len(rows), append(rows, append([]string{matrix.Row(r)}, make([]string, len(clusters))...))
		}
		if column := slices.Index(clusters, r.Cluster); column >= 0 {
			rows[i][1+column] = inspectionCell(r)
		}
	}
	slices.SortFunc(rows, slices.Compare)
	if len(clusters) > 0 {
		err = output.Table(w, append([]string{"PROBE"}, clusters...), output.PlainRows(rows))
	}
	for _, r := range results {
		if r.State != v1alpha1.InspectionPassed {
			fmt.Fprintln(notes, output.OneLine(fmt.Sprintf("%s in %s: %s", matrix.Row(r), cmp.Or(r.Cluster, "all clusters"), cmp.Or(r.Message, r.Reason))))
		}
	}
	return err
}

func inspectionCell(r matrix.Result) string {
	parts := []string{string(r.State)}
	switch {
	case r.SourceAddress != "":
		parts = append(parts, r.SourceAddress)
	case r.ClockSkewMillis != nil:
		parts = append(parts, fmt.Sprintf("%+dms", *r.ClockSkewMillis))
	case r.LatencyMicros > 0:
		parts = append(parts, fmt.Sprintf("%.1fms", float64(r.LatencyMicros)/1e3))
	}
	if r.LossPercent != nil && *r.LossPercent > 0 {
		parts = append(parts, fmt.Sprintf("%d%% loss", *r.LossPercent))
	}
	if r.CertificateExpiresAt != nil {
		parts = append(parts, "expires "+r.CertificateExpiresAt.UTC().Format(time.DateOnly))
	}
	return strings.Join(parts, ", ")
}
