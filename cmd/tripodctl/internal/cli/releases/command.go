// Package releases has the commands for the releases of staged placements, and for release orders.
package releases

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// NewCommand returns `tripodctl release`.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "release",
		Short: "Release changes in stages, or roll them back",
		Long: `Release changes in stages, or roll them back.

A placement with spec.release is staged: the hub stores each change of its objects as a numbered
revision, and releases it one data center at a time. A release order releases the revisions of
several placements, with canaries, checks and approvals.`,
		Example: "  tripodctl release status shop/shop\n  tripodctl release rollback shop/shop\n  tripodctl release create -f order.yaml",
	}
	group := func(id, title string, commands ...*cobra.Command) {
		c.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, command := range commands {
			command.GroupID = id
		}
		c.AddCommand(commands...)
	}
	group("placement", "Placement Commands:",
		newStartCommand(conn), newStatusCommand(conn), newDiffCommand(conn), newHistoryCommand(conn), newRollbackCommand(conn))
	group("order", "Release Order Commands:",
		newCreateCommand(conn), newListCommand(conn), newShowCommand(conn), newWatchCommand(conn), newApproveCommand(conn), newRejectCommand(conn),
		newPauseCommand(conn), newResumeCommand(conn), newAbortCommand(conn), newReportCommand(conn), newVerifyCommand())
	return c
}

// staged is a placement that has a release status, with a client of its hub.
type staged struct {
	*v1alpha1.Placement
	api client.Client
	key client.ObjectKey
}

// onPlacement gives a command its argument and -n, and runs it with the placement.
func onPlacement(c *cobra.Command, conn *hubconn.Connection, run func(*cobra.Command, *staged) error) {
	namespace := c.Flags().StringP("namespace", "n", metav1.NamespaceDefault, "namespace of the placement")
	c.Use, c.Args, c.Annotations = c.Use+" [NAMESPACE/]PLACEMENT", cobra.ExactArgs(1), completion.FirstArg(completion.Placement)
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		p := &staged{}
		p.key.Namespace, p.key.Name, _ = strings.Cut(hubconn.Qualified(*namespace, args[0]), "/")
		if p.api, err = conn.Client(); err != nil {
			return err
		}
		if err := p.read(cmd.Context()); err != nil {
			return err
		}
		if err := p.checkStaged(); err != nil {
			return err
		}
		return run(cmd, p)
	}
}

func (p *staged) read(ctx context.Context) error {
	current := &v1alpha1.Placement{}
	if err := p.api.Get(ctx, p.key, current); err != nil {
		return fmt.Errorf("cannot read placement %s: %w", p.key, err)
	}
	p.Placement = current
	return nil
}

func (p *staged) checkStaged() error {
	switch {
	case p.Spec.Release == nil:
		return fmt.Errorf("placement %s has no releases, because it is not staged. To stage it, set spec.release.trigger to Automatic or Manual", p.key)
	case p.Status.Release == nil:
		return fmt.Errorf("placement %s has no revision yet: %s", p.key, p.released().Message)
	}
	return nil
}

// checkAcceptsRequests returns an error if only a release order can change the placement's clusters.
func (p *staged) checkAcceptsRequests() error {
	switch s := p.Status.Release; {
	case s.Order != nil:
		return fmt.Errorf("release order %s controls placement %s. Follow it with `tripodctl release watch %[1]s`, or end it with `tripodctl release abort %[1]s`",
			s.Order.Namespace+"/"+s.Order.Name, p.key)
	case s.Phase == v1alpha1.ReleaseHalted:
		return fmt.Errorf("placement %s is halted, because its last release order neither completed nor rolled back. "+
			"Continue with another order, using `tripodctl release create`", p.key)
	}
	return nil
}

// released returns the condition Released.
func (p *staged) released() metav1.Condition {
	for _, c := range p.Status.Conditions {
		if c.Type == v1alpha1.ConditionReleased {
			return c
		}
	}
	return metav1.Condition{Message: "the hub has not processed spec.release yet"}
}
