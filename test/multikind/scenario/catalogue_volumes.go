package scenario

func volumes() []Scenario {
	return []Scenario{
		{ID: "S50", Disaster: "an application with files on a volume moves by plan and back; once its storage stands still",
			Passes: "nothing lost, one writer; the move that cannot end returns",
			Proofs: []Proof{sometimes("TestS50AVolumeMovesByPlan")}},
		{ID: "S51", Disaster: "the center of a volume loses power, and returns with its old pods",
			Passes: "no more lost than was shown and accepted; the old pods write nothing; what was lost is measured, and kept in a snapshot",
			Proofs: []Proof{sometimes("TestS51AVolumesCenterLosesPowerAndReturns")}},
		{ID: "S52", Disaster: "two volumes are a consistency group, and fail over", Passes: "every state that the other center holds is of one instant",
			Proofs: []Proof{sometimes("TestS52AConsistencyGroupFailsOver")}},
		{ID: "S53", Disaster: "snapshots are taken in both centers while the primary moves",
			Passes: "the move loses nothing; every snapshot is a state that the volume had",
			Proofs: []Proof{sometimes("TestS53SnapshotsWhileThePrimaryMoves")}},
	}
}
