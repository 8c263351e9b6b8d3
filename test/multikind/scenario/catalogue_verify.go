package scenario

func verifications() []Scenario {
	return []Scenario{
		{ID: "S79", Disaster: "A row on the standby differs although the binlog positions are equal",
			Passes: "`tripodctl verify` names the table and key. The standby is not a failover target until it is re-cloned.",
			Proofs: []Proof{sometimes("TestS79ADifferentReplicaIsFoundAndRecloned")}},
	}
}
