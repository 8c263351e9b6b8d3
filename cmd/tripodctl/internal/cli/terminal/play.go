package terminal

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/output"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
	"tripod.dev/tripod/internal/retry"
)

// longestPause is the longest idle time that a replay keeps.
const longestPause = 2 * time.Second

const recordingFormats = `-o screen shows colors and cursor movement, and removes escape sequences that could make your own
terminal respond or act. -o text removes all escape sequences, which reveals any text that they hid.
-o cast prints the raw recording in asciicast v2 format. Lines of piped input begin with "< ".`

func newTerminalWatchCommand(conn *hubconn.Connection) *cobra.Command {
	var format string
	c := &cobra.Command{
		Use:   "watch SESSION",
		Short: "Show a session from its start, and then follow it live",
		Long: `Show a session from its start, and then follow it live.

` + recordingFormats,
		Example:     "  tripodctl terminal watch t-x7k2m9qdab",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Session),
		RunE: func(cmd *cobra.Command, args []string) error {
			return showRecording(cmd, conn, args[0], player{format: format, follow: true})
		},
	}
	output.Flag(c, &format, "screen", "text", "cast")
	return c
}

func newTerminalPlayCommand(conn *hubconn.Connection) *cobra.Command {
	var p player
	c := &cobra.Command{
		Use:   "play SESSION",
		Short: "Replay a recorded session",
		Long: `Replay a recorded session.

` + recordingFormats + `

Exit code 2 means that the recording does not match the digest that the hub stored when the session ended.`,
		Example:     "  tripodctl terminal play t-x7k2m9qdab --speed 4\n  tripodctl terminal play t-x7k2m9qdab -o cast > session.cast",
		Args:        cobra.ExactArgs(1),
		Annotations: completion.FirstArg(completion.Session),
		RunE:        func(cmd *cobra.Command, args []string) error { return showRecording(cmd, conn, args[0], p) },
	}
	c.Flags().Float64Var(&p.speed, "speed", 1, "playback speed for -o screen; 0 skips all pauses")
	output.Flag(c, &p.format, "screen", "text", "cast")
	return c
}

func openRecording(ctx context.Context, c *hubconn.Connection, name string, follow bool) (io.ReadCloser, error) {
	api, err := c.RawClient(0)
	if err != nil {
		return nil, err
	}
	return api.Get().AbsPath(sessionPath(name, v1alpha1.SubresourceLog)).Param("follow", strconv.FormatBool(follow)).Stream(ctx)
}

func showRecording(cmd *cobra.Command, conn *hubconn.Connection, name string, p player) error {
	session, err := terminalSession(cmd.Context(), conn, name)
	if err != nil {
		return err
	}
	recording, err := openRecording(cmd.Context(), conn, name, p.follow)
	if err != nil {
		return err
	}
	defer func() { _ = recording.Close() }() // the stream was only read
	hash := sha256.New()
	p.out, p.notes = cmd.OutOrStdout(), cmd.ErrOrStderr()
	if err := p.play(cmd.Context(), io.TeeReader(recording, hash)); err != nil {
		return fmt.Errorf("cannot play terminal session %s: %w", name, err)
	}
	if why := session.Status.Unrecorded; why != "" {
		fmt.Fprintln(p.notes, "Warning: part of this terminal session was not recorded:", why)
	}
	if noted := session.Status.Recording; noted != nil && noted.Digest != fmt.Sprintf("sha256:%x", hash.Sum(nil)) {
		fmt.Fprintf(p.notes, "The recording on hub member %s was truncated or damaged. Run `tripodctl terminal verify` to locate the damage. "+
			"The original had %d bytes and digest %s.\n",
			session.Status.Member, noted.Bytes, noted.Digest)
		return exit.ErrNotReady
	}
	return nil
}

// player shows a recording.
type player struct {
	format     string
	speed      float64
	follow     bool
	out, notes io.Writer
}

func (p player) play(ctx context.Context, recording io.Reader) error {
	if p.format == "cast" {
		_, err := io.Copy(p.out, recording)
		return err
	}
	screen, input := &escapeFilter{allowDrawing: p.format == "screen"}, &escapeFilter{}
	if screen.allowDrawing {
		defer fmt.Fprint(p.out, "\x1b[0m")
	}
	lines, before := bufio.NewReader(recording), 0.0
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var at float64
		var code, text string
		if json.Unmarshal(line, &[]any{&at, &code, &text}) != nil {
			continue // the header
		}
		if screen.allowDrawing && p.speed > 0 && at > before {
			if err := retry.Sleep(ctx, min(time.Duration((at-before)/p.speed*float64(time.Second)), longestPause)); err != nil {
				return err
			}
		}
		switch before = at; {
		case code == "o":
			_, err = io.WriteString(p.out, screen.filter(text))
		case code == "i":
			_, err = io.WriteString(p.out, quoteInput(input.filter(text)))
		case code == "m" && !strings.Contains(text, `"status":"Success"`):
			fmt.Fprintf(p.notes, "[%s]\n", (&escapeFilter{}).filter(text))
		}
		if err != nil {
			return err
		}
	}
}

// quoteInput marks each line of piped input, so that it is not mistaken for output.
func quoteInput(text string) string {
	var quoted strings.Builder
	for line := range strings.Lines(text) {
		quoted.WriteString("< " + strings.TrimSuffix(line, "\n") + "\n")
	}
	return quoted.String()
}

// escapeFilter removes from recorded output whatever would act on the viewer's terminal. It drops the control
// character of an unknown sequence, so the rest appears as text and hides nothing.
type escapeFilter struct {
	// allowDrawing allows the sequences that set colors, erase, and move the cursor.
	allowDrawing bool
	// pending is an incomplete sequence.
	pending string
}

const (
	escape = '\x1b'
	// drawing lists the final characters of the drawing sequences.
	drawing         = "@ABCDEFGHJKLMPSTXdfm"
	longestSequence = 64
)

func (s *escapeFilter) filter(text string) string {
	var kept strings.Builder
	for _, r := range text {
		inSequence := strings.HasPrefix(s.pending, "\x1b[") && len(s.pending) < longestSequence
		switch {
		case r == escape:
			s.pending = string(r)
		case s.pending == "\x1b" && r == '[', inSequence && r >= ' ' && r <= '?':
			s.pending += string(r)
		case inSequence && r >= '@' && r <= '~':
			if s.allowDrawing && strings.ContainsRune(drawing, r) && strings.Trim(s.pending[2:], "0123456789;:") == "" {
				kept.WriteString(s.pending + string(r))
			}
			s.pending = ""
		case r == '\n', r == '\t', s.allowDrawing && (r == '\r' || r == '\b'), !unicode.IsControl(r):
			kept.WriteRune(r)
			s.pending = ""
		}
	}
	return kept.String()
}
