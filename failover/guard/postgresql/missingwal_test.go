package postgresql

import (
	"fmt"
	"testing"
	"time"
)

func TestRecoveryStallsOnlyWhileOneRecordStaysMissingBeforeConsistency(t *testing.T) {
	const (
		waiting    = "LOG:  waiting for WAL to become available at 0/3000028"
		streaming  = "LOG:  started streaming WAL from primary at 0/3000000 on timeline 2"
		refused    = "FATAL:  could not connect to the primary server: Connection refused"
		consistent = "LOG:  consistent recovery state reached at 0/3000000"
	)
	for name, c := range map[string]struct {
		logged        func(second int) []string
		stalls, lacks bool
	}{
		"the primary is unreachable":        {func(int) []string { return []string{refused, waiting} }, true, false},
		"the connection is unstable":        {func(int) []string { return []string{streaming, waiting, refused} }, true, false},
		"the primary has removed the WAL":   {func(int) []string { return []string{streaming, waiting} }, true, true},
		"the standby is already consistent": {func(int) []string { return []string{consistent, streaming, waiting} }, false, false},
		"recovery advances":                 {func(second int) []string { return []string{streaming, fmt.Sprint(waiting, second)} }, false, false},
		"a long replay follows one request": {func(second int) []string { return [][]string{{waiting, streaming}, nil}[min(second, 1)] }, false, false},
	} {
		var log recoveryLog
		for second := range 60 {
			for _, line := range c.logged(second) {
				log.read([]byte("2027-01-01 00:00:00.000 UTC [42]  "+line+"\n"), time.Unix(int64(second), 0))
			}
		}
		if missing, stalled := log.stalled(); stalled != c.stalls || stalled && missing.primaryLacksIt() != c.lacks {
			t.Errorf("%s: stalled is %t with %+v, want %t, and a primary that lacks the WAL: %t", name, stalled, missing, c.stalls, c.lacks)
		}
	}
}
