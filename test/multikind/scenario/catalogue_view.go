package scenario

func viewing() []Scenario {
	return []Scenario{
		{ID: "S60", Disaster: "a center loses power, and the hub member that is asked about it is killed",
			Passes: "after its restart it shows the lost cluster with its age, what ran there before and where that runs now; " +
				"afterwards every digest is the cluster's own",
			Proofs: []Proof{sometimes("TestS60TheViewKnowsWhatALostCenterRan")}},
		{ID: "S61", Disaster: "a person needs a shell in the database's pod, and its hub member is killed",
			Passes: "only listed programs, or with approval; watched and ended through another member; " +
				"output is in the signed audit log and the password is not; the recording outlives the kill and a new key",
			Proofs: []Proof{sometimes("TestS61ATerminalUnderAPolicy")}},
	}
}
