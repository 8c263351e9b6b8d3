package postgresql

import (
	"math"
	"testing"
)

func TestAReplicaImportsOnlyASnapshotWhoseTransactionsItHasReplayed(t *testing.T) {
	primary := xidSnapshot{Xmin: 100, Xmax: 110, Running: []uint32{100, 105}}
	for name, tc := range map[string]struct {
		own, wanted xidSnapshot
		covers      bool
	}{
		"the same snapshot":                    {primary, primary, true},
		"the replica is ahead":                 {xidSnapshot{Xmin: 105, Xmax: 120, Running: []uint32{105, 115}}, primary, true},
		"the last commit is not replayed":      {xidSnapshot{Xmin: 100, Xmax: 109, Running: []uint32{100, 105}}, primary, false},
		"an earlier commit is not replayed":    {xidSnapshot{Xmin: 100, Xmax: 110, Running: []uint32{100, 103, 105}}, primary, false},
		"the replica's list is incomplete":     {xidSnapshot{Xmin: 100, Xmax: 120, overflowed: true}, primary, false},
		"the replica is ahead past wraparound": {xidSnapshot{Xmin: 5, Xmax: 5}, xidSnapshot{Xmin: math.MaxUint32, Xmax: math.MaxUint32}, true},
		"the replica is behind at wraparound":  {xidSnapshot{Xmin: math.MaxUint32, Xmax: math.MaxUint32}, xidSnapshot{Xmin: 5, Xmax: 5}, false},
	} {
		if got := tc.own.covers(tc.wanted); got != tc.covers {
			t.Errorf("%s: covers is %t", name, got)
		}
	}
}

func TestASnapshotInAnUnknownFormatIsRejected(t *testing.T) {
	if _, err := parseSnapshot("vxid:3/7\nxmin:100\ncsn:12\n"); err == nil {
		t.Error("a snapshot with an unknown field was accepted")
	}
}
