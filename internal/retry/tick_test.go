package retry

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLoopsThatStartAtDifferentTimesShareTheirTicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if first := UntilTick(time.Second); first != time.Second {
			t.Errorf("the first tick of a test comes after %v, so its result may depend on when the process started", first)
		}
		first := <-NextTick(time.Second)
		for _, interval := range []time.Duration{250 * time.Millisecond, time.Second, 1500 * time.Millisecond, 5 * time.Second} {
			<-time.After(137 * time.Millisecond)
			began := time.Now()
			tick := <-NextTick(interval)
			if waited := tick.Sub(began); waited <= 0 || waited > interval {
				t.Errorf("the first tick of %v came after %v", interval, waited)
			}
			if offset := tick.Sub(first) % (250 * time.Millisecond); offset != 0 {
				t.Errorf("the tick of %v is %v away from the others", interval, offset)
			}
			<-time.After(10 * time.Millisecond) // the loop's work
			if period := (<-NextTick(interval)).Sub(tick); period != interval {
				t.Errorf("the period of %v is %v", interval, period)
			}
		}
	})
}
