package peerhealth

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAThousandRoutesShareOneCheckWithThePublishedThresholds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// One check starts each second. A minus is a timeout, whose result is known a second later.
		const results, want = "+--+---+-++", "UUUUUUUDDDU"
		var checks, notifications atomic.Int32
		group := New(func(ctx context.Context, _ string) error {
			if results[checks.Add(1)-1] == '-' {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		go group.Run(t.Context())
		for route := range 1000 {
			group.Subscribe(fmt.Sprint(route), []string{"peer"}, func() { notifications.Add(1) })
		}
		synctest.Wait()
		notifications.Store(0)
		got := ""
		for i := range results {
			if i > 0 {
				<-time.After(time.Second)
			}
			synctest.Wait()
			got += map[Health]string{{Up: true}: "U", {Down: true, Cause: context.DeadlineExceeded.Error()}: "D"}[group.Get("peer")]
		}
		for route := range 1000 {
			group.Forget(fmt.Sprint(route))
		}
		<-time.After(time.Minute)
		if got != want || int(checks.Load()) != len(results) || notifications.Load() != 2000 {
			t.Errorf("got %s after %d checks and %d notifications, want %s", got, checks.Load(), notifications.Load(), want)
		}
	})
}
