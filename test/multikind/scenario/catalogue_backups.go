package scenario

func backups() []Scenario {
	return []Scenario{
		{ID: "S56", Disaster: "A center is destroyed with a database, a replicated volume, and an application that has only backups",
			Passes: "One plan recovers all three within their RPOs, although the newest backup was also destroyed.",
			Proofs: []Proof{sometimes("TestS56ThreeWaysInOnePlan")}},
		{ID: "S57", Disaster: "One of two backup buckets is full, rejects its credentials, or stalls",
			Passes: "The status names the bucket, and backups to the other bucket continue. Missed backups are retried automatically.",
			Proofs: []Proof{sometimes("TestS57AStoreIsFullRefusesOrIsSlow")}},
		{ID: "S58", Disaster: "Velero dies during a backup",
			Passes: "The incomplete backup is never marked as verified, and Tripod takes another.",
			variants: []variant{
				{"The hub leader dies while a backup is being verified", "The next leader completes the verification."},
				{"A backup contains corrupt data", "The backup fails its test restore, and is not marked as verified."},
				{"A user tries to destroy a verified backup in its bucket", "S3 object lock preserves the backup."},
			},
			Proofs: []Proof{sometimes("TestS58ABackupIsCutShort")}},
		{ID: "S58", Disaster: "The last verified backup expires",
			Passes: "The backup is kept until a newer one is verified.",
			Proofs: []Proof{sometimes("TestS58TheLastGoodBackupOutlivesItsExpiry")}},
		{ID: "S59", Disaster: "A restore would overwrite an unrelated PersistentVolumeClaim of the same name",
			Passes: "The restore waits, and the application keeps running.",
			variants: []variant{
				{"A backup is restored over the running application",
					"After an approval, Tripod stops the application and restores the data. The old volume is kept."},
				{"The hub leader dies during a restore to another cluster", "The restore completes, and the old pods stop before the new ones start."},
			},
			Proofs: []Proof{sometimes("TestS59ARestoreOntoWhatIsThere")}},
		{ID: "S59", Disaster: "Replication copies a user's mistake to every replica of a volume",
			Passes: "The user can restore a backup next to the running application, and read the earlier data.",
			Proofs: []Proof{sometimes("TestS59ARestoreBesideAReplicatedVolume")}},
		{ID: "S120", Disaster: "Applications from Helm charts must be restored in another cluster",
			Passes: "The policy names the cluster-scoped objects that the target lacks. The restored objects equal the originals.",
			Proofs: []Proof{sometimes("TestS120ChartsAreRestoredWithEqualObjects")}},
		{ID: "S121", Disaster: "An application has volumes without snapshots, and unmounted, pending and excluded claims",
			Passes: "The restored volumes have the original checksums, and the test restore leaves nothing behind.",
			variants: []variant{
				{"The target refuses some objects of a backup", "The run names them, and continues after an approval without a second download."},
			},
			Proofs: []Proof{sometimes("TestS121AnUntidyApplicationIsRestored")}},
		{ID: "S203", Disaster: "The cluster that checks a backup has an unbound volume with production data",
			Passes: "The check gets a new volume and leaves nothing behind. The existing volume is unchanged, and the policy names it.",
			variants: []variant{
				{"Flux reconciles the application during a rollback", "The first restore succeeds, and no empty claim is created."},
			},
			Proofs: []Proof{sometimes("TestS203RestoresHarmNoExistingVolume")}},
	}
}

func archives() []Scenario {
	return []Scenario{
		{ID: "S210", Disaster: "A center is lost with the primary of a continuously archived database, and with one of its two stores",
			Passes: "The failover completes, the lost store is reported, and the other store's restorable interval continues without a gap.",
			variants: []variant{
				{"A BackupPolicy is added to a running database, and deleted later",
					"The archiver is added with one switchover. After the deletion, no sidecar, Secret or replication slot remains."},
				{"A cluster cannot pull the archiver's image", "The database's pod becomes ready, and the policy reports the image."},
			},
			Proofs: []Proof{sometimes("TestS210ArchivingSurvivesTheLossOfACenterAndItsStore")}},
		{ID: "S210", Disaster: "An existing database has no backup",
			Passes: "`tripodctl protect --archive` creates the policy and its key, and both stores become restorable.",
			Proofs: []Proof{sometimes("TestS210ProtectTurnsArchivingOn")}},
		{ID: "S211", Disaster: "A user drops a table, and replication drops it everywhere",
			Passes: "The manual's commands find the transaction, restore the database beside the original, and copy the table back.",
			variants: []variant{
				{"The hub's leader dies during a scheduled restore check", "The checks of both stores pass with valid signatures, and leave nothing behind."},
				{"A release's migration deletes rows", "`--before-release` restores them."},
				{"The hub is down, the database and the agent are deleted from every cluster, and every object of a store is overwritten and deleted",
					"The store's Secret and the key restore the last write."},
			},
			Proofs: []Proof{sometimes("TestS211ADroppedTableComesBack"), sometimes("TestS211ADroppedTableComesBackOnMariaDB")}},
		{ID: "S213", Disaster: "A migration deletes rows, and the whole database must go back",
			Passes: "After an approval, the restored database is the primary, and clients write again. Every replica keeps its previous data, " +
				"and the archive keeps the replaced history.",
			variants: []variant{
				{"The run is aborted after the copy", "Production is unchanged, and the copy is deleted."},
				{"The hub's leader dies while the run waits for its approval", "The next leader completes the run."},
			},
			Proofs: []Proof{sometimes("TestS213ARestoreReplacesProduction"), sometimes("TestS213ARestoreReplacesProductionOnMariaDB"),
				sometimes("TestS213ARestoreReplacesProductionOnMySQL")}},
	}
}
