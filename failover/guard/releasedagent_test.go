package guard_test

import (
	"maps"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	"tripod.dev/tripod/failover/guard"
	"tripod.dev/tripod/failover/guard/postgresql"
	"tripod.dev/tripod/failover/guard/volume"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// A released agent neither sends nor reads a lineage. If its origins were not remembered, two
// timelines of one number would pass for the same. failover/driver/postgresql has the other direction.
func TestAReleasedAgentIsUnderstoodAndAnsweredInItsOwnFields(t *testing.T) {
	v, err := volume.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	database, err := postgresql.Kind().Open(guard.Place{Volume: v})
	if err != nil {
		t.Fatal(err)
	}
	const origins = `origins {key: 1 value: "north-1@1"} origins {key: 2 value: "north-2@9"}`
	for _, work := range []string{
		`start_replica {settings {primary_address: "192.0.2.2:5432"} ` + origins + `}`,
		`copy {source {address: "192.0.2.2:5432" system_identifier: "7" timeline: 2 ` + origins + `}}`,
	} {
		var cmd agentv1.GuardCommand
		if err := prototext.Unmarshal([]byte(`id: "1" incarnation: 1 epoch: 9 `+work), &cmd); err != nil {
			t.Fatal(err)
		}
		r := guard.Answer(t, database.Parts.Dialect, &cmd)
		if r.GetOutcome() != agentv1.Outcome_OUTCOME_DONE || !maps.Equal(r.GetStatus().GetOrigins(), map[int64]string{1: "north-1@1", 2: "north-2@9"}) {
			t.Errorf("%s is answered with %v", work, r)
		}
	}
}
