package terminal

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"tripod.dev/tripod/cmd/tripodctl/internal/cli/audit"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/completion"
	"tripod.dev/tripod/cmd/tripodctl/internal/cli/hubconn"
	"tripod.dev/tripod/hub/api/audittrail"
	"tripod.dev/tripod/hub/api/v1alpha1"
	"tripod.dev/tripod/internal/exit"
)

// checkpoint is an audit record that covers a prefix of a recording.
type checkpoint struct {
	bytes        int64
	digest       string
	last, signed bool
}

func newTerminalVerifyCommand(conn *hubconn.Connection) *cobra.Command {
	var heads, saved string
	c := &cobra.Command{
		Use:   "verify SESSION AUDITFILE ...",
		Short: "Verify a recording against the signed audit log",
		Long: `Verify a recording against the signed audit log.

Pass the audit log files of the hub member that served the session. They are verified as with
"tripodctl audit verify", and the recording is compared with every digest in them.
With --recording and --heads, the command does not need the hub.

Exit code 2 means that the signatures do not cover the whole session, or do not match it.`,
		Example:     "  tripodctl terminal verify t-x7k2m9qdab audit.log",
		Args:        cobra.MinimumNArgs(2),
		Annotations: completion.FirstArg(completion.Session),
		RunE: func(cmd *cobra.Command, args []string) error {
			checkpoints, err := signedCheckpoints(cmd, conn, heads, args[0], args[1:])
			if err != nil {
				return err
			}
			var recording io.ReadCloser
			if saved != "" {
				recording, err = os.Open(saved)
			} else {
				recording, err = openRecording(cmd.Context(), conn, args[0], false)
			}
			if err != nil {
				return err
			}
			defer func() { _ = recording.Close() }() // the stream was only read
			verdict, err := verifyRecording(recording, checkpoints)
			if verdict != "" {
				fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", args[0], verdict)
			}
			return err
		},
	}
	c.Flags().StringVar(&heads, "heads", "", "use this output of 'tripodctl audit heads' instead of contacting the hub")
	c.Flags().StringVar(&saved, "recording", "", "use this output of 'tripodctl terminal play -o cast' instead of contacting the hub")
	return c
}

func signedCheckpoints(cmd *cobra.Command, conn *hubconn.Connection, headsFile, session string, files []string) (all []checkpoint, err error) {
	heads, err := audit.ReadHeads(cmd.Context(), conn, headsFile)
	if err != nil {
		return nil, err
	}
	public, err := heads.Public()
	if err != nil {
		return nil, err
	}
	result, err := audittrail.Verify(audit.Files(files), public, heads.Heads)
	if err != nil {
		return nil, err
	}
	if !result.Good() {
		return nil, errors.Join(exit.ErrNotReady, audit.PrintResult(cmd.OutOrStdout(), result))
	}
	for _, trail := range result.Trails {
		for _, file := range trail.Files {
			found, err := checkpointsIn(file, session, trail.Signed)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	// An attempt that the cluster refused also leaves records, so only the last start counts.
	for i, v := range slices.Backward(all) {
		if i < len(all)-1 && v.last {
			return all[i+1:], nil
		}
	}
	return all, nil
}

func checkpointsIn(path, session string, signed uint64) (found []checkpoint, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // the file was only read
	for lines := bufio.NewReader(file); ; {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, err
		}
		var event struct {
			Verb        string            `json:"verb"`
			Annotations map[string]string `json:"annotations"`
		}
		if !bytes.Contains(line, []byte(session)) || json.Unmarshal(line, &event) != nil || event.Verb != "record" {
			continue
		}
		message := event.Annotations
		size, unsized := strconv.ParseInt(message[v1alpha1.AnnotationTerminalBytes], 10, 64)
		sequence, unchained := strconv.ParseUint(message[audittrail.AnnotationSequence], 10, 64)
		if message[v1alpha1.AnnotationTerminalSession] == session && cmp.Or(unsized, unchained) == nil {
			found = append(found, checkpoint{size, message[v1alpha1.AnnotationTerminalDigest], message[v1alpha1.AnnotationTerminalStage] == "end", sequence <= signed})
		}
	}
}

// verifyRecording returns a not-ready error with every verdict except the good one.
func verifyRecording(recording io.Reader, checkpoints []checkpoint) (verdict string, err error) {
	hash := sha256.New()
	var last checkpoint
	for _, v := range checkpoints {
		if !v.signed {
			break
		}
		if _, err := io.CopyN(hash, recording, v.bytes-last.bytes); err != nil && !errors.Is(err, io.EOF) {
			return "", err
		}
		if fmt.Sprintf("sha256:%x", hash.Sum(nil)) != v.digest {
			return fmt.Sprintf("verification FAILED. The recording differs from the signed original between bytes %d and %d",
				last.bytes, v.bytes), exit.ErrNotReady
		}
		last = v
	}
	more, err := io.Copy(io.Discard, recording)
	switch {
	case err != nil:
		return "", err
	case last.digest == "":
		return "the recording cannot be verified, because these audit log files have no signed record of the session. " +
			"Pass the audit log of the hub member that served the session", exit.ErrNotReady
	case !last.last:
		return fmt.Sprintf(
				"only the first %d bytes of the recording are signed, and %d more cannot be verified. "+
					"Try again with an audit log from after the session's end. If the hub member crashed during the session, the rest stays unsigned",
				last.bytes, more),
			exit.ErrNotReady
	case more > 0:
		return fmt.Sprintf("verification FAILED, because %d bytes were appended after the end of the recording", more), exit.ErrNotReady
	}
	return fmt.Sprintf("verified: all %d bytes of the recording are signed, with digest %s", last.bytes, last.digest), nil
}
