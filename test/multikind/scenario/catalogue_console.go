package scenario

func console() []Scenario {
	return []Scenario{
		{ID: "S62", Disaster: "The center that serves the web console loses power",
			Passes: "Open pages keep updating, and a user can approve the failover in the console.",
			Proofs: []Proof{sometimes("TestS62TheConsoleThroughTheLossOfACenter")}},
		{ID: "S62", Disaster: "A user moves an application and restores a backup in the console",
			Passes: "Both operations succeed, and the pages pass the axe-core accessibility check.",
			Proofs: []Proof{sometimes("TestS62TheConsoleRestoresABackup")}},
		{ID: "S62", Disaster: "An application's pod crashes at every start",
			Passes: "The console and the CLI name the cause and the next step, and the console leads to the pod's log.",
			Proofs: []Proof{sometimes("TestS62TheConsoleLeadsToAFailingPod")}},
	}
}
