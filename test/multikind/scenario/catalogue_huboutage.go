package scenario

func hubOutages() []Scenario {
	return []Scenario{
		{ID: "S83", Disaster: "All hub members die in a fleet that joined without `--agent-address`",
			Passes: "The status warns of missing or wrong addresses in advance. With discovered addresses, the primary keeps accepting writes and " +
				"loses nothing.",
			Proofs: []Proof{sometimes("TestS83AFleetWithoutConfiguredAddressesSurvivesTheHub")}},
		{ID: "S84", Disaster: "All hub members hang after a switchover; then a cluster's CoreDNS and agents restart",
			Passes: "With the documented Corefile, a pod that never resolved the name connects to the new primary.",
			Proofs: []Proof{sometimes("TestS84NamesResolveWithoutTheHub")}},
		{ID: "S85", Disaster: "A hub member is cut off from the leader, but reaches the third member",
			Passes: "It serves current reads, writes and watches, and later returns to the direct path.",
			Proofs: []Proof{sometimes("TestS85AHubMemberIsCutOffFromTheLeaderOnly")}},
	}
}
