package scenario

func cloudNativePGScenarios() []Scenario {
	return []Scenario{
		{ID: "S146", Disaster: "A CloudNativePG Cluster is protected, switched over under load, and drilled. Its protection is removed and added again",
			Passes: "The operator promotes with a token, and no transfer or schema change is lost. A switchover that exceeds its pause limit rolls back.",
			Proofs: []Proof{sometimes("TestS146CloudNativePGSwitchesOver")}},
		{ID: "S147", Disaster: "The center of a CloudNativePG primary loses power",
			Passes: "The failover waits for an attestation. The old primary is fenced, is re-cloned after an approval, and takes the role back.",
			Proofs: []Proof{sometimes("TestS147CloudNativePGFailsOverAfterAttestation")}},
		{ID: "S150", Disaster: "A CloudNativePG replica lags, two switchovers are aborted after the demotion, and the connected primary is failed over",
			Passes: "A switchover waits for the lagging replica without blocking writes. No transfer or schema change is lost. " +
				"The old primary is fenced without an attestation, and stays fenced when the protection is removed.",
			Proofs: []Proof{sometimes("TestS150CloudNativePGRollsBackAndFailsOverWhileConnected")}},
	}
}
