package postgresql

import (
	"cmp"
	"encoding/json"

	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// dialect implements guard.Dialect. PostgreSQL's lineage is the origins of its timelines. Agents
// of every release send and read them in fields of their own, and their JSON is what volumes of
// every release hold.
type dialect struct{}

func (dialect) Hear(cmd *agentv1.GuardCommand) {
	if start := cmd.GetStartReplica(); len(start.GetOrigins()) > 0 {
		start.Lineage, _ = json.Marshal(start.GetOrigins()) // numbers and strings
	}
	if source := cmp.Or(cmd.GetRewind().GetSource(), cmd.GetCopy().GetSource()); len(source.GetOrigins()) > 0 {
		source.Lineage, _ = json.Marshal(source.GetOrigins())
	}
}

func (dialect) Tell(status *agentv1.GuardStatus) {
	if json.Unmarshal(status.GetLineage(), &status.Origins) != nil {
		status.Origins = nil // the driver takes a copy of unknown origins for no other's kin
	}
}
