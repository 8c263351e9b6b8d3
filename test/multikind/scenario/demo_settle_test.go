package scenario

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"tripod.dev/tripod/test/multikind/internal/cellload"
)

func TestTheDemoWaitsUntilTheLabHasSettled(t *testing.T) {
	for name, c := range map[string]struct {
		// For these times the lab uses all cores, answers slowly, and refuses transfers.
		// The refusals end inside a window, because events at the same simulated instant have no fixed order.
		busy, slow, refusing time.Duration
		noUsers              bool
		want                 time.Duration
	}{
		"a quiet lab takes one window":          {want: settleWindow},
		"a lab without users needs no answers":  {noUsers: true, want: settleWindow},
		"busy cores delay the fault":            {busy: 4 * settleWindow, want: 5 * settleWindow},
		"slow answers delay the fault":          {slow: 2 * settleWindow, want: 4 * settleWindow},
		"refused transfers delay the fault":     {refusing: 5 * settleWindow / 2, want: 4 * settleWindow},
		"a lab that never settles is not fatal": {busy: time.Hour, want: settleTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				cpuTime := func() (time.Duration, error) {
					return min(time.Since(start), c.busy) * time.Duration(runtime.NumCPU()), nil
				}
				var load *cellload.Load
				if !c.noUsers {
					load = cellload.Start(t.Context(), cellload.Config{PerSecond: 10, Send: func(context.Context, cellload.Transfer) (string, error) {
						if time.Since(start) < c.refusing {
							return "", errors.New("refused")
						}
						if time.Since(start) < c.slow {
							<-time.After(2 * settledLatency)
						}
						return "north-1", nil
					}})
					defer load.Stop()
				}
				noError(t, settle(t.Context(), func(line string) { t.Log(line) }, cpuTime, load))
				if waited := time.Since(start); waited != c.want {
					t.Errorf("the demo waited for %s of simulated time, want %s", waited, c.want)
				}
			})
		})
	}
}
