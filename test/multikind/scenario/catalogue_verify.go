package scenario

func verifications() []Scenario {
	return []Scenario{
		{ID: "S79", Disaster: "MariaDB: a row of the synchronous replica differs although the binlog positions are equal",
			Passes: "`tripodctl verify` names the table and key under load. The replica is not a failover target until an approved re-clone " +
				"repairs it.",
			Proofs: []Proof{sometimes("TestS79ADifferentReplicaIsFoundAndRecloned")}},
	}
}
