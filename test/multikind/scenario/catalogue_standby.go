package scenario

func standbys() []Scenario {
	return []Scenario{
		{ID: "S54", Disaster: "A directly installed Helm release is changed, switched over and failed over; the lost center returns",
			Passes: "Stopped copies follow each change. The release runs in one center, where `helm upgrade` works. Nothing flows back from the " +
				"returned center.",
			Proofs: []Proof{sometimes("TestS54AReleaseIsKeptReadyAndMoves"), sometimes("TestS54AReleaseMovesWithItsDatabase")}},
		{ID: "S55", Disaster: "Two applications select the same object",
			Passes: "The older one owns it. The newer one reports that, moves without it, and inherits it when the older one is deleted.",
			Proofs: []Proof{sometimes("TestS55TwoApplicationsSelectOneObject")}},
	}
}
