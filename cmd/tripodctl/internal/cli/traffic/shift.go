package traffic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/traffic/routestatus"
	"tripod.dev/tripod/internal/traffic/trafficshift"
)

const shiftHelp = `Move traffic between clusters gradually, by changing the weights of a GlobalService.

Each step moves the same share of the traffic, and waits until the clusters confirm it.
The shift stops if a step is not confirmed within --timeout, if a receiving cluster
becomes unhealthy, or if someone else changes the weights. It then leaves the weights as
they are, prints the command that restores them, and exits with code 1.

The shift does not wait for clusters that the hub has declared lost.
spec.mode must be AllHealthy or Nearest. For ActiveOnly, use "tripodctl switchover".
You need permission to patch the GlobalService, which the role tripod:operator lacks.`

type shiftOptions struct {
	to                string
	weights           []string
	percent, steps    int
	interval, timeout time.Duration
	dryRun, force     bool
}

func newShiftCommand(conn *hubconn.Connection) *cobra.Command {
	var o shiftOptions
	c := &cobra.Command{
		Use:   "shift NAMESPACE/NAME",
		Short: "Move traffic between clusters gradually",
		Long:  shiftHelp,
		Example: `  tripodctl traffic shift pay/ledger-api --to north-2 --dry-run
  tripodctl traffic shift pay/ledger-api --to north-2 --percent 80 --steps 3 --interval 1m
  tripodctl traffic shift pay/ledger-api --weights north-1=1,north-2=1 --steps 1`,
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.GlobalService),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.validate(cmd.Flags().Changed("percent")); err != nil {
				return err
			}
			api, g, err := get(cmd.Context(), conn, args[0])
			if err != nil {
				return err
			}
			if !g.Spec.Mode.ServesEverywhere() {
				return refuseActiveOnly(cmd.Context(), api, g, o.to)
			}
			shift, err := o.plan(g)
			if err != nil {
				return printableError{err}
			}
			o.printLimits(cmd.ErrOrStderr(), g)
			return o.run(cmd.Context(), cmd.OutOrStdout(), client.WithFieldOwner(api, "tripodctl"), shift)
		},
	}
	f := c.Flags()
	f.StringVar(&o.to, "to", "", "the `cluster` to shift traffic to; with --percent, the other clusters share the rest in their current ratio")
	f.IntVar(&o.percent, "percent", 100, "the final share of the cluster in --to, from 0 to 100")
	f.StringSliceVar(&o.weights, "weights", nil, "the final weights as `CLUSTER=WEIGHT,...`; for a cluster with two endpoints, "+
		"CLUSTER=3:1 gives them the weights 3 and 1")
	f.IntVar(&o.steps, "steps", 5, "the number of equal steps, from 1 to 100")
	f.DurationVar(&o.interval, "interval", 10*time.Second, "the pause after the clusters have confirmed a step")
	f.DurationVar(&o.timeout, "timeout", defaultTimeout, "how long to wait for the clusters to confirm each step")
	f.BoolVar(&o.dryRun, "dry-run", false, "check your permissions and print the steps, but change nothing")
	f.BoolVar(&o.force, "force", false, "set --weights even if a receiving cluster is unhealthy")
	completion.Flag(f, "to", completion.Cluster)
	return c
}

func (o shiftOptions) validate(hasPercent bool) error {
	switch {
	case (o.to == "") == (len(o.weights) == 0):
		return errors.New("give either --to CLUSTER or --weights CLUSTER=WEIGHT,CLUSTER=WEIGHT")
	case hasPercent && o.to == "":
		return errors.New("--percent requires --to")
	case o.force && o.to != "":
		return errors.New("--force requires --weights, because --to and --percent never give traffic to an unhealthy cluster")
	case o.percent < 0 || o.percent > 100:
		return errors.New("--percent must be from 0 to 100")
	case o.steps < 1 || o.steps > 100:
		return errors.New("--steps must be from 1 to 100")
	case o.interval < 0:
		return errors.New("--interval must not be negative")
	case o.timeout <= 0:
		return errTimeoutFlag
	}
	return nil
}

func refuseActiveOnly(ctx context.Context, api client.Reader, g *v1alpha1.GlobalService, to string) error {
	application := "APPLICATION"
	var apps v1alpha1.ApplicationList
	_ = api.List(ctx, &apps, client.InNamespace(g.Namespace)) // On failure, the advice keeps its placeholder.
	for _, app := range apps.Items {
		if slices.Contains(app.Spec.Services, g.Name) {
			application = app.Name
		}
	}
	return fmt.Errorf("weights cannot move the traffic of GlobalService %s/%s, because its mode ActiveOnly sends everything to the active cluster. "+
		"Run `tripodctl switchover %[1]s/%[3]s --to %[4]s`, or set spec.mode to AllHealthy if every cluster may serve",
		g.Namespace, g.Name, application, cmp.Or(to, "CLUSTER"))
}

func (o shiftOptions) plan(g *v1alpha1.GlobalService) (*trafficshift.Shift, error) {
	if o.to != "" {
		if g.Spec.Mode == v1alpha1.Nearest && !routestatus.UsesDNS(g) {
			return nil, errors.New("percentages have no effect, because the GlobalService routes each request to the nearest cluster. " +
				"To split traffic by percentage, set spec.mode to AllHealthy. To drain a cluster, use --weights CLUSTER=0 --steps 1")
		}
		return trafficshift.ToPercent(g, o.to, o.percent, o.steps)
	}
	weights, err := trafficshift.ParseWeights(o.weights)
	if err != nil {
		return nil, err
	}
	shift, err := trafficshift.ToWeights(g, weights, o.steps)
	switch {
	case err != nil:
		return nil, err
	case o.force:
		shift.Receivers = nil
	case !shift.LeavesDestination():
		return nil, errors.New("the traffic shift is refused, because every healthy cluster would have weight 0. " +
			"Give at least one healthy cluster a positive weight")
	}
	return shift, nil
}

// printLimits says why real traffic may differ from the printed percentages.
func (o shiftOptions) printLimits(w io.Writer, g *v1alpha1.GlobalService) {
	if g.ClusterDriver() != "" {
		if g.Spec.Mode == v1alpha1.Nearest {
			fmt.Fprintln(w, "warning: traffic will not shift gradually, because the GlobalService routes each request to the nearest "+
				"cluster (mode Nearest). Only a weight of 0 has an effect, which is to drain the cluster")
		}
		return
	}
	if g.Spec.MaxAddresses != 1 {
		fmt.Fprintln(w, "warning: traffic may not follow the weights, because DNS answers list several addresses and clients may use any of them. "+
			"Set the GlobalService's spec.maxAddresses to 1")
	}
	if ttl := time.Duration(g.Spec.TTLSeconds) * time.Second; o.steps > 1 && o.interval < ttl {
		fmt.Fprintf(w, "warning: --interval is shorter than the DNS TTL of %v, so clients with cached answers may miss some steps of the traffic shift\n", ttl)
	}
}

func (o shiftOptions) run(ctx context.Context, w io.Writer, api client.Client, s *trafficshift.Shift) error {
	shares := func(step int) string { return output.OneLine(s.SharesAt(step).String()) }
	trial := *s
	if err := (trafficshift.Runner{Client: client.NewDryRunClient(api)}).WriteStep(ctx, &trial); err != nil {
		return notStarted(err)
	}
	fmt.Fprintf(w, "now:      %s\n", shares(0))
	if o.dryRun {
		for step := 1; step <= s.Steps; step++ {
			fmt.Fprintf(w, "step %d/%d: %s\n", step, s.Steps, shares(step))
		}
		fmt.Fprintln(w, "dry run: no weight was changed")
		return nil
	}
	undo := output.OneLine(s.UndoCommand())
	if slices.Equal(s.Original, s.Final) {
		fmt.Fprintln(w, "the GlobalService already has these weights")
	} else {
		fmt.Fprintf(w, "to undo:  %s\n", undo)
	}
	err := trafficshift.Runner{Client: api, Interval: o.interval, Timeout: o.timeout, Proven: func(g *v1alpha1.GlobalService, took time.Duration) {
		fmt.Fprintf(w, "step %d/%d: %s (%.1fs, %s)\n", s.Step, s.Steps, shares(s.Step), took.Seconds(), describeProof(g))
	}}.Run(ctx, s)
	if err == nil {
		return nil
	}
	if s.Step == 0 && !errors.Is(err, trafficshift.ErrUnconfirmed) {
		return notStarted(err)
	}
	// The cause is not wrapped, because advice on a connection error would be appended to the last command.
	return fmt.Errorf("the traffic shift stopped at step %d of %d (%s): %s\nto continue: %s --interval %v\nto undo:     %s",
		s.Step, s.Steps, shares(s.Step), output.OneLine(hubconn.Explain(err).Error()), output.OneLine(s.ContinueCommand()), o.interval, undo)
}

func notStarted(err error) error {
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w. Shifting traffic requires the role tripod:team in the namespace, or an administrator. "+
			"Operators can instead run a plan with a weights hook", err)
	}
	return fmt.Errorf("no weight was changed: %w", printableError{err})
}
