package scenario

func standbys() []Scenario {
	return []Scenario{
		{ID: "S54", Disaster: "a Helm release that was installed straight into a cluster is changed and deleted from, " +
			"moved by plan and by a power loss, and the lost center returns",
			Passes: "the copies follow, stopped and in each center's words; the release runs in one place and `helm upgrade` works there; " +
				"nothing flows back from the returned center",
			Proofs: []Proof{sometimes("TestS54AReleaseIsKeptReadyAndMoves"), sometimes("TestS54AReleaseMovesWithItsDatabase")}},
		{ID: "S55", Disaster: "two applications select one object",
			Passes: "the older one has it and the younger one says so; the younger one moves without it, and inherits it when the older one is deleted",
			Proofs: []Proof{sometimes("TestS55TwoApplicationsSelectOneObject")}},
	}
}
