package scenario

func takeovers() []Scenario {
	return []Scenario{
		{ID: "S63", Disaster: "A new user follows the manual to protect a plain PostgreSQL, loses its cluster and fails back",
			Passes: "Every command succeeds, and no row is lost.",
			Proofs: []Proof{sometimes("TestS63APlainDatabaseIsProtected")}},
		{ID: "S63", Disaster: "The data is in the official image's VOLUME instead of the claim, and pgBackRest archives WAL",
			Passes: "`tripodctl protect` refuses and prints a fix that works. The takeover then succeeds, and a restore has every row.",
			Proofs: []Proof{sometimes("TestS63ADatabaseInTheImagesVolumeIsRescuedAndProtected")}},
		{ID: "S63", Disaster: "The database does not start under the guard; the takeover times out, is interrupted, or is killed during rollback",
			Passes: "The original StatefulSet serves every row again. A later takeover succeeds, with WAL on its own claim.",
			Proofs: []Proof{sometimes("TestS63AFailedTakeoverIsRolledBack")}},
		{ID: "S63", Disaster: "A database from Bitnami's chart is taken over while its cluster lacks the guard's image",
			Passes: "The rollback works without the guard. A second takeover, a switchover and the release lose nothing.",
			Proofs: []Proof{sometimes("TestS63BitnamisChartIsProtected")}},
		{ID: "S64", Disaster: "The takeover of a database with Bitnami's layout is killed at every step",
			Passes: "The command reports what is missing and restarts the database once. Nothing is lost, and settings survive a switchover.",
			Proofs: []Proof{sometimes("TestS64ATakeoverIsKilledAtEveryStep")}},
		{ID: "S65", Disaster: "A busy database is taken over, cloned, drilled, switched over and failed over (`make bench-size` uses a large one)",
			Passes: "Nothing is lost, and every client writes again.",
			Proofs: []Proof{sometimes("TestS65AtASize")}},
	}
}
