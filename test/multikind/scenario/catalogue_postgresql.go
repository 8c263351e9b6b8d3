package scenario

func takeovers() []Scenario {
	return []Scenario{
		{ID: "S63", Disaster: "a newcomer protects a plain PostgreSQL word for word, loses its cluster, and goes back",
			Passes: "every command succeeds; every row is there",
			Proofs: []Proof{sometimes("TestS63APlainDatabaseIsProtected")}},
		{ID: "S63", Disaster: "the data is in the official image's VOLUME and not on the claim; pgBackRest archives",
			Passes: "protect refuses; the printed rescue works; the takeover then succeeds, and a restore has every row",
			Proofs: []Proof{sometimes("TestS63ADatabaseInTheImagesVolumeIsRescuedAndProtected")}},
		{ID: "S63", Disaster: "the database does not start under the guard; protect times out, is interrupted, and is killed during its rollback",
			Passes: "the original StatefulSet serves every row again; a later takeover succeeds, with WAL on its own claim",
			Proofs: []Proof{sometimes("TestS63AFailedTakeoverIsRolledBack")}},
		{ID: "S63", Disaster: "a database with the image layout and pod template of Bitnami's chart is taken over while its cluster lacks the guard's image",
			Passes: "the rollback works without the guard; a second takeover, a switchover and the release lose nothing",
			Proofs: []Proof{sometimes("TestS63BitnamisChartIsProtected")}},
		{ID: "S64", Disaster: "a database of Bitnami's layout is taken over from applied manifests, and the command is killed at every step",
			Passes: "what is missing is said; one restart; nothing lost; its settings and rules hold after a switchover",
			Proofs: []Proof{sometimes("TestS64ATakeoverIsKilledAtEveryStep")}},
		{ID: "S65", Disaster: "a database is taken over, copied, drilled, moved and lost, with many clients and much log (`make bench-size` at a bank's size)",
			Passes: "nothing lost; every client writes again",
			Proofs: []Proof{sometimes("TestS65AtASize")}},
	}
}
