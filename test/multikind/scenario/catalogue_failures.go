package scenario

func singleFailures() []Scenario {
	return []Scenario{
		{ID: "S88", Disaster: "The synchronous standby's center, link or database fails",
			Passes: "The remote replica acknowledges commits until the standby returns. Writes continue on two replicas, and no role moves.",
			Proofs: []Proof{always("TestS88TheStandbysCenterIsLost"), sometimes("TestS88TheStandbysLinkOrDatabaseFails"), sometimes("TestS88MariaDBLosesItsStandby")}},
		{ID: "S89", Disaster: "In a healthy cluster, the primary hangs, cannot start, crash-loops or cannot be scheduled",
			Passes: "An automatic, fenced failover loses nothing, and the remote replica becomes synchronous. A fault that recurs on the " +
				"new primary causes no second failover.",
			Proofs: []Proof{always("TestS89ThePrimaryHangs"), sometimes("TestS89ThePrimaryCannotStart"), sometimes("TestS89ThePrimaryCrashesAgainAndAgain"),
				sometimes("TestS89ThePrimarysPodCannotBeScheduled"), sometimes("TestS89AFaultFollowsTheRole"), sometimes("TestS89MariaDBHangs"),
				sometimes("TestS89AManualFailoverNeedsNoPodAndNoAttestation")}},
		{ID: "S90", Disaster: "A quick restart, a long crash recovery, overload, a full connection pool, a slow query, or a dead agent or API server",
			Passes: "No failover occurs at the default thresholds.",
			Proofs: []Proof{sometimes("TestS90WhatIsNoFailure"), sometimes("TestS90ALongRecoveryIsNoFailure")}},
		{ID: "S91", Disaster: "The primary is lost while only the remote quorum standby has the last writes, or after the remote center is lost",
			Passes: "The near standby fetches any missing WAL and is promoted without an approval. Nothing is lost.",
			Proofs: []Proof{sometimes("TestS91TheNearStandbyFetchesFromTheRemoteOne"), sometimes("TestS91TheRemoteStandbyLeavesTheQuorum")}},
	}
}
