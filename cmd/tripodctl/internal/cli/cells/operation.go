package cells

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/automation/service"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/procedure"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/runs"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	hubv1 "tripod.dev/tripod/proto/hub/v1"
)

const repeatHelp = `

You can safely repeat the command. It continues where it stopped. If data is still being moved,
the command shows the progress. If all data is already in place, the command succeeds.`

var errCellRemoved = errors.New("someone removed the cell from the KeySpace while this command was running. " +
	"Run `tripodctl cells` to see the current state")

// operation is one invocation of a command that moves slots.
type operation struct {
	request  *runs.SlotRequest
	cmd      *cobra.Command
	api      hubconn.API
	objects  client.Client
	keySpace *v1alpha1.KeySpace
}

// bindOperation completes a command whose first argument is a KeySpace.
func bindOperation(c *cobra.Command, conn *hubconn.Connection, run func(o *operation, args []string) error) {
	c.Long += repeatHelp
	c.Annotations = completion.FirstArg(completion.KeySpace)
	request := &runs.SlotRequest{}
	request.Bind(c, conn, func(cmd *cobra.Command, api hubconn.API, args []string) error {
		objects, k, err := get(cmd.Context(), conn, args[0])
		if err != nil {
			return err
		}
		if len(k.Status.Ranges) == 0 {
			return errNoSlotMap(k)
		}
		if request.DryRun() {
			objects = client.NewDryRunClient(objects)
		}
		return run(&operation{request: request, cmd: cmd, api: api, objects: objects, keySpace: k}, args)
	})
}

func (o *operation) printf(format string, values ...any) {
	fmt.Fprintln(o.request.Progress(o.cmd), output.OneLine(fmt.Sprintf(format, values...)))
}

func (o *operation) keySpaceName() string {
	return service.KeySpaceName(o.keySpace.Namespace, o.keySpace.Name)
}

func (o *operation) submit(selection *hubv1.MoveSlots) error {
	selection.KeySpace = o.keySpaceName()
	return o.request.Submit(o.cmd, o.api, selection)
}

func (o *operation) printPlan(plan []v1alpha1.SlotMove) error {
	return o.request.PrintPlan(o.cmd, o.keySpaceName(), plan)
}

// edit changes the KeySpace's spec. In a dry run, the hub only validates the change.
func (o *operation) edit(change func(*v1alpha1.KeySpace) error) error {
	return procedure.Edit(o.cmd.Context(), o.objects, o.keySpace, func() error { return change(o.keySpace) })
}

// await rereads the KeySpace until the hub has processed its spec and obstacle returns nothing. It prints each new obstacle.
func (o *operation) await(goal string, obstacle func(*v1alpha1.KeySpace) (string, error)) error {
	ctx, key := o.cmd.Context(), client.ObjectKeyFromObject(o.keySpace)
	var printed string
	var fatal error
	err := procedure.Await(ctx, goal, func() (bool, error) {
		k, waiting := &v1alpha1.KeySpace{}, "the hub has not processed the change yet"
		err := o.objects.Get(ctx, key, k)
		if err == nil && k.Status.ObservedGeneration == k.Generation {
			o.keySpace = k
			waiting, err = obstacle(k)
		}
		switch {
		case apierrors.IsNotFound(err), apierrors.IsForbidden(err), apierrors.IsUnauthorized(err), errors.Is(err, errCellRemoved):
			fatal = err
			return true, nil
		case err != nil:
			waiting = err.Error()
		}
		if waiting != "" && waiting != printed && ctx.Err() == nil {
			o.printf("%s  waiting: %s", time.Now().Format("15:04:05.000"), waiting)
			printed = waiting
		}
		return waiting == "", nil
	})
	if err != nil {
		ended := "timed out"
		if errors.Is(ctx.Err(), context.Canceled) {
			ended = "was interrupted"
		}
		return fmt.Errorf("%w whether %s, because the command %s. No data was moved. Repeat the command to continue", exit.ErrUnknown, goal, ended)
	}
	return fatal
}

// whyCannotReceive explains why the hub would refuse a move to a cell now. It is empty for a cell that is ready.
func (o *operation) whyCannotReceive(k *v1alpha1.KeySpace, cell string) (string, error) {
	status := statusOf(k, cell)
	template := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionTemplateApplied)
	switch {
	case k.Cell(cell) == nil:
		return "", errCellRemoved
	case status.Primary == "" && template != nil && template.Status == metav1.ConditionFalse:
		return template.Message, nil
	case status.Message != "":
		return status.Message, nil
	case status.Epoch == 0:
		return "the database of cell " + cell + " has not acknowledged its assignment of keys yet", nil
	}
	var app v1alpha1.Application
	if err := o.objects.Get(o.cmd.Context(), client.ObjectKey{Namespace: k.Namespace, Name: cell}, &app); err != nil {
		return "", err
	}
	for _, name := range app.DatasetNames() {
		var dataset v1alpha1.Dataset
		if err := o.objects.Get(o.cmd.Context(), client.ObjectKey{Namespace: k.Namespace, Name: name}, &dataset); err != nil {
			return "", err
		}
		for _, m := range dataset.Status.Members {
			switch {
			case dataset.Spec.Driver != "postgresql" || m.Cluster == dataset.Status.Primary:
			case m.State != v1alpha1.StateStreaming:
				return fmt.Sprintf("the replica of cell %s in cluster %s is not streaming yet", cell, m.Cluster), nil
			case m.Copy == v1alpha1.CopyEmpty || m.Copy == v1alpha1.CopyPartial:
				return fmt.Sprintf("the replica of cell %s in cluster %s has just been cloned, and cannot be promoted yet", cell, m.Cluster), nil
			}
		}
	}
	if available := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionAvailable); available != nil && available.Status != metav1.ConditionTrue {
		return fmt.Sprintf("application %s/%s is not available yet: %s", k.Namespace, cell, available.Message), nil
	}
	return "", nil
}
