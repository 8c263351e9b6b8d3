package scenario

func regionScenarios() []Scenario {
	return []Scenario{
		{ID: "S151", Disaster: "After a move of slots, the northern region loses power under load, with two of three cells and the hub's majority, and returns",
			Passes: "The manual's commands work as written, without an identity provider. All cells accept writes in the south, and lose no more than was shown. " +
				"Hub members, protection and primaries return.",
			Proofs: []Proof{always("TestS151TheNorthIsLostAndReturns")}},
		{ID: "S152", Disaster: "Operators declare the north lost while only the link is cut, and both regions accept writes",
			Passes: "The hub refuses while it reaches the north. The north stops at first contact. Its writes and edited objects are saved and readable, " +
				"and it returns although its epochs are ahead.",
			Proofs: []Proof{sometimes("TestS152AFalseStatement")}},
		{ID: "S153", Disaster: "The north is evacuated, switched off, and brought back under load",
			Passes: "The hub keeps its leader, and no transfer is lost.",
			Proofs: []Proof{sometimes("TestS153TheNorthIsEvacuated")}},
		{ID: "S154", Disaster: "The link fails before the north does, the surviving hub member is killed twice, and the north is rebuilt from empty machines",
			Passes: "The procedure resumes each time. The loss shown for the stated time covers the real loss, and the new north takes its primaries back.",
			Proofs: []Proof{sometimes("TestS154AnInterruptedRecoveryAndARebuiltNorth")}},
		{ID: "S155", Disaster: "The north is lost with 200 applications on an external driver",
			Passes: "Two commands bring up all of them in the south.",
			Proofs: []Proof{sometimes("TestS155ARegionWithManyApplications")}},
		{ID: "S156", Disaster: "The north is lost, and operators use the offline commands",
			Passes: "The waiting runs write nothing. After one approval, two attestations and a waiver for each cell, all cells accept writes in the south.",
			Proofs: []Proof{sometimes("TestS156TheOfflineRoute")}},
		{ID: "S157", Disaster: "The north is lost with a MariaDB, a mirrored volume and a standby application",
			Passes: "One statement starts all of them in the south, and they return. The north's unreplicated files and replaced objects are saved.",
			Proofs: []Proof{sometimes("TestS157ARegionWithOtherDrivers")}},
	}
}
