package scenario

func maintenances() []Scenario {
	return []Scenario{
		{ID: "S86", Disaster: "The primary's center is drained for maintenance, powered off, and brought back",
			Passes: "The primary switches away and back. No failover occurs, and no data is lost.",
			Proofs: []Proof{sometimes("TestS86ACenterIsSwitchedOffForMaintenance"), sometimes("TestS86TheConsoleStartsAndEndsAMaintenance")}},
	}
}
