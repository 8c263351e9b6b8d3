package scenario

func console() []Scenario {
	return []Scenario{
		{ID: "S62", Disaster: "The center that serves the web console loses power",
			Passes: "Open pages keep updating, and a user can approve the failover in the console.",
			Proofs: []Proof{sometimes("TestS62TheConsoleThroughTheLossOfACenter")}},
		{ID: "S62", Disaster: "A user moves an application and restores a backup in the console",
			Passes: "Both operations succeed, and the pages pass the axe-core accessibility check.",
			Proofs: []Proof{sometimes("TestS62TheConsoleRestoresABackup")}},
	}
}
