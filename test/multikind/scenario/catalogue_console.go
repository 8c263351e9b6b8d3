package scenario

func console() []Scenario {
	return []Scenario{
		{ID: "S62", Disaster: "two people watch in Chromium while a center loses power, with the hub member that serves their pages",
			Passes: "both pages follow; the second person signs in with OpenID Connect and accepts the loss; " +
				"the report prints with verified evidence; axe-core finds nothing on any page",
			Proofs: []Proof{sometimes("TestS62TheConsoleThroughTheLossOfACenter")}},
		{ID: "S62", Disaster: "a person in Chromium moves a standby application, and orders a restore, aborts it and orders it again",
			Passes: "the application runs in the other center; the restored one lacks the mistake; axe-core finds nothing",
			Proofs: []Proof{sometimes("TestS62TheConsoleRestoresABackup")}},
	}
}
