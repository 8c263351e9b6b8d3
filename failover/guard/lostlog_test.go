package guard

import (
	"context"
	"errors"
	"slices"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// positionsByAddress stands for standbys. One without an entry is unreachable, and the primary has lost the position "ahead".
type positionsByAddress map[string]string

func (p positionsByAddress) StandbyPosition(_ context.Context, address string) (string, error) {
	if position, reachable := p[address]; reachable {
		return position, nil
	}
	return "", errors.New("connection refused")
}

func (positionsByAddress) LostLog(_ context.Context, positions []string) (string, error) {
	if slices.Contains(positions, "ahead") {
		return "a transaction", nil
	}
	return "", nil
}

func TestARestartIsComparedWithTheStandbysThatAcknowledge(t *testing.T) {
	memory := Memory{Epoch: 4, Held: 4, WaitsFor: []string{"sync"}, Alternates: []string{"quorum"}}
	var peers []*agentv1.DatasetPeer
	for _, name := range []string{"sync", "quorum", "async"} {
		peers = append(peers, &agentv1.DatasetPeer{Cluster: name, Address: name + ":1"})
	}
	var check restartCheck
	for _, step := range []struct {
		name     string
		epoch    int64
		standbys positionsByAddress
		refused  bool
	}{
		{"no standby answers", 4, nil, false},
		{"only an asynchronous standby is ahead", 4, positionsByAddress{"sync:1": "level", "async:1": "ahead"}, false},
		{"the synchronous standby is ahead", 4, positionsByAddress{"sync:1": "ahead"}, true},
		{"that standby has become unreachable", 4, nil, true},
		{"it answers with another position", 4, positionsByAddress{"sync:1": "level"}, false},
		{"a standby of the quorum is ahead", 4, positionsByAddress{"quorum:1": "ahead"}, true},
		{"the hub has chosen this replica again in a new epoch", 5, positionsByAddress{"quorum:1": "ahead"}, false},
	} {
		check.comparer = step.standbys
		if err := check.run(t.Context(), step.epoch, restartWitnesses(memory, peers, step.epoch)); (err != nil) != step.refused {
			t.Errorf("%s: got %v, want refused = %t", step.name, err, step.refused)
		}
	}
}
