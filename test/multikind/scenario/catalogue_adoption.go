package scenario

func adoption() []Scenario {
	return []Scenario{
		{ID: "S47", Disaster: "A released version is upgraded under traffic, one process at a time, rolled back and upgraded again",
			Passes: "Nothing is lost, and only the guards' upgrade causes a switchover. Placed objects can be changed in every mix of versions.",
			Proofs: []Proof{sometimes("TestS47UpgradeAndBack")}},
		{ID: "S48", Disaster: "A cluster, the protection, the agents and the hub are removed, and the command is killed midway",
			Passes: "Steps that would stop the database are refused. It continues as a plain PostgreSQL with every transfer and without Tripod " +
				"metadata.",
			Proofs: []Proof{always("TestS48LeavingIsRefusedOrAnnounced"), sometimes("TestS48EverythingLeaves")}},
		{ID: "S49", Disaster: "A new user follows the manual literally",
			Passes: "Every command succeeds.",
			Proofs: []Proof{always("TestS49TheManualIsFollowed"), sometimes("TestS49TheManualMovesTheLedger"), sometimes("TestS49TheTaskPagesAreFollowed")}},
	}
}
