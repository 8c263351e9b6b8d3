package scenario

func console() []Scenario {
	return []Scenario{
		{ID: "S62", Disaster: "Two users watch the console while a center and the hub member that serves them lose power",
			Passes: "Both pages update. One user signs in with OIDC and accepts the data loss. The report has verified evidence, and the " +
				"axe-core accessibility check passes.",
			Proofs: []Proof{sometimes("TestS62TheConsoleThroughTheLossOfACenter")}},
		{ID: "S62", Disaster: "A console user moves a standby application, then starts, aborts and restarts a restore",
			Passes: "The application runs in the other center, the restore brings back the earlier data, and the axe-core accessibility " +
				"check passes.",
			Proofs: []Proof{sometimes("TestS62TheConsoleRestoresABackup")}},
	}
}
