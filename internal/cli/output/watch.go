package output

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/internal/cli/exit"
)

// watchInterval is how often --watch repeats a command.
const watchInterval = 2 * time.Second

// ListFlags declares -o, as Flag does, and --watch. The command must be read-only, and its RunE must already be set.
func ListFlags(c *cobra.Command, output *string, formats ...string) {
	Flag(c, output, formats...)
	watch := c.Flags().BoolP("watch", "w", false, "check every "+watchInterval.String()+" and print the list again when it changes, until interrupted")
	list := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*watch {
			return list(cmd, args)
		}
		return repeat(cmd, *output == "json", func() error { return list(cmd, args) })
	}
}

// repeat polls instead of holding a watch open, because a list can combine several APIs and must survive the loss of a hub member.
// Only an error of the first attempt ends the command.
func repeat(cmd *cobra.Command, structured bool, list func() error) error {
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
		select {
		case <-cmd.Context().Done():
			return nil
		case <-time.After(watchInterval):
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
