package scenario

func hubOutages() []Scenario {
	return []Scenario{
		{ID: "S83", Disaster: "all hub members die in a fleet that joined without `--agent-address`",
			Passes: "the status warns of a missing or wrong address beforehand; with discovered addresses the primary keeps accepting writes, and nothing is lost",
			Proofs: []Proof{sometimes("TestS83AFleetWithoutConfiguredAddressesSurvivesTheHub")}},
		{ID: "S84", Disaster: "all hub members hang after a switchover; CoreDNS and the agents of a cluster then restart",
			Passes: "with the documented Corefile, a pod that never resolved the name connects to the new primary",
			Proofs: []Proof{sometimes("TestS84NamesResolveWithoutTheHub")}},
		{ID: "S85", Disaster: "a hub member is cut off from the leader, but reaches the third member",
			Passes: "it serves current reads and writes, its open watch continues, and it returns to the direct path",
			Proofs: []Proof{sometimes("TestS85AHubMemberIsCutOffFromTheLeaderOnly")}},
	}
}
