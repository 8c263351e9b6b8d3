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
		{ID: "S170", Disaster: "All centers lose power at once, right after a switchover",
			Passes: "No acknowledged transfer, hub object or guard state is lost, and writes resume without an operator.",
			Proofs: []Proof{sometimes("TestS170AllCentersLosePower")}},
		{ID: "S171", Disaster: "All centers lose power, and PostgreSQL, the guard or the hub was built without its fsync",
			Passes: "The checks of S170 find the lost writes.",
			Proofs: []Proof{sometimes("TestS171AMissingFsyncInTheGuardOrHubIsFound"), sometimes("TestS171PostgreSQLWithoutFsyncIsFound")}},
	}
}
