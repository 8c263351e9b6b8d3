package scenario

func volumes() []Scenario {
	return []Scenario{
		{ID: "S50", Disaster: "An application with a volume switches over and back; its storage stalls once",
			Passes: "Nothing is lost, and there is one writer. The switchover that cannot finish rolls back.",
			Proofs: []Proof{sometimes("TestS50AVolumeMovesByPlan")}},
		{ID: "S51", Disaster: "A volume's center loses power and returns with its old pods",
			Passes: "The loss is within what was approved, is measured and is kept in a snapshot. The old pods write nothing.",
			Proofs: []Proof{sometimes("TestS51AVolumesCenterLosesPowerAndReturns")}},
		{ID: "S52", Disaster: "A consistency group of two volumes fails over",
			Passes: "Both volumes in the other center always reflect the same instant.",
			Proofs: []Proof{sometimes("TestS52AConsistencyGroupFailsOver")}},
		{ID: "S53", Disaster: "Snapshots are taken in both centers while the primary moves",
			Passes: "Nothing is lost, and every snapshot is a state that the volume really had.",
			Proofs: []Proof{sometimes("TestS53SnapshotsWhileThePrimaryMoves")}},
	}
}
