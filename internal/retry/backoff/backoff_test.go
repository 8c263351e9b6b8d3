package backoff

import (
	"math"
	"testing"
	"time"
)

func TestExponential(t *testing.T) {
	e, previous := Exponential{Initial: 2, Max: 11}, time.Duration(0)
	for i, want := range []time.Duration{2, 4, 8, 11, 11} {
		if previous = e.Next(previous); previous != want || e.After(i+1) != want {
			t.Errorf("after %d failures Next is %d and After is %d, want %d", i+1, previous, e.After(i+1), want)
		}
	}
	if e.After(0) != 2 || e.After(math.MaxInt) != 11 || (Exponential{Initial: 20, Max: 11}).After(3) != 20 {
		t.Error("a delay is outside its bounds")
	}
}
