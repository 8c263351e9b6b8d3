package scenario

func backups() []Scenario {
	return []Scenario{
		{ID: "S56", Disaster: "a center burns with three applications, and with the store of the newest backup",
			Passes: "one plan moves one by its database, one by its volume and one by a restore from the other store, in order; each loses no more than its RPO says",
			Proofs: []Proof{sometimes("TestS56ThreeWaysInOnePlan")}},
		{ID: "S57", Disaster: "one of two stores of backups is full, then refuses its keys, then stands still",
			Passes: "the policy names the store; no backup in it counts; the other store goes on; made up by itself",
			Proofs: []Proof{sometimes("TestS57AStoreIsFullRefusesOrIsSlow")}},
		{ID: "S58", Disaster: "Velero dies in a backup, the hub's leader in its check; then rubbish is backed up",
			Passes: "only a backup that was restored and checked is good; nobody can delete it; people's own Velero is untouched",
			Proofs: []Proof{sometimes("TestS58ABackupIsCutShort")}},
		{ID: "S58", Disaster: "the last good backup expires, and was taken with a short TTL",
			Passes: "it stays in its store and in every cluster until a newer one is good, and is deleted then",
			Proofs: []Proof{sometimes("TestS58TheLastGoodBackupOutlivesItsExpiry")}},
		{ID: "S59", Disaster: "a backup is restored onto somebody else's claim, onto the running application, and elsewhere while the hub's leader dies",
			Passes: "the first waits and stops nothing; then exactly the backup's data, after approval and fence; the old volume is kept",
			Proofs: []Proof{sometimes("TestS59ARestoreOntoWhatIsThere")}},
		{ID: "S59", Disaster: "replication copies a mistake to every copy of a volume",
			Passes: "a run restores the backup beside the application, where its team can read it; the application goes on",
			Proofs: []Proof{sometimes("TestS59ARestoreBesideAReplicatedVolume")}},
	}
}
