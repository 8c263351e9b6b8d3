package traffic

import "testing"

func TestAWriteProbeFindsTheLongestPauseAndOverlappingWriters(t *testing.T) {
	for name, c := range map[string]struct {
		writes []probeWrite
		want   ProbeResult
	}{
		"a failover":              {[]probeWrite{{"", "a", 1, 2}, {"", "a", 11, 12}, {"", "b", 70, 90}, {"", "b", 95, 96}}, ProbeResult{78, 90, "b", 0}},
		"writes have not resumed": {[]probeWrite{{"", "a", 11, 12}}, ProbeResult{88, 100, "a", 0}},
		"no write at all":         {nil, ProbeResult{90, 100, "", 0}},
		"the old primary acknowledges after the new one": {
			[]probeWrite{{"", "b", 20, 21}, {"", "a", 11, 60}, {"", "b", 70, 71}}, ProbeResult{39, 60, "b", 1}},
	} {
		if got := (&WriteProbe{writes: c.writes}).Result(10, 100); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
