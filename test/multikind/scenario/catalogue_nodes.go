package scenario

func nodeFailures() []Scenario {
	const passes = "automatic failover within the region; nothing is lost, and there are never two writers; the old primary rejoins as a replica after the repair"
	return []Scenario{
		{ID: "S80", Disaster: "the primary's node loses power or is partitioned, while its cluster's API server and one agent replica keep running", Passes: passes,
			Proofs: []Proof{sometimes("TestS80ThePrimarysNodeLosesPower"), sometimes("TestS80ThePrimarysNodeIsPartitioned")}},
		{ID: "S81", Disaster: "the primary's volume is full, or returns I/O errors", Passes: passes,
			Proofs: []Proof{sometimes("TestS81ThePrimarysVolumeIsFull"), sometimes("TestS81ThePrimarysVolumeFails")}},
		{ID: "S92", Disaster: "the primary's files are damaged while commits are under way, and then repaired", Passes: passes,
			Proofs: []Proof{sometimes("TestS92APrimaryThatCouldNotStartRejoinsWithoutApproval")}},
	}
}
