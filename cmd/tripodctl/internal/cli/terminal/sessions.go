// Package terminal has the commands that list, approve, replay and verify recorded terminal sessions.
package terminal

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// endTimeout is how long `terminal end` waits for the serving member to close the connection.
const endTimeout = 20 * time.Second

func NewCommand(conn *hubconn.Connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "terminal",
		Short: "Approve, watch, end and replay users' terminal sessions in pods",
		Long: `Approve, watch, end and replay users' terminal sessions in pods.

Sessions exist only for clusters that a TerminalPolicy covers. Users open them with kubectl exec,
attach and debug through the gateway.`,
		Example: "  tripodctl terminal list",
	}
	c.AddCommand(newTerminalListCommand(conn), newTerminalApproveCommand(conn), newTerminalEndCommand(conn),
		newTerminalWatchCommand(conn), newTerminalPlayCommand(conn), newTerminalVerifyCommand(conn))
	return c
}

func newTerminalListCommand(conn *hubconn.Connection) *cobra.Command {
	var format, user string
	var all bool
	c := &cobra.Command{
		Use:   "list",
		Short: "List pending and running sessions",
		Example: `  tripodctl terminal list
  tripodctl terminal list --all --user alice`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, err := conn.Client()
			if err != nil {
				return err
			}
			var list v1alpha1.TerminalSessionList
			if err := api.List(cmd.Context(), &list); err != nil {
				return fmt.Errorf("cannot list terminal sessions: %w", err)
			}
			sessions := slices.DeleteFunc(list.Items, func(s v1alpha1.TerminalSession) bool {
				return !all && s.Status.Phase == v1alpha1.TerminalEnded || user != "" && s.Spec.User != user
			})
			slices.SortStableFunc(sessions, func(a, b v1alpha1.TerminalSession) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
			switch {
			case format == "json":
				return output.JSON(cmd.OutOrStdout(), sessions)
			case len(sessions) == 0:
				fmt.Fprintf(cmd.ErrOrStderr(), "no sessions match (the hub has %d terminal sessions in total). Use --all to include ended sessions\n",
					len(list.Items))
				return nil
			}
			return printSessions(cmd, sessions)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "include ended sessions")
	c.Flags().StringVar(&user, "user", "", "show only this user's sessions")
	output.WatchedListFlags(c, &format, func(ctx context.Context, _ []string) (watch.Interface, error) {
		return conn.Watch(ctx, &v1alpha1.TerminalSessionList{})
	}, "table", "json")
	return c
}

func printSessions(cmd *cobra.Command, sessions []v1alpha1.TerminalSession) error {
	var rows [][]string
	for _, s := range sessions {
		note := s.Status.Reason
		if s.Status.Unrecorded != "" {
			note += "; NOT WHOLLY RECORDED: " + s.Status.Unrecorded
		}
		rows = append(rows, []string{s.Name, string(s.Status.Phase), describeUser(s.Spec), path.Join(s.Spec.Cluster, s.Spec.Namespace, s.Spec.Pod, s.Spec.Container),
			describeCommand(s.Spec), s.Status.Approver, output.Age(s.CreationTimestamp.Time), note})
	}
	return output.Table(cmd.OutOrStdout(), []string{"NAME", "PHASE", "USER", "WHERE", "WHAT", "APPROVER", "AGE", "END"}, output.PlainRows(rows))
}

func describeUser(spec v1alpha1.TerminalSessionSpec) string {
	return strings.Join(slices.DeleteFunc([]string{spec.Impersonator, spec.User, spec.As}, func(name string) bool { return name == "" }), " as ")
}

// describeCommand shows an approver the boundaries of every argument, whether the user can type, and the settings
// of a debug container.
func describeCommand(spec v1alpha1.TerminalSessionSpec) string {
	approvals := []string{strings.ToLower(string(spec.Way))}
	if spec.Input {
		approvals = append(approvals, "-i")
	}
	if other := cmp.Or(spec.Image, spec.Path); other != "" {
		approvals = append(approvals, other)
	}
	for _, argument := range spec.Command {
		if quoted := strconv.QuoteToGraphic(argument); argument == "" || strings.Contains(argument, " ") || quoted != `"`+argument+`"` {
			argument = quoted
		}
		approvals = append(approvals, argument)
	}
	var debugger map[string]json.RawMessage
	_ = json.Unmarshal([]byte(spec.Debugger), &debugger) // most sessions have none
	for _, field := range []string{"targetContainerName", "securityContext", "volumeMounts", "volumeDevices", "env", "envFrom"} {
		if value := debugger[field]; value != nil {
			approvals = append(approvals, field+"="+string(value))
		}
	}
	return strings.Join(approvals, " ")
}

func sessionPath(name, subresource string) string {
	return "/apis/" + v1alpha1.GroupVersion.String() + "/terminalsessions/" + name + "/" + subresource
}

func terminalSession(ctx context.Context, c *hubconn.Connection, name string) (session v1alpha1.TerminalSession, err error) {
	api, err := c.Client()
	if err != nil {
		return session, err
	}
	if err := api.Get(ctx, client.ObjectKey{Name: name}, &session); err != nil {
		return session, fmt.Errorf("%w. See `tripodctl terminal list --all`", err)
	}
	return session, nil
}

func updateSession(ctx context.Context, c *hubconn.Connection, name, subresource string,
	approval v1alpha1.TerminalWord) (session v1alpha1.TerminalSession, err error) {
	api, err := c.RawClient(time.Minute)
	if err != nil {
		return session, err
	}
	body, _ := json.Marshal(approval) // a string
	answer := api.Post().AbsPath(sessionPath(name, subresource)).SetHeader("Content-Type", "application/json").Body(body).Do(ctx)
	if body, err = answer.Raw(); err != nil {
		return session, answer.Error()
	}
	return session, json.Unmarshal(body, &session)
}

func newTerminalApproveCommand(conn *hubconn.Connection) *cobra.Command {
	var approval v1alpha1.TerminalWord
	c := &cobra.Command{
		Use:   "approve SESSION",
		Short: "Approve another user's session for a single use",
		Long: `Approve another user's session for a single use.

"tripodctl terminal list" shows the request. The approval is valid only for that command in that
pod. After the approval, the user runs the command again.`,
		Example:     "  tripodctl terminal approve t-x7k2m9qdab --reason 'incident 4711'",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Session),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, err := updateSession(cmd.Context(), conn, args[0], v1alpha1.SubresourceApprove, approval)
			if err != nil {
				return err
			}
			return printSessions(cmd, []v1alpha1.TerminalSession{session})
		},
	}
	c.Flags().StringVar(&approval.Reason, "reason", "", "a reason to record in the audit log")
	return c
}

func newTerminalEndCommand(conn *hubconn.Connection) *cobra.Command {
	var approval v1alpha1.TerminalWord
	c := &cobra.Command{
		Use:         "end SESSION",
		Short:       "Terminate a running session, or reject a pending one",
		Example:     "  tripodctl terminal end t-x7k2m9qdab --reason 'wrong cluster'",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Session),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, err := updateSession(cmd.Context(), conn, args[0], v1alpha1.SubresourceEnd, approval)
			if err != nil {
				return err
			}
			member := session.Status.Member
			if err := wait.PollUntilContextTimeout(cmd.Context(), 250*time.Millisecond, endTimeout, true, func(ctx context.Context) (bool, error) {
				session, _ = terminalSession(ctx, conn, args[0]) // the loop retries
				return session.Status.Phase == v1alpha1.TerminalEnded, nil
			}); err != nil {
				return fmt.Errorf("%w whether terminal session %s has ended. The request to end the session is stored, but hub member %s has not confirmed it",
					exit.ErrUnknown, args[0], member)
			}
			return printSessions(cmd, []v1alpha1.TerminalSession{session})
		},
	}
	c.Flags().StringVar(&approval.Reason, "reason", "", "a reason to show to the user and record in the audit log")
	return c
}
