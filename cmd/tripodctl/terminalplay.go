package main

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

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// longestPause is to what a replay shortens the time in which nothing was shown.
const longestPause = 2 * time.Second

const formatsOfRecordings = `-o screen shows colours and moves the cursor, and drops every sequence that could make
your own terminal answer or act. -o text drops all sequences, and so shows what they
have hidden. -o cast is the recording itself, asciicast v2. Lines of piped input
begin with "< ".`

func newTerminalWatchCommand(door *connection) *cobra.Command {
	var output string
	c := &cobra.Command{
		Use:   "watch SESSION",
		Short: "Show a session from its start, and then as it goes on",
		Long:  "Show a session from its start, and then as it goes on.\n\n" + formatsOfRecordings,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return showRecording(cmd, door, args[0], player{format: output, follow: true})
		},
	}
	outputFlag(c, &output, "screen", "text", "cast")
	return c
}

func newTerminalPlayCommand(door *connection) *cobra.Command {
	var p player
	c := &cobra.Command{
		Use:   "play SESSION",
		Short: "Play a session again",
		Long: "Play a session again.\n\n" + formatsOfRecordings + `

Exit code 2 means that the recording is not the one that the hub noted at the session's end.`,
		Example: "  tripodctl terminal play t-x7k2m9qdab --speed 4\n  tripodctl terminal play t-x7k2m9qdab -o cast > session.cast",
		Args:    cobra.ExactArgs(1),
		RunE:    func(cmd *cobra.Command, args []string) error { return showRecording(cmd, door, args[0], p) },
	}
	c.Flags().Float64Var(&p.speed, "speed", 1, "of -o screen; 0 makes no pauses")
	outputFlag(c, &p.format, "screen", "text", "cast")
	return c
}

func (c *connection) openRecording(ctx context.Context, name string, follow bool) (io.ReadCloser, error) {
	api, err := c.rawAPI(0)
	if err != nil {
		return nil, err
	}
	return api.Get().AbsPath(sessionPath(name, v1alpha1.SubresourceLog)).Param("follow", strconv.FormatBool(follow)).Stream(ctx)
}

func showRecording(cmd *cobra.Command, door *connection, name string, p player) error {
	session, err := door.terminalSession(cmd.Context(), name)
	if err != nil {
		return err
	}
	recording, err := door.openRecording(cmd.Context(), name, p.follow)
	if err != nil {
		return err
	}
	defer func() { _ = recording.Close() }() // it was read only
	hash := sha256.New()
	p.out, p.notes = cmd.OutOrStdout(), cmd.ErrOrStderr()
	if err := p.play(cmd.Context(), io.TeeReader(recording, hash)); err != nil {
		return fmt.Errorf("play terminal session %s: %w", name, err)
	}
	if why := session.Status.Unrecorded; why != "" {
		fmt.Fprintln(p.notes, "Warning: the session is not wholly recorded:", why)
	}
	if noted := session.Status.Recording; noted != nil && noted.Digest != fmt.Sprintf("sha256:%x", hash.Sum(nil)) {
		fmt.Fprintf(p.notes, "The recording on hub member %s was cut or damaged: it is not the one of %d bytes with %s.\n", session.Status.Member, noted.Bytes, noted.Digest)
		return errNotReady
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
	screen, input := &sieve{draws: p.format == "screen"}, &sieve{}
	if screen.draws {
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
		if screen.draws && p.speed > 0 && at > before {
			select {
			case <-time.After(min(time.Duration((at-before)/p.speed*float64(time.Second)), longestPause)):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		switch before = at; {
		case code == "o":
			_, err = io.WriteString(p.out, screen.sift(text))
		case code == "i":
			_, err = io.WriteString(p.out, quoteInput(input.sift(text)))
		case code == "m" && !strings.Contains(text, `"status":"Success"`):
			fmt.Fprintf(p.notes, "[%s]\n", (&sieve{}).sift(text))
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

// sieve takes out of a person's output what would act on the watcher's terminal. Of a sequence that it
// does not know it drops the control character, so the rest shows as text and hides nothing.
type sieve struct {
	// draws lets through the sequences that colour, erase and move the cursor.
	draws bool
	// begun is a sequence whose end has not come.
	begun string
}

const (
	escape = '\x1b'
	// drawing are the last letters of the sequences that draw.
	drawing         = "@ABCDEFGHJKLMPSTXdfm"
	longestSequence = 64
)

func (s *sieve) sift(text string) string {
	var kept strings.Builder
	for _, r := range text {
		inSequence := strings.HasPrefix(s.begun, "\x1b[") && len(s.begun) < longestSequence
		switch {
		case r == escape:
			s.begun = string(r)
		case s.begun == "\x1b" && r == '[', inSequence && r >= ' ' && r <= '?':
			s.begun += string(r)
		case inSequence && r >= '@' && r <= '~':
			if s.draws && strings.ContainsRune(drawing, r) && strings.Trim(s.begun[2:], "0123456789;:") == "" {
				kept.WriteString(s.begun + string(r))
			}
			s.begun = ""
		case r == '\n', r == '\t', s.draws && (r == '\r' || r == '\b'), !unicode.IsControl(r):
			kept.WriteRune(r)
			s.begun = ""
		}
	}
	return kept.String()
}
