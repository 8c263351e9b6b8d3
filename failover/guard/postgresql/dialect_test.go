package postgresql

import (
	"maps"
	"testing"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

func TestOriginsGoToTheVolumeAndBackInTheReleasedForm(t *testing.T) {
	origins := map[int64]string{1: "north-1@1", 2: "north-2@9"}
	const released = `{"1":"north-1@1","2":"north-2@9"}`
	start, rewound, copied := &agentv1.StartReplica{Origins: origins}, &agentv1.SourceFacts{Origins: origins}, &agentv1.SourceFacts{Origins: origins}
	for _, cmd := range []*agentv1.GuardCommand{
		{Work: &agentv1.GuardCommand_StartReplica{StartReplica: start}},
		{Work: &agentv1.GuardCommand_Rewind{Rewind: &agentv1.RewindCopy{Source: rewound}}},
		{Work: &agentv1.GuardCommand_Copy{Copy: &agentv1.FreshCopy{Source: copied}}},
		{Work: &agentv1.GuardCommand_Fence{}},
	} {
		dialect{}.Hear(cmd)
	}
	for _, lineage := range [][]byte{start.GetLineage(), rewound.GetLineage(), copied.GetLineage()} {
		status := &agentv1.GuardStatus{Lineage: lineage}
		dialect{}.Tell(status)
		if string(lineage) != released || !maps.Equal(status.GetOrigins(), origins) {
			t.Errorf("the volume keeps %s, and an agent is told %v", lineage, status.GetOrigins())
		}
	}
}
