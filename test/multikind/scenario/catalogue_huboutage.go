package scenario

func hubOutages() []Scenario {
	return []Scenario{
		{ID: "S83", Disaster: "All hub members die, and the agents use automatically discovered addresses to reach each other",
			Passes: "The primary keeps accepting writes, and no data is lost.",
			variants: []variant{
				{"An agent's address is missing or wrong", "The status warns that the primary would stop during a hub outage."},
			},
			Proofs: []Proof{sometimes("TestS83AFleetWithoutConfiguredAddressesSurvivesTheHub")}},
		{ID: "S84", Disaster: "A cluster's CoreDNS and agents restart while all hub members hang",
			Passes: "Pods still resolve the database's DNS name to the current primary.",
			Proofs: []Proof{sometimes("TestS84NamesResolveWithoutTheHub")}},
		{ID: "S85", Disaster: "A hub member is cut off from the leader, but reaches the third member",
			Passes: "The member keeps serving requests by relaying them through the third member.",
			Proofs: []Proof{sometimes("TestS85AHubMemberIsCutOffFromTheLeaderOnly")}},
	}
}
