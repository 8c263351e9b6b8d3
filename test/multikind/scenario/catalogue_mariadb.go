package scenario

func mariadbs() []Scenario {
	return []Scenario{
		{ID: "S70", Disaster: "The primary's center loses power",
			Passes: "Failover is automatic, and no data is lost. The old primary later rejoins as a standby.",
			Proofs: []Proof{sometimes("TestS70MariaDBLosesPower")}},
		{ID: "S71", Disaster: "Clients use KILL on commits that are waiting for an unreachable standby",
			Passes: "Those commits keep waiting, and the condition WritesWait stays True.",
			variants: []variant{
				{"The primary's center is then cut off", "There are never two primaries, and no data is lost."},
			},
			Proofs: []Proof{sometimes("TestS71MariaDBIsCutOff")}},
		{ID: "S72", Disaster: "A switchover, a drill and a password change run under load",
			Passes: "No transfer is lost or duplicated.",
			Proofs: []Proof{sometimes("TestS72MariaDBSwitchesOverAndIsDrilled"), sometimes("TestS72MariaDBRollsOutASettingAndNewPasswords")}},
		{ID: "S140", Disaster: "The center of a MySQL primary loses power",
			Passes: "Failover is automatic, and no data is lost. The old primary rejoins, after an approval if it has errant transactions. " +
				"A failback waits until its target has caught up.",
			Proofs: []Proof{always("TestS140MySQLLosesPower")}},
		{ID: "S141", Disaster: "A drill, a verification, and the rollout of a setting and new passwords run under load",
			Passes: "The replicas are equal, the primary switches over once, and no transfer is lost or duplicated.",
			Proofs: []Proof{sometimes("TestS141MySQLIsDrilledVerifiedAndRolledOut")}},
		{ID: "S142", Disaster: "The link to the synchronous standby is cut",
			Passes: "The remote replica acknowledges commits until the standby returns. If the primary fails too, the standby fetches them first.",
			Proofs: []Proof{sometimes("TestS142MySQLLosesItsStandby"), sometimes("TestS142MySQLFetchesFromTheRemoteStandby")}},
		{ID: "S143", Disaster: "The primary hangs in a healthy cluster",
			Passes: "Failover is automatic, and no data is lost.",
			Proofs: []Proof{sometimes("TestS143MySQLHangs")}},
		{ID: "S144", Disaster: "An existing MySQL or MariaDB is taken over, switched over and released under load",
			Passes: "No acknowledged write is lost, also in a rollback. Clients keep their Service, accounts and settings.",
			Proofs: []Proof{sometimes("TestS144MySQLAndMariaDBAreTakenOver")}},
	}
}
