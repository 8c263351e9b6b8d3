package scenario

func nodeFailures() []Scenario {
	const passes = "An automatic failover within the region loses nothing and never has two writers. The repaired primary rejoins as a replica."
	return []Scenario{
		{ID: "S80", Disaster: "The primary's node loses power or is partitioned, while its cluster's API server and one agent replica keep running",
			Passes: passes,
			Proofs: []Proof{sometimes("TestS80ThePrimarysNodeLosesPower"), sometimes("TestS80ThePrimarysNodeIsPartitioned")}},
		{ID: "S81", Disaster: "The primary's volume is full or returns I/O errors",
			Passes: passes,
			Proofs: []Proof{sometimes("TestS81ThePrimarysVolumeIsFull"), sometimes("TestS81ThePrimarysVolumeFails")}},
		{ID: "S92", Disaster: "The primary's files are damaged during commits, and later repaired",
			Passes: passes,
			Proofs: []Proof{sometimes("TestS92APrimaryThatCouldNotStartRejoinsWithoutApproval")}},
	}
}
