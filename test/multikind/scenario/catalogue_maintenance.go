package scenario

func maintenances() []Scenario {
	return []Scenario{
		{ID: "S86", Disaster: "The center with the primary and the hub leader is drained for maintenance, power-cycled and restored",
			Passes: "Two switchovers and no failover occur. Writes continue, nothing is lost, and the evidence verifies. The console can do the " +
				"same.",
			Proofs: []Proof{sometimes("TestS86ACenterIsSwitchedOffForMaintenance"), sometimes("TestS86TheConsoleStartsAndEndsAMaintenance")}},
	}
}
