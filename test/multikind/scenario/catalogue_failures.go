package scenario

func singleFailures() []Scenario {
	return []Scenario{
		{ID: "S88", Disaster: "the synchronous standby's center, link or database fails",
			Passes: "the remote replica acknowledges in its place, writes continue on two replicas, and the standby takes its place back; no role moves",
			Proofs: []Proof{always("TestS88TheStandbysCenterIsLost"), sometimes("TestS88TheStandbysLinkOrDatabaseFails"), sometimes("TestS88MariaDBLosesItsStandby")}},
		{ID: "S89", Disaster: "the primary hangs, cannot start, crashes again and again, or its pod cannot be scheduled, in a healthy cluster",
			Passes: "automatic failover with a real fence; nothing lost, one writer; the remote replica becomes synchronous; " +
				"a fault that follows the role stops after one move",
			Proofs: []Proof{always("TestS89ThePrimaryHangs"), sometimes("TestS89ThePrimaryCannotStart"), sometimes("TestS89ThePrimaryCrashesAgainAndAgain"),
				sometimes("TestS89ThePrimarysPodCannotBeScheduled"), sometimes("TestS89AFaultFollowsTheRole"), sometimes("TestS89MariaDBHangs"),
				sometimes("TestS89AManualFailoverNeedsNoPodAndNoAttestation")}},
		{ID: "S90", Disaster: "a quick restart of the primary or its pod, a long crash recovery, overload, " +
			"a full connection pool, a slow query, a dead agent or API server",
			Passes: "no failover at the default thresholds",
			Proofs: []Proof{sometimes("TestS90WhatIsNoFailure"), sometimes("TestS90ALongRecoveryIsNoFailure")}},
		{ID: "S91", Disaster: "the primary is lost while only the remote standby of its quorum has the last writes; the remote center is lost, and then the primary",
			Passes: "the near standby fetches the missing WAL, or is alone in the sync set again, and is promoted without an approval; nothing lost",
			Proofs: []Proof{sometimes("TestS91TheNearStandbyFetchesFromTheRemoteOne"), sometimes("TestS91TheRemoteStandbyLeavesTheQuorum")}},
	}
}
