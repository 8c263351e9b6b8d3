package clusters

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

func NewHoldCommand(conn *hubconn.Connection) *cobra.Command {
	var until, reason string
	var clearIt bool
	c := &cobra.Command{
		Use:   "hold CLUSTER [--until 2h|TIME] [--reason TEXT] | --clear",
		Short: "Prevent primaries from moving to a cluster automatically",
		Long: `Prevent primaries from moving to a cluster automatically.

Tripod does not choose a held cluster as the target of an automatic failover or a failback.
Any other move to it requires an approval. Primaries that already run there stay. To move them,
use "tripodctl switchover". --until accepts a duration or a time such as 2026-11-21T18:00:00Z.
Without --until, the hold lasts until you run --clear.

A hold does not make it safe to shut a cluster down, because commits may still wait for its
standbys. Use "tripodctl maintenance start" for that.`,
		Example:     "  tripodctl hold north-1 --until 4h --reason 'unstable storage'\n  tripodctl hold north-1 --clear",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Cluster),
		RunE: func(cmd *cobra.Command, args []string) error {
			hold, err := holdOf(until, reason, clearIt, time.Now())
			if err != nil {
				return err
			}
			api, err := conn.Client()
			if err != nil {
				return err
			}
			var cluster v1alpha1.Cluster
			if err := api.Get(cmd.Context(), client.ObjectKey{Name: args[0]}, &cluster); err != nil {
				return fmt.Errorf("cannot get cluster %s: %w. Run `tripodctl clusters` to list the clusters", args[0], err)
			}
			before := cluster.DeepCopy()
			cluster.Spec.Hold = hold
			if err := api.Patch(cmd.Context(), &cluster, client.MergeFrom(before)); err != nil {
				return fmt.Errorf("cannot change whether cluster %s is excluded as a failover target (its hold): %w", args[0], err)
			}
			fmt.Fprintln(cmd.OutOrStdout(), holdText(args[0], hold))
			return nil
		},
	}
	c.Flags().StringVar(&until, "until", "", "when the hold expires: a duration, or a time as YYYY-MM-DDThh:mm:ssZ")
	c.Flags().StringVar(&reason, "reason", "", "the reason for the hold, which other users will see")
	c.Flags().BoolVar(&clearIt, "clear", false, "end the hold")
	return c
}

// holdOf parses the flags. A nil result clears the hold.
func holdOf(until, reason string, clearIt bool, now time.Time) (*v1alpha1.ClusterHold, error) {
	if clearIt {
		if until != "" || reason != "" {
			return nil, errors.New("--clear cannot be combined with --until or --reason")
		}
		return nil, nil //nolint:nilnil // no hold is the answer
	}
	hold := &v1alpha1.ClusterHold{Reason: reason}
	if until == "" {
		return hold, nil
	}
	at, err := time.Parse(time.RFC3339, until)
	if d, short := time.ParseDuration(until); short == nil {
		at, err = now.Add(d), nil
	}
	if err != nil || !at.After(now) {
		return nil, fmt.Errorf("--until %s is invalid: use a duration such as 2h, or a future time such as %s",
			until, now.Add(2*time.Hour).UTC().Format(time.RFC3339))
	}
	hold.Until = &metav1.Time{Time: at.Truncate(time.Second)}
	return hold, nil
}

func holdText(cluster string, hold *v1alpha1.ClusterHold) string {
	switch {
	case hold == nil:
		return fmt.Sprintf("cluster %s now has no manual hold, so automatic failover may choose this cluster if it is otherwise eligible", cluster)
	case hold.Until == nil:
		return fmt.Sprintf("cluster %s is excluded as a target of automatic failover and failback until you run `tripodctl hold %s --clear`", cluster, cluster)
	}
	return fmt.Sprintf("cluster %s is excluded as a target of automatic failover and failback until %s", cluster, hold.Until.UTC().Format(time.RFC3339))
}
