package scenario

func maintenances() []Scenario {
	return []Scenario{
		{ID: "S86", Disaster: "the primary's center, which also leads the hub, is drained for maintenance, switched off and on, and restored",
			Passes: "nothing lost; two switchovers and no failover; writes continue while the power is off; evidence verified; " +
				"the console starts and ends a maintenance",
			Proofs: []Proof{sometimes("TestS86ACenterIsSwitchedOffForMaintenance"), sometimes("TestS86TheConsoleStartsAndEndsAMaintenance")}},
	}
}
