package scenario

func viewing() []Scenario {
	return []Scenario{
		{ID: "S60", Disaster: "A center loses power, and the hub member that is queried about it is killed",
			Passes: "After restarting, the member shows what the lost cluster ran, the age of that data, and where those workloads run now." +
				" Search results later become current.",
			Proofs: []Proof{sometimes("TestS60TheViewKnowsWhatALostCenterRan")}},
		{ID: "S61", Disaster: "A user opens a shell in the database's pod, and the serving hub member is killed",
			Passes: "Unlisted commands require approval. Another member can watch and end the session. The signed recording survives and contains " +
				"no password.",
			Proofs: []Proof{sometimes("TestS61ATerminalUnderAPolicy")}},
	}
}
