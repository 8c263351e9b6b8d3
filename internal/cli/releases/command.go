// Package releases has the commands that start, show and roll back the releases of staged placements.
package releases

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/cli/completion"
	"tripod.dev/tripod/internal/cli/hubconn"
)

// NewCommand returns `tripodctl release`.
func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "release",
		Short: "Release a placement's changes one data center at a time, or roll them back",
		Long: `Release a placement's changes one data center at a time, or roll them back.

These commands work on a staged placement, which is one that has spec.release. The hub stores each
change of its objects as a numbered revision.`,
		Example: "  tripodctl release status shop/shop\n  tripodctl release rollback shop/shop",
	}
	c.AddCommand(newStartCommand(conn), newStatusCommand(conn), newDiffCommand(conn), newHistoryCommand(conn), newRollbackCommand(conn))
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

// released returns the condition Released.
func (p *staged) released() metav1.Condition {
	for _, c := range p.Status.Conditions {
		if c.Type == v1alpha1.ConditionReleased {
			return c
		}
	}
	return metav1.Condition{Message: "the hub has not processed spec.release yet"}
}
