package scenario

func soakScenarios() []Scenario {
	return []Scenario{
		{ID: "S225", Disaster: "Seeded faults overlap each other and releases, slot moves, switchovers, backups and key rotations in a fleet with cells and Miniflux",
			Passes: "No acknowledged write is lost, and no read is stale. Every operation ends and every replica returns without an operator. " +
				"In [a long run](#the-soak-test), the use of resources levels off.",
			Proofs: []Proof{sometimes("TestS225Soak")}},
	}
}
