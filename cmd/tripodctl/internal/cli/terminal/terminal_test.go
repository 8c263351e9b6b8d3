package terminal

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

func TestAReplayCannotActOnTheWatchersTerminal(t *testing.T) {
	const shown = "\x1b[31mred\x1b[0m\r\n\x1b[6n\x1b[?1003h\x1b]52;c;eA==\a\u009b\x1b[2Jend"
	for draws, want := range map[bool]string{true: "\x1b[31mred\x1b[0m\r\n]52;c;eA==\x1b[2Jend", false: "red\n]52;c;eA==end"} {
		s, got := &escapeFilter{allowDrawing: draws}, ""
		for _, r := range shown { // a sequence may span events
			got += s.filter(string(r))
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestARecordingIsVerifiedOnlyIfAllOfItIsSigned(t *testing.T) {
	of := func(text string, last, signed bool) checkpoint {
		return checkpoint{int64(len(text)), fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))), last, signed}
	}
	whole := []checkpoint{of("ab", false, true), of("abcd", true, true)}
	for _, c := range []struct {
		recording string
		vouchers  []checkpoint
		want      string
	}{
		{"abcd", whole, "verified"},
		{"abXd", whole, "between bytes 2 and 4"},
		{"abc", whole, "differs from the signed original"},
		{"abcde", whole, "1 bytes were appended after the end"},
		{"abcd", []checkpoint{whole[0], of("abcd", true, false)}, "the first 2 bytes of the recording are signed"},
		{"abcd", nil, "no signed record"},
	} {
		if verdict, err := verifyRecording(strings.NewReader(c.recording), c.vouchers); !strings.Contains(verdict, c.want) || (err == nil) != (c.want == "verified") {
			t.Errorf("%s: %s, %v; want %s", c.recording, verdict, err, c.want)
		}
	}
}
