package store

import (
	"fmt"
	"strings"
	"testing"

	raftlogv1 "tripod.dev/tripod/proto/raftlog/v1"
)

func TestTheLevelWaitsForEveryMember(t *testing.T) {
	all := []MemberInfo{{Member: Member{Name: "a"}, Voter: true}, {Member: Member{Name: "b"}, Voter: true}, {Member: Member{Name: "c"}}}
	says := func(level uint32, incarnation uint64) announcement {
		return &raftlogv1.StandingResponse{CommandVersion: level, Incarnation: incarnation, Version: fmt.Sprintf("v%d", level)}
	}
	tests := map[string]struct {
		members   []MemberInfo
		announced map[string]announcement
		want      string
	}{
		"all understand it":        {all, map[string]announcement{"a": says(2, 4), "b": says(3, 4), "c": says(2, 4)}, ""},
		"one that has no data yet": {all, map[string]announcement{"a": says(2, 4), "b": says(3, 4), "c": says(2, 0)}, ""},
		"a voter does not": {all, map[string]announcement{"a": says(2, 4), "b": says(1, 4), "c": says(2, 4)},
			"b runs v1, which supports only feature level 1"},
		"a member without a vote does not": {all, map[string]announcement{"a": says(2, 4), "b": says(2, 4), "c": says(1, 4)}, "c runs v1"},
		"one does not answer":              {all, map[string]announcement{"a": says(2, 4), "b": says(2, 4)}, "c does not answer"},
		"one is of another incarnation": {all, map[string]announcement{"a": says(2, 4), "b": says(2, 3), "c": says(2, 4)},
			"b missed the hub's latest recovery or restore"},
		"one is from before levels": {all, map[string]announcement{"a": says(2, 4), "b": {}, "c": says(2, 4)}, "b runs a binary without a version"},
		"nobody is known":           {nil, nil, "members is not known yet"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got := waitsFor(2, 4, test.members, test.announced)
			if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
				t.Errorf("waits for %q, want %q", got, test.want)
			}
		})
	}
}
