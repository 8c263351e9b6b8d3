package tickclock

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTickersThatStartAtDifferentTimesFireTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const interval = 500 * time.Millisecond
		first := Clock{}.NewTicker(interval)
		<-time.After(137 * time.Millisecond)
		second := Clock{}.NewTicker(interval)
		defer second.Stop()
		var previous time.Time
		for range 3 {
			a, b := <-first.C(), <-second.C()
			if !a.Equal(b) || !previous.IsZero() && a.Sub(previous) != interval {
				t.Errorf("the ticks came at %v and %v, after one at %v", a, b, previous)
			}
			previous = a
		}
		first.Stop()
		select {
		case <-first.C():
			t.Error("a stopped ticker has fired")
		case <-time.After(3 * interval):
		}
	})
}
