package postgresql

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

func TestWaitsThatEndedEarlyAreCountedFromTheLog(t *testing.T) {
	const prefix = "2026-12-22 15:00:00.000 UTC [4711] app "
	for name, tc := range map[string]struct {
		log      string
		stopping bool
		want     int64
	}{
		"a cancel request or a time-out": {log: prefix + "WARNING:  canceling wait for synchronous replication due to user request\n" +
			prefix + "DETAIL:  The transaction has already committed locally, but might not have been replicated to the standby.\n", want: 1},
		"a session that was ended": {log: prefix +
			"WARNING:  canceling the wait for synchronous replication and terminating connection due to administrator command\n", want: 1},
		"a session that our own stop ended": {log: prefix +
			"WARNING:  canceling the wait for synchronous replication and terminating connection due to administrator command\n", stopping: true},
		"a cancel during our own stop": {log: prefix + "WARNING:  canceling wait for synchronous replication due to user request\n", stopping: true, want: 1},
		"after a line longer than the buffer": {log: strings.Repeat("x", 200<<10) + "\n" + prefix +
			"WARNING:  canceling wait for synchronous replication due to user request\n", want: 1},
		"with log_error_verbosity = verbose": {log: prefix + "WARNING:  01000: canceling wait for synchronous replication due to user request\n", want: 1},
		"other words of it":                  {log: prefix + "ERROR:  canceling statement due to user request\n"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWaits()
			w.stopping.Store(tc.stopping)
			var out bytes.Buffer
			w.follow(io.NopCloser(strings.NewReader(tc.log)), &out)
			if got := w.cancelled.Load(); got != tc.want {
				t.Errorf("counted %d, want %d", got, tc.want)
			}
			if out.String() != tc.log {
				t.Error("the log was not passed on as it was")
			}
		})
	}
}
