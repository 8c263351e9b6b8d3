package releasebench

import (
	"net/http"
	"reflect"
	"testing"
	"time"

	"tripod.dev/tripod/test/multikind/internal/httpload"
	"tripod.dev/tripod/test/multikind/internal/webapp"
)

func TestUncovered(t *testing.T) {
	span := func(start, end int64) interval { return interval{time.Unix(start, 0), time.Unix(end, 0)} }
	for name, c := range map[string]struct {
		waits []interval
		want  float64
	}{
		"overlapping waits count once":          {[]interval{span(13, 16), span(11, 15), span(12, 13)}, 5},
		"waits count only within the stage":     {[]interval{span(0, 5), span(8, 11), span(18, 25), span(30, 31)}, 7},
		"a pod that is never ready has no wait": {[]interval{{start: time.Unix(12, 0)}}, 10},
	} {
		if got := span(10, 20).uncovered(c.waits).Seconds(); got != c.want {
			t.Errorf("%s: got %g s, want %g s", name, got, c.want)
		}
	}
}

func TestExposureCountsOnlyWhileTheCanaryServes(t *testing.T) {
	var results httpload.Results
	for i, r := range [][3]string{
		{canaryCluster, "v1"}, {canaryCluster, badVersion}, {canaryCluster, "v1"}, {"south-1", badVersion},
		{canaryCluster, badVersion, "250ms"}, {canaryCluster, "v1"},
	} {
		header := http.Header{webapp.HeaderNode: {r[0]}, webapp.HeaderVersion: {r[1]}, webapp.HeaderSinceFailedCheck: {r[2]}}
		results = append(results, httpload.Result{Sent: time.Unix(int64(i), 0), Header: header})
	}
	got, want := exposure{}, exposure{requests: 2, bad: 1, elsewhere: 1, afterVerdict: []float64{0.25}}
	if err := got.add(results); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
	if got.add(results[:1]) == nil {
		t.Error("a release that reached no client counts as a measurement")
	}
}

func TestPodsThatDrainTogetherCountOneDrainTime(t *testing.T) {
	pods := podTimes{"a": {deleted: time.Unix(15, 0)}, "b": {deleted: time.Unix(16, 0)}, "running": {}}
	stage := interval{time.Unix(10, 0), time.Unix(20, 0)}
	if got := stage.uncovered(pods.waits(3 * time.Second)); got != 7*time.Second {
		t.Errorf("got an overhead of %s, want 7s", got)
	}
}
