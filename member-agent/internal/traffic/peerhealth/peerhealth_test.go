package peerhealth

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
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
			got += map[Health]string{{Up: true}: "U", {Down: true, Lost: true, Cause: context.DeadlineExceeded.Error()}: "D"}[group.Get("peer")]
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

func TestOnlyATargetThatStopsRespondingIsLost(t *testing.T) {
	for name, test := range map[string]struct {
		first, later error
		lost         bool
	}{
		"the host has become unreachable":   {nil, &net.OpError{Err: syscall.EHOSTUNREACH}, true},
		"a network policy blocks the agent": {context.DeadlineExceeded, context.DeadlineExceeded, false},
		"the certificate is rejected":       {nil, errors.New("tls: bad certificate"), false},
	} {
		synctest.Test(t, func(t *testing.T) {
			next := test.first
			group := New(func(context.Context, string) (err error) {
				err, next = next, test.later
				return err
			})
			go group.Run(t.Context())
			group.Subscribe("route", []string{"peer"}, func() {})
			<-time.After(time.Minute)
			if got := group.Get("peer"); !got.Down || got.Lost != test.lost {
				t.Errorf("%s: got %+v, want Down and Lost=%v", name, got, test.lost)
			}
		})
	}
}
