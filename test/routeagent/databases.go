package routeagent

import (
	"encoding/json"
	"sync/atomic"

	"tripod.dev/tripod/internal/cells/slots/cellcommand"
	agentv1 "tripod.dev/tripod/proto/agent/v1"
)

// rowsPerTable is the size of each table in every move of slots.
const rowsPerTable = 60_000

// Databases simulates healthy replicas that have whatever role the hub grants them, and that confirm every command.
// It stores no rows and no slot map, so it suits tests of what users see, and not tests of safety.
type Databases struct {
	// StallCopy holds a copy of rows into this cluster at one third, and StallSeal holds the write pause.
	StallCopy, StallSeal atomic.Bool
	// Finding, if it is set, is reported for the schema of every database.
	Finding atomic.Pointer[cellcommand.Finding]

	grant atomic.Pointer[agentv1.Grant]
}

func (d *Databases) observations() (all []*agentv1.DatasetObservation) {
	for _, role := range d.grant.Load().GetRoles() {
		o := &agentv1.DatasetObservation{Dataset: role.GetDataset(), Role: role.GetRole(), State: "Streaming", Epoch: role.GetEpoch(), Timeline: 1,
			Position: "0/1", PositionBytes: 1, LagBytes: new(int64), LagSeconds: new(int64), Guarded: true, GuardKnown: true,
			HeldEpoch: role.GetEpoch(), HeldSyncSet: role.GetSyncSet(), KnownSyncSet: role.GetSyncSet(), Answers: &agentv1.Answers{Enforced: true}}
		if role.GetRole() == agentv1.Role_ROLE_PRIMARY {
			o.State = "Running"
			for _, peer := range role.GetPeers() {
				if peer.GetCluster() == role.GetPrimary() {
					continue
				}
				o.Streaming, o.CaughtUp = append(o.Streaming, peer.GetCluster()), append(o.CaughtUp, peer.GetCluster())
				if !peer.GetAsynchronous() {
					o.Acknowledges = append(o.Acknowledges, peer.GetCluster())
				}
			}
		}
		all = append(all, o)
	}
	return all
}

func (d *Databases) execute(directive *agentv1.Directive) *agentv1.DirectiveResult {
	result := &agentv1.DirectiveResult{Id: directive.GetId(), Outcome: agentv1.Outcome_OUTCOME_DONE}
	var request cellcommand.Request
	if json.Unmarshal(directive.GetCell(), &request) != nil {
		return result
	}
	response := cellcommand.Response{Outcome: cellcommand.Done, Protocol: cellcommand.Protocol, Epoch: request.Epoch, Lane: request.Lane, Position: "0/1"}
	for range request.Tables {
		response.Tables = append(response.Tables, cellcommand.TableFacts{Rows: rowsPerTable, Digest: "equal"})
	}
	switch {
	case request.Step == cellcommand.Read:
		response.Epoch = 0
	case request.Step == cellcommand.Maintain && d.Finding.Load() != nil:
		response.Findings = []cellcommand.Finding{*d.Finding.Load()}
	case request.Step == cellcommand.Subscribe && d.StallCopy.Load():
		response.Outcome, response.Rows = cellcommand.Pending, int64(len(request.Tables))*rowsPerTable/3
	case request.Step == cellcommand.Seal && d.StallSeal.Load():
		response.Outcome = cellcommand.Pending
	}
	result.Cell, _ = json.Marshal(response) // The type has no field that can fail.
	return result
}
