package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"tripod.dev/tripod/automation/hubclient"
	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/hub/api/v1alpha1"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

// oneMoveHelp is in the help of each command that orders a move.
const oneMoveHelp = `There is one move of an application, or of a plan, at a time. The same order given
again follows the first run. Another order is refused with that run's name and
exit code 2.`

// takenUpWithin is how long --detach waits for the engine's first look at a new run, which
// settles between two orders of the same instant.
const takenUpWithin = 2 * time.Second

// reasonNothingToDo ends a run that finds nothing to move. An empty center is what its evacuation is for.
const reasonNothingToDo = "NothingToDo"

// order is a run that the hub has not been asked for yet, as a command's flags say it.
type order struct {
	follower
	asked                *hubv1.StartRunRequest
	plan, insteadOf, key string
	pauseLimit           *time.Duration
	detach               bool
}

// flags defines those of every order; what the command does to the applications is for people.
func (o *order) flags(c *cobra.Command, what string) {
	c.Flags().StringVar(&o.asked.FromCenter, "from-center", "", what+" every application that is active in this center, dependencies first")
	c.Flags().StringVar(&o.asked.FromRegion, "from-region", "", what+" every application that is active in this region, dependencies first")
	c.Flags().StringVar(&o.plan, "plan", "", "the RecoveryPlan with the order, hooks and approvals; without an application it also selects them")
	c.Flags().BoolVar(&o.detach, "detach", false, "do not follow the run")
	c.Flags().BoolVar(&o.asked.ValidateOnly, "dry-run", false, "check the order's names and your rights, and start nothing")
	o.waitFlags(c)
}

func (o *order) waitFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.key, "key", "", "a text of your own, such as a ticket: the same order with the same key follows the first run, also after its end")
	o.reasonFlags(c)
	o.follower.flags(c)
	c.Long += "\n\n" + exitCodesHelp
}

func (o *order) reasonFlags(c *cobra.Command) {
	c.Flags().StringVar(&o.asked.Reason, "reason", "", "why you request this run, for the evidence")
	c.Flags().StringVar(&o.asked.ChangeNumber, "change", "", "the number of the change or incident ticket, for the evidence")
	c.Flags().BoolVar(&o.asked.BreakGlass, "break-glass", false, "move applications without their mandatory plan; requires --reason and the role tripod:break-glass")
}

func (o *order) pauseLimitFlag(c *cobra.Command) {
	o.pauseLimit = c.Flags().Duration("pause-limit", 10*time.Second, "the longest that writes may be closed before the run returns to its source")
}

func (o *order) args(cmd *cobra.Command, args []string) error {
	if o.asked.GetFromCenter()+o.asked.GetFromRegion()+o.plan == "" {
		return cobra.ExactArgs(1)(cmd, args)
	}
	return cobra.MaximumNArgs(1)(cmd, args)
}

// applicationName reads NAMESPACE/NAME, if there is an argument.
func applicationName(args []string) (string, error) {
	if len(args) == 0 {
		return "", nil
	}
	namespace, name, _ := strings.Cut(args[0], "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") {
		return "", fmt.Errorf("%q is not NAMESPACE/NAME, for instance pay/ledger", args[0])
	}
	return service.ApplicationName(namespace, name), nil
}

// run gives the order, prints the name of its run and, unless detached, follows that run.
func (o *order) run(cmd *cobra.Command, api hubAPI, args []string) (err error) {
	defer o.begin(cmd)()
	if o.asked.Application, err = applicationName(args); err != nil {
		return err
	}
	if o.plan != "" {
		o.asked.Plan = "plans/" + o.plan
	}
	if o.insteadOf != "" {
		o.asked.InsteadOf = runName(o.insteadOf)
	}
	if o.pauseLimit != nil {
		o.asked.PauseLimit = durationpb.New(*o.pauseLimit)
	}
	o.asked.RequestId = cmp.Or(o.key, rand.Text())
	run, err := api.StartRun(cmd.Context(), o.asked)
	switch cause := hubclient.Cause(err); {
	case cause.GetReason() == hubv1.ReasonSameOrder && o.key == "" && !o.asked.GetValidateOnly(): // that run would not answer to the key later
		return o.repeated(cmd, api, cause.GetMetadata()["run"])
	case cause.GetReason() == hubv1.ReasonSameOrder, cause.GetReason() == hubv1.ReasonOtherRun:
		fmt.Fprintln(cmd.ErrOrStderr(), "tripodctl:", err)
		return o.failed(cmd, err, errNotReady)
	case api.uncertain(err):
		return o.failed(cmd, err, fmt.Errorf("%w whether the hub has taken the order: %w; with --key %s it can be given again, and counts once", errUnknown, err, o.asked.GetRequestId()))
	case err != nil:
		return o.failed(cmd, err, err)
	case o.asked.GetValidateOnly():
		fmt.Fprintln(o.progress(cmd), "the hub would take the order: nothing was started")
		return o.print(cmd, run)
	}
	return o.carryOut(cmd, api, run)
}

// failed prints the API's error where JSON is wanted, and returns the command's.
func (o *order) failed(cmd *cobra.Command, answer, exit error) error {
	if o.output == "json" {
		return cmp.Or(printMessage(cmd.OutOrStdout(), status.Convert(answer).Proto()), exit)
	}
	return exit
}

func (o *order) carryOut(cmd *cobra.Command, api hubAPI, run *hubv1.Run) (err error) {
	name := shortName(run.GetName())
	if o.detach {
		run = takenUp(cmd.Context(), api, run)
	} else {
		fmt.Fprintf(o.progress(cmd), "run %s\n", name)
		if run.GetAction() == hubv1.Run_SWITCHOVER && run.GetEndTime() == nil {
			fmt.Fprintf(o.progress(cmd), "to go back while it is under way: tripodctl run abort %s\n", name)
		}
		if run.GetAction() == hubv1.Run_MAINTENANCE {
			run, err = o.awaitDrained(cmd, api, run)
		} else {
			run, err = o.wait(cmd, api, run, hubv1.Run_COMPLETED)
		}
	}
	if run.GetReason() == v1alpha1.ReasonSameOrder && run.GetConflictingRun() != "" {
		return o.repeated(cmd, api, run.GetConflictingRun())
	}
	if run.GetReason() == reasonNothingToDo && o.asked.GetPlan()+o.asked.GetApplication() == "" && o.asked.GetAction() != hubv1.Run_DRILL && o.asked.GetRepeat() == "" {
		fmt.Fprintf(o.progress(cmd), "%s has no primary to move\n", run.GetSource())
		return o.print(cmd, run)
	}
	if run.GetState() == hubv1.Run_ABORTED && (o.detach || run.GetReason() == v1alpha1.ReasonOtherRun) {
		fmt.Fprintf(cmd.ErrOrStderr(), "tripodctl: run %s is aborted: %s\n", name, oneLine(run.GetMessage()))
		err = errNotReady
	}
	if o.detach && o.output != "json" {
		fmt.Fprintf(cmd.OutOrStdout(), "run %s\n", name)
		return err
	}
	return cmp.Or(o.print(cmd, run), err)
}

func (o *order) repeated(cmd *cobra.Command, api hubAPI, first string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "the same order is under way as run %s: it is carried out once\n", shortName(first))
	run, err := api.run(cmd.Context(), first)
	if err != nil {
		return err
	}
	return o.carryOut(cmd, api, run)
}

// takenUp returns the run after the engine's first look, or as it was made when the engine
// is late: the order stands either way.
func takenUp(ctx context.Context, api hubAPI, run *hubv1.Run) *hubv1.Run {
	ctx, cancel := context.WithTimeout(ctx, takenUpWithin)
	defer cancel()
	run, _ = api.watch(ctx, run, func(now *hubv1.Run) bool { return now.GetPhase()+now.GetMessage() != "" })
	return run
}
