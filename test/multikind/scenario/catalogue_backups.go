package scenario

func backups() []Scenario {
	return []Scenario{
		{ID: "S56", Disaster: "A center is destroyed with three applications and the store of the newest backup",
			Passes: "One plan recovers them in order by database replication, volume replication and restore. Each stays within its RPO.",
			Proofs: []Proof{sometimes("TestS56ThreeWaysInOnePlan")}},
		{ID: "S57", Disaster: "One of two backup stores is full, then rejects its credentials, then stalls",
			Passes: "The policy names the store and ignores its backups. The other store continues, and missed backups are made up automatically.",
			Proofs: []Proof{sometimes("TestS57AStoreIsFullRefusesOrIsSlow")}},
		{ID: "S58", Disaster: "Velero dies during a backup, and the hub leader during its check; then corrupt data is backed up",
			Passes: "Only a restored and checked backup counts as good, and it cannot be deleted. The user's own Velero is untouched.",
			Proofs: []Proof{sometimes("TestS58ABackupIsCutShort")}},
		{ID: "S58", Disaster: "The last good backup reaches the end of its short TTL",
			Passes: "It stays in its store and in every cluster until a newer backup is good.",
			Proofs: []Proof{sometimes("TestS58TheLastGoodBackupOutlivesItsExpiry")}},
		{ID: "S59", Disaster: "A backup is restored onto an unrelated claim, onto the running application, and elsewhere while the hub leader dies",
			Passes: "The first restore waits and stops nothing. The others restore the exact data after approval and fencing, and keep the old " +
				"volume.",
			Proofs: []Proof{sometimes("TestS59ARestoreOntoWhatIsThere")}},
		{ID: "S59", Disaster: "Replication copies a mistake to every replica of a volume",
			Passes: "A run restores the backup next to the running application, where its team can read it.",
			Proofs: []Proof{sometimes("TestS59ARestoreBesideAReplicatedVolume")}},
	}
}
