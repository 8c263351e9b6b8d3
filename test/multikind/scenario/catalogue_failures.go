package scenario

func singleFailures() []Scenario {
	return []Scenario{
		{ID: "S88", Disaster: "The synchronous standby's center, link or database fails",
			Passes: "Writes continue, because the remote replica acknowledges commits until the standby returns.",
			Proofs: []Proof{sometimes("TestS88TheStandbysCenterIsLost"), sometimes("TestS88TheStandbysLinkOrDatabaseFails"),
				sometimes("TestS88MariaDBLosesItsStandby")}},
		{ID: "S89", Disaster: "In a healthy cluster, the primary hangs, cannot start, crash-loops or cannot be scheduled",
			Passes: "Failover is automatic, and no data is lost.",
			variants: []variant{
				{"The same fault then occurs on the new primary", "No second failover occurs."},
			},
			Proofs: []Proof{sometimes("TestS89ThePrimaryHangs"), sometimes("TestS89ThePrimaryCannotStart"), sometimes("TestS89ThePrimaryCrashesAgainAndAgain"),
				sometimes("TestS89ThePrimarysPodCannotBeScheduled"), sometimes("TestS89AFaultFollowsTheRole"), sometimes("TestS89MariaDBHangs"),
				sometimes("TestS89AManualFailoverNeedsNoPodAndNoAttestation")}},
		{ID: "S172", Disaster: "After a failover, the only remaining standby fails",
			Passes: "Writes block until an operator lets the primary commit alone. That approval ends when a standby has caught up.",
			Proofs: []Proof{sometimes("TestS172WritesWaitForAStandbyUntilAnOperatorDecides")}},
		{ID: "S173", Disaster: "A firewall blocks the primary's port for both standbys",
			Passes: "Failover is automatic, and no data is lost.",
			Proofs: []Proof{sometimes("TestS173NoStandbyReachesThePrimary")}},
		{ID: "S174", Disaster: "The standby's center is cut off for a few seconds, and later the primary's center loses power",
			Passes: "Neither the standby's hold nor the circuit breaker delays the failover.",
			Proofs: []Proof{sometimes("TestS174AShortOutageOfTheStandbyDoesNotDelayAFailover")}},
		{ID: "S90", Disaster: "The primary restarts quickly, or needs a long crash recovery",
			Passes: "No failover occurs.",
			variants: []variant{
				{"The primary is overloaded, has no free connections, or runs a slow query", "No failover occurs."},
				{"The agent or the API server in the primary's cluster dies", "No failover occurs."},
			},
			Proofs: []Proof{sometimes("TestS90WhatIsNoFailure"), sometimes("TestS90ALongRecoveryIsNoFailure")}},
		{ID: "S91", Disaster: "The primary fails when only the remote replica has received the last commits",
			Passes: "The standby in the primary's region fetches the missing WAL and takes over. No data is lost.",
			variants: []variant{
				{"The remote center fails, and later the primary fails", "The remaining standby takes over automatically, and no data is lost."},
			},
			Proofs: []Proof{sometimes("TestS91TheNearStandbyFetchesFromTheRemoteOne"), sometimes("TestS91TheRemoteStandbyLeavesTheQuorum")}},
	}
}
