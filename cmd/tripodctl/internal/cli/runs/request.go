package runs

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// oneMoveHelp is in the help of each command that requests a move.
const oneMoveHelp = `Only one run can move an application or a plan at a time. Repeating the same request follows the
existing run. A different request is refused with exit code 2, and the error names the run that is
in progress.`

// processedTimeout is how long --detach waits for the engine to process a new run, which decides between two
// simultaneous requests.
const processedTimeout = 2 * time.Second

// reasonNothingToDo ends a run that finds nothing to move. For an evacuation that is a success.
const reasonNothingToDo = "NothingToDo"

// request holds the flags that describe a new run.
type request struct {
	follower
	spec                 *hubv1.StartRunRequest
	plan, insteadOf, key string
	pauseLimit           *time.Duration
	detach               bool
}

// flags declares the flags that all requests share. The help text uses what to describe the action.
func (o *request) flags(c *cobra.Command, what string) {
	c.Flags().StringVar(&o.spec.FromCenter, "from-center", "", what+" every application that is active in this center, dependencies first")
	c.Flags().StringVar(&o.spec.FromRegion, "from-region", "", what+" every application that is active in this region, dependencies first")
	c.Flags().StringVar(&o.plan, "plan", "", "the RecoveryPlan that defines the waves, hooks and approvals; if you name no application, it also selects them")
	completion.Flag(c.Flags(), "plan", completion.Plan)
	c.Flags().BoolVar(&o.detach, "detach", false, "do not follow the run")
	c.Flags().BoolVar(&o.spec.ValidateOnly, "dry-run", false, "validate the request's names and your permissions, and start nothing")
	o.waitFlags(c)
}

func (o *request) waitFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.key, "key", "",
		"an idempotency key, such as a ticket number; the same request with the same key follows the first run, even after it has ended")
	o.reasonFlags(c)
	o.follower.flags(c)
	c.Long += "\n\n" + exitCodesHelp
}

func (o *request) reasonFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.spec.Reason, "reason", "", "why you request this run, for the evidence")
	c.Flags().StringVar(&o.spec.ChangeNumber, "change", "", "the number of the change or incident ticket, for the evidence")
	if o.spec.GetAction() == hubv1.Run_MOVE_SLOTS { // Mandatory plans do not apply to slots.
		return
	}
	c.Flags().BoolVar(&o.spec.BreakGlass, "break-glass", false,
		"move applications without their mandatory plan; requires --reason and the role tripod:break-glass")
}

func (o *request) pauseLimitFlag(c *cobra.Command) {
	o.pauseLimit = c.Flags().Duration("pause-limit", 10*time.Second, "how long writes may be blocked before the run rolls back to the old primary")
}

func (o *request) args(cmd *cobra.Command, args []string) error {
	if o.spec.GetFromCenter()+o.spec.GetFromRegion()+o.plan == "" {
		return cobra.ExactArgs(1)(cmd, args)
	}
	return cobra.MaximumNArgs(1)(cmd, args)
}

// run submits the request, prints the run's name and, unless detached, follows the run.
func (o *request) run(cmd *cobra.Command, api hubconn.API, args []string) (err error) {
	defer o.begin(cmd)()
	if o.spec.Application, err = hubconn.ApplicationName(args); err != nil {
		return err
	}
	if o.plan != "" {
		o.spec.Plan = "plans/" + o.plan
	}
	if o.insteadOf != "" {
		o.spec.InsteadOf = hubconn.RunName(o.insteadOf)
	}
	if o.pauseLimit != nil {
		o.spec.PauseLimit = durationpb.New(*o.pauseLimit)
	}
	o.spec.RequestId = cmp.Or(o.key, rand.Text())
	run, err := api.StartRun(cmd.Context(), o.spec)
	switch cause := hubclient.Cause(err); {
	case cause.GetReason() == hubv1.ReasonSameOrder && o.key == "" && !o.spec.GetValidateOnly(): // the existing run would not match the idempotency key later
		return o.followExisting(cmd, api, cause.GetMetadata()["run"])
	case cause.GetReason() == hubv1.ReasonSameOrder, cause.GetReason() == hubv1.ReasonOtherRun:
		fmt.Fprintln(cmd.ErrOrStderr(), "tripodctl:", err)
		return o.failed(cmd, err, exit.ErrNotReady)
	case cause.GetReason() == hubv1.ReasonNothingToDo && (o.spec.GetMoveSlots() != nil || o.spec.GetRepeat() != ""):
		fmt.Fprintln(o.progress(cmd), err)
		return o.print(cmd, &hubv1.Run{Action: hubv1.Run_MOVE_SLOTS, KeySpace: o.spec.GetMoveSlots().GetKeySpace(), Reason: reasonNothingToDo, Message: err.Error()})
	case api.MayHaveCommitted(err):
		return o.failed(cmd, err,
			fmt.Errorf("%w whether the hub has accepted the request: %w. To retry without starting a second run, repeat the command with --key %s",
				exit.ErrUnknown, err, o.spec.GetRequestId()))
	case err != nil:
		return o.failed(cmd, err, err)
	case o.spec.GetValidateOnly():
		fmt.Fprintln(o.progress(cmd), "the hub would accept the request, but nothing was started, because this is a dry run")
		return o.print(cmd, run)
	}
	return o.await(cmd, api, run)
}

// failed prints the API's error if the output is JSON, and returns the command's error.
func (o *request) failed(cmd *cobra.Command, answer, exit error) error {
	if o.output == "json" {
		return cmp.Or(output.Message(cmd.OutOrStdout(), status.Convert(answer).Proto()), exit)
	}
	return exit
}

func (o *request) await(cmd *cobra.Command, api hubconn.API, run *hubv1.Run) (err error) {
	name := hubconn.ObjectName(run.GetName())
	if o.detach {
		run = awaitProcessed(cmd.Context(), api, run)
	} else {
		fmt.Fprintf(o.progress(cmd), "run %s\n", name)
		if (run.GetAction() == hubv1.Run_SWITCHOVER || run.GetAction() == hubv1.Run_MOVE_SLOTS) && run.GetEndTime() == nil {
			fmt.Fprintf(o.progress(cmd), "to abort the run while it is in progress: tripodctl run abort %s\n", name)
		}
		if drains(run) {
			run, err = o.awaitDrained(cmd, api, run)
		} else {
			run, err = o.wait(cmd, api, run, hubv1.Run_COMPLETED)
		}
	}
	if run.GetReason() == v1alpha1.ReasonSameOrder && run.GetConflictingRun() != "" {
		return o.followExisting(cmd, api, run.GetConflictingRun())
	}
	if run.GetReason() == reasonNothingToDo && o.spec.GetPlan()+o.spec.GetApplication() == "" && o.spec.GetAction() != hubv1.Run_DRILL &&
		o.spec.GetRepeat() == "" {
		fmt.Fprintf(o.progress(cmd), "nothing was moved, because %s has no primary to move\n", run.GetSource())
		return o.print(cmd, run)
	}
	if run.GetState() == hubv1.Run_ABORTED && (o.detach || run.GetReason() == v1alpha1.ReasonOtherRun) {
		fmt.Fprintf(cmd.ErrOrStderr(), "tripodctl: the requested run %s was aborted: %s\n", name, output.OneLine(run.GetMessage()))
		err = exit.ErrNotReady
	}
	if o.detach && o.output != "json" {
		fmt.Fprintf(cmd.OutOrStdout(), "run %s\n", name)
		return err
	}
	return cmp.Or(o.print(cmd, run), err)
}

func (o *request) followExisting(cmd *cobra.Command, api hubconn.API, first string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "the same request is already in progress as run %s, so no new run was started\n", hubconn.ObjectName(first))
	run, err := api.Run(cmd.Context(), first)
	if err != nil {
		return err
	}
	return o.await(cmd, api, run)
}

// awaitProcessed returns the run after the engine has processed it, or as it was created if the engine is late.
// The request is valid either way.
func awaitProcessed(ctx context.Context, api hubconn.API, run *hubv1.Run) *hubv1.Run {
	ctx, cancel := context.WithTimeout(ctx, processedTimeout)
	defer cancel()
	run, _ = watch(ctx, api, run, func(now *hubv1.Run) bool { return now.GetPhase()+now.GetMessage() != "" })
	return run
}
