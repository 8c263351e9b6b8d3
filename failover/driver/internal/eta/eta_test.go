package eta

import (
	"testing"
	"time"

	"tripod.dev/tripod/failover/driver"
)

func TestTimeLeft(t *testing.T) {
	const mb = 1 << 20
	for name, tc := range map[string]struct {
		eachSecond [][2]int64 // done and goal
		want       time.Duration
	}{
		"level":                         {[][2]int64{{5, 5}, {9, 9}}, 0},
		"a commit after a quiet time":   {[][2]int64{{5, 5}, {5, 5}, {5, 5}, {5, 8000}}, 0},
		"a burst on an unknown line":    {[][2]int64{{0, 0}, {0, 15 * mb}}, 15 * time.Second},
		"few bytes on a thin line":      {[][2]int64{{0, 15 * mb}, {mb / 2, 15 * mb}, {mb, 15 * mb}}, 28 * time.Second},
		"many bytes on a fast line":     {[][2]int64{{0, 20 * mb}, {100 * mb, 120 * mb}, {200 * mb, 220 * mb}}, 0},
		"work that stands still":        {[][2]int64{{1, 9}, {1, 9}, {1, 9}}, driver.Never},
		"work that has begun once more": {[][2]int64{{7 * mb, 9 * mb}, {8 * mb, 9 * mb}, {0, 9 * mb}}, 9 * time.Second},
	} {
		var p Estimator
		var got time.Duration
		for n, s := range tc.eachSecond {
			got = p.Left(Sample{time.Unix(int64(n), 0), s[0], s[1]}, mb)
		}
		if got.Round(time.Second) != tc.want {
			t.Errorf("%s: %v, want %v", name, got, tc.want)
		}
	}
}
