package scenario

func verifications() []Scenario {
	return []Scenario{
		{ID: "S79", Disaster: "MariaDB: a row of the synchronous replica differs although the binlog positions are equal",
			Passes: "`tripodctl verify` names the table and key while clients write; the result survives restarts; " +
				"the replica is no target; an approved re-clone repairs it, and nothing is lost",
			Proofs: []Proof{sometimes("TestS79ADifferentReplicaIsFoundAndRecloned")}},
	}
}
