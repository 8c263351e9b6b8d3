package regions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// readiness is one region's answer to `tripodctl region check`.
type readiness struct {
	Region string                `json:"region"`
	Ready  bool                  `json:"ready"`
	Risks  []v1alpha1.RegionRisk `json:"risks,omitempty"`
}

func newCheckCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "check [REGION]",
		Short: "Show whether the fleet could lose a whole region now",
		Long: `Show whether the fleet could lose a whole region now.

The hub checks operator keys, hub members, replicas, lag, images, capacity, plans, and what exists
only in the region. The exit code is 2 if it finds a risk.`,
		Example: "  tripodctl region check north",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			regions, err := readReadiness(cmd.Context(), conn, cmp.Or(args...))
			if err != nil {
				return err
			}
			if format == "json" {
				err = output.JSON(cmd.OutOrStdout(), regions)
			} else {
				printReadiness(cmd.OutOrStdout(), regions)
			}
			if err == nil && slices.ContainsFunc(regions, func(r readiness) bool { return !r.Ready }) {
				return exit.ErrNotReady
			}
			return err
		},
	}
	output.Flag(c, &format, "text", "json")
	return c
}

func readReadiness(ctx context.Context, conn *hubconn.Connection, region string) (regions []readiness, _ error) {
	hub, err := conn.Client()
	if err != nil {
		return nil, err
	}
	var clusters v1alpha1.ClusterList
	if err := hub.List(ctx, &clusters); err != nil {
		return nil, fmt.Errorf("cannot list clusters: %w", err)
	}
	for _, c := range clusters.Items {
		condition := meta.FindStatusCondition(c.Status.Conditions, v1alpha1.ConditionSurvivesRegionLoss)
		listed := slices.ContainsFunc(regions, func(r readiness) bool { return r.Region == c.Spec.Region })
		if condition != nil && !listed && (region == "" || strings.EqualFold(region, c.Spec.Region)) {
			regions = append(regions, readiness{c.Spec.Region, condition.Status == metav1.ConditionTrue, c.Status.RegionRisks})
		}
	}
	if len(regions) == 0 {
		return nil, errors.New("the hub has assessed no such region. The check needs joined clusters in two regions. See tripodctl clusters")
	}
	return regions, nil
}

func printReadiness(w io.Writer, regions []readiness) {
	for _, r := range regions {
		if r.Ready {
			fmt.Fprintf(w, "The fleet could lose region %s now.\n", r.Region)
			continue
		}
		fmt.Fprintf(w, "The fleet is NOT ready to lose region %s:\n", r.Region)
		for _, risk := range r.Risks {
			printFinding(w, risk.Check, &hubv1.RegionFinding{Object: risk.Object, Message: risk.Message, Command: risk.Command})
		}
	}
}
