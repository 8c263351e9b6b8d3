package scenario

func verifications() []Scenario {
	return []Scenario{
		{ID: "S79", Disaster: "A row on the standby differs although the binlog positions are equal",
			Passes: "`tripodctl verify` names the table and key. The standby is not a failover target until it is re-cloned.",
			Proofs: []Proof{sometimes("TestS79ADifferentReplicaIsFoundAndRecloned")}},
		{ID: "S206", Disaster: "The verification of [certificates](database-tls.md) is turned off and on under load, and the primary is switched over",
			Passes: "A new Dataset verifies its replicas by default. The changes move no primary, and a client uses `verify-full` with the same CA and name throughout.",
			Proofs: []Proof{sometimes("TestS206ReplicasAndClientsVerifyCertificates")}},
		{ID: "S207", Disaster: "A database is protected with a certificate whose CA Tripod does not know, and that CA is added later",
			Passes: "The replicas present that certificate and replicate. After the CA is added, they verify it, also after a switchover.",
			Proofs: []Proof{sometimes("TestS207ADatabaseKeepsItsOwnCertificate")}},
	}
}
