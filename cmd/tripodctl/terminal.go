package main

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
	"sigs.k8s.io/controller-runtime/pkg/client"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// endPatience is how long `terminal end` waits for the serving member to cut the connection.
const endPatience = 20 * time.Second

func newTerminalCommand(door *connection) *cobra.Command {
	c := &cobra.Command{
		Use:   "terminal",
		Short: "Approve, watch, end and replay people's terminals in pods",
		Long: `Approve, watch, end and replay people's terminals in pods.

There are sessions only where a TerminalPolicy governs a cluster. People open them
with kubectl exec, attach and debug through the gateway.`,
	}
	c.AddCommand(newTerminalListCommand(door), newTerminalApproveCommand(door), newTerminalEndCommand(door),
		newTerminalWatchCommand(door), newTerminalPlayCommand(door), newTerminalVerifyCommand(door))
	return c
}

func newTerminalListCommand(door *connection) *cobra.Command {
	var output, user string
	var all bool
	c := &cobra.Command{
		Use:   "list",
		Short: "List the sessions that wait or run",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, err := door.client()
			if err != nil {
				return err
			}
			var list v1alpha1.TerminalSessionList
			if err := api.List(cmd.Context(), &list); err != nil {
				return fmt.Errorf("list terminal sessions: %w", err)
			}
			sessions := slices.DeleteFunc(list.Items, func(s v1alpha1.TerminalSession) bool {
				return !all && s.Status.Phase == v1alpha1.TerminalEnded || user != "" && s.Spec.User != user
			})
			slices.SortStableFunc(sessions, func(a, b v1alpha1.TerminalSession) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
			switch {
			case output == "json":
				return printJSON(cmd.OutOrStdout(), sessions)
			case len(sessions) == 0:
				fmt.Fprintf(cmd.ErrOrStderr(), "no session to show, of %d: --all shows those that have ended\n", len(list.Items))
				return nil
			}
			return printSessions(cmd, sessions)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "also those that have ended")
	c.Flags().StringVar(&user, "user", "", "only this person's")
	outputFlag(c, &output, "table", "json")
	return c
}

func printSessions(cmd *cobra.Command, sessions []v1alpha1.TerminalSession) error {
	var rows [][]string
	for _, s := range sessions {
		note := s.Status.Reason
		if s.Status.Unrecorded != "" {
			note += "; NOT WHOLLY RECORDED: " + s.Status.Unrecorded
		}
		rows = append(rows, []string{s.Name, string(s.Status.Phase), whoOf(s.Spec), path.Join(s.Spec.Cluster, s.Spec.Namespace, s.Spec.Pod, s.Spec.Container),
			deedOf(s.Spec), s.Status.Approver, age(s.CreationTimestamp.Time), note})
	}
	return printTable(cmd.OutOrStdout(), []string{"NAME", "PHASE", "USER", "WHERE", "WHAT", "APPROVER", "AGE", "END"}, plainRows(rows))
}

func whoOf(spec v1alpha1.TerminalSessionSpec) string {
	return strings.Join(slices.DeleteFunc([]string{spec.Impersonator, spec.User, spec.As}, func(name string) bool { return name == "" }), " as ")
}

// deedOf shows an approver the bounds of every argument, whether the person can type, and what a
// debug container is given.
func deedOf(spec v1alpha1.TerminalSessionSpec) string {
	words := []string{strings.ToLower(string(spec.Way))}
	if spec.Input {
		words = append(words, "-i")
	}
	if other := cmp.Or(spec.Image, spec.Path); other != "" {
		words = append(words, other)
	}
	for _, argument := range spec.Command {
		if quoted := strconv.QuoteToGraphic(argument); argument == "" || strings.Contains(argument, " ") || quoted != `"`+argument+`"` {
			argument = quoted
		}
		words = append(words, argument)
	}
	var debugger map[string]json.RawMessage
	_ = json.Unmarshal([]byte(spec.Debugger), &debugger) // most sessions have none
	for _, field := range []string{"targetContainerName", "securityContext", "volumeMounts", "volumeDevices", "env", "envFrom"} {
		if value := debugger[field]; value != nil {
			words = append(words, field+"="+string(value))
		}
	}
	return strings.Join(words, " ")
}

func sessionPath(name, subresource string) string {
	return "/apis/" + v1alpha1.GroupVersion.String() + "/terminalsessions/" + name + "/" + subresource
}

func (c *connection) terminalSession(ctx context.Context, name string) (session v1alpha1.TerminalSession, err error) {
	api, err := c.client()
	if err != nil {
		return session, err
	}
	if err := api.Get(ctx, client.ObjectKey{Name: name}, &session); err != nil {
		return session, fmt.Errorf("%w: see `tripodctl terminal list --all`", err)
	}
	return session, nil
}

func (c *connection) sayOfSession(ctx context.Context, name, subresource string, word v1alpha1.TerminalWord) (session v1alpha1.TerminalSession, err error) {
	api, err := c.rawAPI(time.Minute)
	if err != nil {
		return session, err
	}
	body, _ := json.Marshal(word) // a string
	answer := api.Post().AbsPath(sessionPath(name, subresource)).SetHeader("Content-Type", "application/json").Body(body).Do(ctx)
	if body, err = answer.Raw(); err != nil {
		return session, answer.Error()
	}
	return session, json.Unmarshal(body, &session)
}

func newTerminalApproveCommand(door *connection) *cobra.Command {
	var word v1alpha1.TerminalWord
	c := &cobra.Command{
		Use:   "approve SESSION",
		Short: "Let another person's session begin, once",
		Long: `Let another person's session begin, once.

"tripodctl terminal list" shows what is asked for. The approval is good for exactly
that command in that pod; the person then runs the command again.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, err := door.sayOfSession(cmd.Context(), args[0], v1alpha1.SubresourceApprove, word)
			if err != nil {
				return err
			}
			return printSessions(cmd, []v1alpha1.TerminalSession{session})
		},
	}
	c.Flags().StringVar(&word.Reason, "reason", "", "for the audit log")
	return c
}

func newTerminalEndCommand(door *connection) *cobra.Command {
	var word v1alpha1.TerminalWord
	c := &cobra.Command{
		Use:   "end SESSION",
		Short: "Cut a session that runs, or reject one that waits",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			session, err := door.sayOfSession(cmd.Context(), args[0], v1alpha1.SubresourceEnd, word)
			if err != nil {
				return err
			}
			member := session.Status.Member
			if err := wait.PollUntilContextTimeout(cmd.Context(), 250*time.Millisecond, endPatience, true, func(ctx context.Context) (bool, error) {
				session, _ = door.terminalSession(ctx, args[0]) // it is asked again
				return session.Status.Phase == v1alpha1.TerminalEnded, nil
			}); err != nil {
				return fmt.Errorf("%w whether %s has ended: the order is stored, and hub member %s has not confirmed it", errUnknown, args[0], member)
			}
			return printSessions(cmd, []v1alpha1.TerminalSession{session})
		},
	}
	c.Flags().StringVar(&word.Reason, "reason", "", "for the person and the audit log")
	return c
}
