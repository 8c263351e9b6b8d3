package restores

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/wait"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/internal/archive/restore"
	"tripod.dev/tripod/internal/archive/restorejob"
	"tripod.dev/tripod/internal/exit"
)

const pollInterval = 500 * time.Millisecond

// errFailed means that a container of a restore has failed.
var errFailed = errors.New("has failed")

// summary is a restore in JSON output.
type summary struct {
	Cluster string `json:"cluster"`
	restore.Record
	restore.Status
}

// follower waits for a restore, and prints the result.
type follower struct {
	cmd            *cobra.Command
	direct, detach bool
	timeout        time.Duration
	format         string
	// collect, if set, receives each result instead of the JSON output.
	collect func(summary)
}

// command returns the command line of a subcommand for a restore.
func (f follower) command(verb string, cluster restore.Cluster, r restore.Record) string {
	if f.direct {
		return fmt.Sprintf("tripodctl restore %s %s/%s --direct --context %s", verb, r.Namespace, r.Name, cluster.Name)
	}
	return fmt.Sprintf("tripodctl restore %s %s/%s --cluster %s", verb, r.Namespace, r.Name, cluster.Name)
}

// await prints each change of the progress, until the restore has reached a final phase. It outlasts an outage of the cluster or the hub.
func await(ctx context.Context, log io.Writer, cluster restore.Cluster, r restore.Record) (status restore.Status, _ error) {
	var printed string
	downloading := r.Purpose == restore.PurposeDatabase
	err := wait.PollUntilContextCancel(ctx, pollInterval, true, func(ctx context.Context) (done bool, err error) {
		if status, err = cluster.Observe(ctx, r); err == nil && status.Downloaded && downloading {
			err = cluster.EndDownload(ctx, r)
			downloading = err != nil
		}
		if apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || ctx.Err() != nil {
			return false, err
		} else if err != nil {
			status = restore.Status{Phase: restore.PhaseRestoring, Message: err.Error()}
		}
		if status.Phase == restore.PhaseRestoring && status.Message != "" && status.Message != printed {
			printed = status.Message
			fmt.Fprintf(log, "%s %s\n", time.Now().UTC().Format(time.TimeOnly), output.OneLine(printed))
		}
		return status.Phase != restore.PhaseRestoring, nil
	})
	return status, err
}

func (f follower) follow(cluster restore.Cluster, r restore.Record) error {
	ctx, out, resume := f.cmd.Context(), f.cmd.OutOrStdout(), f.command("wait", cluster, r)
	if f.detach {
		return f.print(summary{cluster.Name, r, restore.Status{Phase: restore.PhaseRestoring}}, func() {
			fmt.Fprintf(out, "To follow the restore, and to remove the store's credentials after the download, run:\n  %s\n", resume)
		})
	}
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, f.timeout)
		defer cancel()
	}
	status, err := await(ctx, f.cmd.ErrOrStderr(), cluster, r)
	switch remove := f.command("delete", cluster, r); {
	case ctx.Err() != nil:
		return fmt.Errorf("%w the outcome of restore %s, which continues in the cluster. To follow it again, run `%s`", exit.ErrUnknown, r.Name, resume)
	case err != nil:
		return err
	case status.Phase == restore.PhaseFailed:
		return fmt.Errorf("restore %s %w: %s. Its pod keeps trying. Follow it with `%s`, or remove it with `%s`", r.Name, errFailed, status.Message, resume, remove)
	case status.Phase != restore.PhaseReady:
		return fmt.Errorf("restore %s has no database. Repeat the command that created it, or remove it with `%s`", r.Name, remove)
	}
	return f.print(summary{cluster.Name, r, status}, func() {
		fmt.Fprintf(out, "Dataset %s is restored to %s. The original is unchanged.\n", r.Archive.Dataset, describeTarget(r.Target))
		if !status.LastCommit.IsZero() {
			fmt.Fprintf(out, "Last commit: %s\n", restorejob.FormatTime(status.LastCommit))
		}
		fmt.Fprintf(out, "Address:     %s.%s.svc:%d in cluster %s, with the users and passwords of that time\n", r.Name, r.Namespace, r.Port, cluster.Name)
		fmt.Fprintf(out, "Connect:     kubectl --context %s -n %s exec -it %s -c %s -- %s\n",
			cluster.Name, r.Namespace, r.PodName(), restore.ContainerDatabase, r.Client())
		fmt.Fprintf(out, "Delete:      %s\n", f.command("delete", cluster, r))
	})
}

func (f follower) print(s summary, text func()) error {
	if f.collect != nil {
		f.collect(s)
	}
	if f.format != "json" {
		text()
	} else if f.collect == nil {
		return output.JSON(f.cmd.OutOrStdout(), s)
	}
	return nil
}
