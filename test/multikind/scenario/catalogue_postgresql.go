package scenario

func takeovers() []Scenario {
	return []Scenario{
		{ID: "S63", Disaster: "A new user follows the manual to protect a plain PostgreSQL, loses its cluster and fails back",
			Passes: "Every command succeeds, and no row is lost.",
			Proofs: []Proof{sometimes("TestS63APlainDatabaseIsProtected")}},
		{ID: "S63", Disaster: "A database to be taken over keeps its data in the image's VOLUME instead of its PersistentVolumeClaim, and archives " +
			"WAL with pgBackRest",
			Passes: "`tripodctl protect` refuses, because a restart would lose the data, and prints a fix. After the fix, the takeover " +
				"succeeds and a pgBackRest restore has every row.",
			Proofs: []Proof{sometimes("TestS63ADatabaseInTheImagesVolumeIsRescuedAndProtected")}},
		{ID: "S63", Disaster: "During a takeover the database does not start; `tripodctl protect` times out, is interrupted, or is killed while it " +
			"rolls back",
			Passes: "The original StatefulSet is restored and serves every row. A later takeover succeeds, with WAL on a separate volume.",
			Proofs: []Proof{sometimes("TestS63AFailedTakeoverIsRolledBack")}},
		{ID: "S63", Disaster: "A database from Bitnami's chart is taken over while its cluster cannot pull the guard's image",
			Passes: "The takeover rolls back. A second takeover, a switchover and `tripodctl remove protection` lose nothing.",
			Proofs: []Proof{sometimes("TestS63BitnamisChartIsProtected")}},
		{ID: "S64", Disaster: "The takeover of a database with Bitnami's layout is killed at every step",
			Passes: "The command reports what is missing and restarts the database once. Nothing is lost, and settings survive a switchover.",
			Proofs: []Proof{sometimes("TestS64ATakeoverIsKilledAtEveryStep")}},
		{ID: "S65", Disaster: "A busy database is taken over, cloned, drilled, switched over and failed over (`make bench-size` uses a large one)",
			Passes: "Nothing is lost, and every client writes again.",
			Proofs: []Proof{sometimes("TestS65AtASize")}},
		{ID: "S100", Disaster: "An unchanged application uses its database's Services through a switchover, the loss of its center and the removal of protection",
			Passes: "The application moves with the primary, and writes by both Service names after each event.",
			Proofs: []Proof{always("TestS100AnUnchangedApplicationFollowsItsDatabase")}},
		{ID: "S101", Disaster: "The Services of a protected database are converted after a switchover; then a replica lags, and the hub goes down",
			Passes: "Every cluster writes to the primary, also without the hub. Reads use the local replica only while it is within the lag limit.",
			Proofs: []Proof{sometimes("TestS101ServicesReachTheDatabaseFromEveryCluster")}},
	}
}
