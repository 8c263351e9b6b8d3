package releases

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/release/revision"
)

const pollInterval = 500 * time.Millisecond

type request struct {
	revision.Request
	wait    bool
	timeout time.Duration
}

func (r *request) addFlags(c *cobra.Command, skipUnavailable bool) {
	c.Flags().BoolVar(&r.SkipUnavailable, "skip-unavailable", skipUnavailable, "do not wait for clusters that are disconnected or under maintenance")
	c.Flags().BoolVar(&r.wait, "wait", true, "print the progress until the release ends")
	c.Flags().DurationVar(&r.timeout, "timeout", time.Hour, "how long to wait; the release continues afterwards")
}

func newStartCommand(conn *hubconn.Connection) *cobra.Command {
	var r request
	c := &cobra.Command{
		Use:   "start",
		Short: "Release a placement's current objects, and wait for the result",
		Long: `Release a placement's current objects, and wait for the result.

If their release is already in progress, the command follows it. If it has failed, the command
tries again. The exit code is 0 only if the revision is now the stable revision. The command does
not wait for skipped clusters, or for the rollback of a failed release.`,
		Example: "  tripodctl release start shop/shop\n  tripodctl release start shop -n shop --revision 7",
	}
	c.Flags().Int64Var(&r.Revision, "revision", 0, "release this revision instead of the current objects")
	r.addFlags(c, false)
	onPlacement(c, conn, r.run)
	return c
}

func newRollbackCommand(conn *hubconn.Connection) *cobra.Command {
	var r request
	c := &cobra.Command{
		Use:   "rollback",
		Short: "Return a placement's clusters to an earlier revision",
		Long: `Return a placement's clusters to an earlier revision.

During a release, all clusters return to the stable revision immediately. Otherwise the previous
revision is released, one data center at a time. The objects on the hub are not changed.

The command waits until the connected clusters are healthy again. It warns if the rollback gives
Secrets their earlier values.`,
		Example: "  tripodctl release rollback shop/shop\n  tripodctl release rollback shop/shop --to-revision 3",
	}
	c.Flags().Int64Var(&r.Revision, "to-revision", 0, "the revision to return to")
	r.addFlags(c, true)
	onPlacement(c, conn, func(cmd *cobra.Command, p *staged) error {
		switch s := p.Status.Release; {
		case r.Revision != 0, p.checkAcceptsRequests() != nil: // run reports that error
		case s.InProgress(): // if it is a rollback, repeating the command must not cancel it
			r.Revision = min(s.StableRevision, s.TargetRevision)
		case s.Phase != v1alpha1.ReleaseSucceeded || s.PreviousRevision > s.StableRevision:
			return fmt.Errorf("placement %s is already rolled back to revision %d. To choose another revision, pass --to-revision", p.key, s.StableRevision)
		case s.PreviousRevision == 0:
			return fmt.Errorf("placement %s has no earlier revision to roll back to", p.key)
		default:
			r.Revision = s.PreviousRevision
		}
		return r.run(cmd, p)
	})
	return c
}

func (r *request) run(cmd *cobra.Command, p *staged) error {
	if err := p.checkAcceptsRequests(); err != nil {
		return err
	}
	if oldest := p.Status.Release.MinRevision; r.Revision > 0 && r.Revision < oldest {
		return fmt.Errorf("revision %d of placement %s is incompatible with a migration that has already started. Release revision %d or a later one",
			r.Revision, p.key, oldest)
	}
	r.ID = rand.Text()
	text, _ := json.Marshal(r.Request) // it has only plain fields
	patch := client.MergeFrom(p.DeepCopy())
	metav1.SetMetaDataAnnotation(&p.ObjectMeta, v1alpha1.AnnotationReleaseRequest, string(text))
	if err := p.api.Patch(cmd.Context(), p.Placement, patch); err != nil {
		return fmt.Errorf("cannot request a release of placement %s: %w", p.key, err)
	}
	if fmt.Fprintf(cmd.OutOrStdout(), "placement %s: release requested\n", p.key); !r.wait {
		return nil
	}
	var printed string
	err := wait.PollUntilContextTimeout(cmd.Context(), pollInterval, r.timeout, true, func(ctx context.Context) (bool, error) {
		if err := p.read(ctx); apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) {
			return false, err // other errors pass, because the release outlasts a hub member
		}
		if err := p.checkStaged(); err != nil {
			return false, err
		}
		done, err := r.result(p)
		if s := p.Status.Release; err == nil && s.ObservedRequest == r.ID && s.Message != printed {
			printed = s.Message
			fmt.Fprintln(cmd.OutOrStdout(), output.OneLine(printed))
		}
		return done, err
	})
	if wait.Interrupted(err) {
		return fmt.Errorf("%w the result, because the release has not ended yet. Run `tripodctl release status %s`", exit.ErrUnknown, p.key)
	}
	p.warn(cmd, r.Revision)
	return err
}

// rollbacksBlocked is true if the hub cannot release stored revisions either.
func (p *staged) rollbacksBlocked() bool {
	if p.Status.BlockedReleases == "" { // Hubs up to 3a31c92 say so only in this message.
		return strings.HasPrefix(p.released().Message, "releases and rollbacks are blocked")
	}
	return p.Status.BlockedReleases == v1alpha1.BlockedAll
}

// result reports whether the requested release has ended, and returns an error unless it has succeeded.
func (r *request) result(p *staged) (done bool, _ error) {
	s := p.Status.Release
	if released := p.released(); released.Reason == revision.ReasonReleaseBlocked && released.ObservedGeneration == p.Generation &&
		(r.Revision == 0 || p.rollbacksBlocked()) {
		return true, fmt.Errorf("%s. The hub executes the request after that correction", released.Message)
	}
	if current, _ := revision.RequestOf(p.Placement); s.ObservedRequest != current.ID && current.ID != "" {
		return false, nil
	}
	if released := p.released(); r.Revision == 0 && released.Reason == v1alpha1.ReasonRevisionRefused {
		return true, fmt.Errorf("placement %s: %s", p.key, released.Message)
	}
	switch r.Revision = cmp.Or(r.Revision, s.LatestRevision); {
	case s.StableRevision == r.Revision && p.released().Reason == v1alpha1.ReasonRollbackIncomplete:
		return true, fmt.Errorf("placement %s: %s", p.key, p.released().Message)
	case s.StableRevision == r.Revision:
		return len(s.PendingRollbacks) == 0, nil
	case s.Order != nil: // The order took the placement before the hub handled the request.
		return true, p.checkAcceptsRequests()
	case s.TargetRevision != r.Revision:
		return true, fmt.Errorf("revision %d of placement %s was not released, because the release of revision %d replaced it", r.Revision, p.key, s.TargetRevision)
	case !s.InProgress():
		return true, fmt.Errorf("placement %s: %s", p.key, s.Message)
	}
	return false, nil
}

// warn prints a revision's warning, if it has one.
func (p *staged) warn(cmd *cobra.Command, number int64) {
	if r := p.Status.Release.Revision(number); r != nil && r.Warning != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "Warning: in revision %d, %s\n", number, r.Warning)
	}
}
