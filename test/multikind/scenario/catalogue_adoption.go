package scenario

func adoption() []Scenario {
	return []Scenario{
		{ID: "S47", Disaster: "a fleet of a released version is upgraded under traffic, one hub member and agent at a time, taken back, and upgraded for good",
			Passes: "nothing lost, no role change before the guards' one switchover; placed objects are changed and deleted in every mix of versions",
			Proofs: []Proof{sometimes("TestS47UpgradeAndBack")}},
		{ID: "S48", Disaster: "a cluster, the protection, the agents and the hub are removed, and the command is killed on its way",
			Passes: "what would stop the database is refused; it goes on as a plain PostgreSQL with every transfer; no object's metadata names Tripod",
			Proofs: []Proof{always("TestS48LeavingIsRefusedOrAnnounced"), sometimes("TestS48EverythingLeaves")}},
		{ID: "S49", Disaster: "a newcomer types the pages for users word for word", Passes: "every command succeeds",
			Proofs: []Proof{always("TestS49TheManualIsFollowed"), sometimes("TestS49TheManualMovesTheLedger")}},
	}
}
