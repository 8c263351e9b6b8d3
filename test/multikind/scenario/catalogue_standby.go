package scenario

func standbys() []Scenario {
	return []Scenario{
		{ID: "S54", Disaster: "A Helm release that is installed directly in one cluster is changed, switched over and failed over; then the lost " +
			"center returns",
			Passes: "Scaled-down copies in other clusters follow each change. The release runs in one center, where `helm upgrade` works. " +
				"The returned center's outdated objects overwrite nothing.",
			Proofs: []Proof{sometimes("TestS54AReleaseIsKeptReadyAndMoves"), sometimes("TestS54AReleaseMovesWithItsDatabase")}},
		{ID: "S55", Disaster: "Two applications select the same object",
			Passes: "The older application owns the object. The newer one reports the conflict, moves without the object, and inherits it " +
				"when the older application is deleted.",
			Proofs: []Proof{sometimes("TestS55TwoApplicationsSelectOneObject")}},
	}
}
