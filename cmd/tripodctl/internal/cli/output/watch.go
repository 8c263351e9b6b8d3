package output

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/exit"
)

// ListFlags declares -o, as Flag does, and a --watch that polls. It suits a list that has no watchable objects behind it.
// The command must be read-only, and its RunE must already be set.
func ListFlags(c *cobra.Command, output *string, formats ...string) {
	WatchedListFlags(c, output, nil, formats...)
}

// WatchedListFlags is like ListFlags, but --watch reacts to the events of a watch, and polls only while no watch is open.
func WatchedListFlags(c *cobra.Command, output *string, open WatchFunc, formats ...string) {
	Flag(c, output, formats...)
	usage := "print the list again when it changes, until interrupted"
	if open == nil {
		usage = "check every " + pollInterval.String() + " and " + usage
	}
	watch := c.Flags().BoolP("watch", "w", false, usage)
	list := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*watch {
			return list(cmd, args)
		}
		changes := &changeNotifier{changed: make(chan struct{}, 1)}
		if open != nil {
			var watcher sync.WaitGroup
			defer watcher.Wait()
			ctx, cancel := context.WithCancel(cmd.Context())
			defer cancel()
			watcher.Go(func() { changes.run(ctx, open, args) })
		}
		return repeat(cmd, *output == "json", changes, func() error { return list(cmd, args) })
	}
}

// repeat runs list after each possible change, and prints its output if that differs. Only an error of the first attempt ends the command.
func repeat(cmd *cobra.Command, structured bool, changes *changeNotifier, list func() error) error {
	out, notes := cmd.OutOrStdout(), cmd.ErrOrStderr()
	separator := "\n"
	if f, ok := out.(formatted); ok && f.path == nil {
		separator = "---\n"
	} else if structured && !ok {
		separator = ""
	}
	var previous *snapshot
	var lastError string
	for {
		current, err := capture(cmd, list)
		switch {
		case cmd.Context().Err() != nil:
			return nil //nolint:nilerr // an interrupt is the normal end of a watch
		case err != nil && previous == nil:
			return err
		case err != nil:
			if err.Error() != lastError {
				fmt.Fprintf(notes, "warning: the list could not be refreshed, retrying: %v\n", err)
			}
			lastError = err.Error()
		case previous == nil || lastError != "" || !bytes.Equal(previous.compared.Bytes(), current.compared.Bytes()):
			if previous != nil {
				fmt.Fprint(out, separator)
			}
			if _, err := current.text.WriteTo(out); err != nil {
				return err
			}
			fmt.Fprint(notes, current.notes.String())
			previous, lastError = current, ""
		}
		if !changes.wait(cmd.Context(), err != nil) {
			return nil
		}
	}
}

// capture runs list once with its own context, whose end closes the connections that list has opened.
func capture(cmd *cobra.Command, list func() error) (*snapshot, error) {
	parent, out, notes := cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	ctx, cancel := context.WithCancel(parent)
	defer func() {
		cancel()
		cmd.SetContext(parent)
		cmd.SetOut(out)
		cmd.SetErr(notes)
	}()
	s := new(snapshot)
	var w io.Writer = s
	if f, ok := out.(formatted); ok {
		w = formatted{s, f.path}
	}
	cmd.SetContext(ctx)
	cmd.SetOut(w)
	cmd.SetErr(&s.notes)
	if err := list(); err != nil && !errors.Is(err, exit.ErrNotReady) {
		return nil, err
	}
	return s, nil
}

// snapshot is the output of one repetition.
type snapshot struct {
	text, notes bytes.Buffer
	// compared is text without the column AGE, which changes although the objects do not.
	compared bytes.Buffer
}

func (s *snapshot) Write(p []byte) (int, error) {
	s.compared.Write(p)
	return s.text.Write(p)
}

func (s *snapshot) rememberTable(header []string, rows [][]string) {
	age := slices.Index(header, "AGE")
	for _, row := range rows {
		for i, cell := range row {
			if i != age {
				fmt.Fprintf(&s.compared, "%q", cell)
			}
		}
	}
}
