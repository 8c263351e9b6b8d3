package trail

import (
	"testing"
	"time"
)

func TestProgressProvesOnlyNewWrites(t *testing.T) {
	streaming := func(positions ...int64) (reports []Report) {
		for _, position := range positions {
			reports = append(reports, Report{Position: position, Streaming: true})
		}
		return reports
	}
	with := func(reports []Report, change func(i int, r *Report)) []Report {
		for i := range reports {
			change(i, &reports[i])
		}
		return reports
	}
	const never = -1
	// The reports are one second apart, and the first is at 10 s.
	for name, c := range map[string]struct {
		standby, other []Report
		wantSeconds    int
	}{
		"steady writes":         {standby: streaming(1, 2, 3, 4, 5), other: streaming(1, 2, 3, 4, 5), wantSeconds: 12},
		"an idle database":      {standby: streaming(1, 1, 1, 1), wantSeconds: never},
		"a single write":        {standby: streaming(1, 1, 2, 2), wantSeconds: never},
		"the writes stop":       {standby: streaming(1, 2, 3, 3, 3, 3), wantSeconds: 10},
		"a shutdown checkpoint": {standby: streaming(1, 2, 3, 3, 3, 3, 4), wantSeconds: 11},
		"a delayed report":      {standby: streaming(1, 2, 3, 3, 1, 2, 3), wantSeconds: 10},
		"catching up with another replica": {
			standby: streaming(1, 2, 3, 4, 5), other: streaming(5, 5, 5, 5, 5), wantSeconds: never},
		"a lagging standby": {
			standby: with(streaming(1, 2, 3, 4, 5), func(_ int, r *Report) { r.Lag = 7 * time.Second }), wantSeconds: 5},
		"replaying local WAL": {
			standby: with(streaming(1, 2, 3, 4, 5), func(_ int, r *Report) { r.Streaming = false }), wantSeconds: never},
		"a promotion": {
			standby: with(streaming(1, 2, 3, 4, 5, 6), func(i int, r *Report) { r.Streaming = i < 2 }), wantSeconds: 10},
		"another timeline": {
			standby: with(streaming(1, 2, 3, 4), func(i int, r *Report) { r.Timeline = int64(i / 2) }), wantSeconds: never},
	} {
		var p Progress
		for i, r := range c.standby {
			r.At = time.Duration(10+i) * time.Second
			if c.other != nil {
				c.other[i].At = r.At
				p.Record("other", c.other[i])
			}
			p.Record("standby", r)
		}
		if at, known := p.ReceivedAfter("standby"); known != (c.wantSeconds != never) || known && at != time.Duration(c.wantSeconds)*time.Second {
			t.Errorf("%s: got %v and %t, want %d s", name, at, known, c.wantSeconds)
		}
	}
}
