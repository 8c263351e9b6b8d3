package scenario

func hardening() []Scenario {
	return []Scenario{
		{ID: "S204", Disaster: "A database with an arbitrary UID and a read-only root file system is protected under Pod Security `restricted`",
			Passes: "Every guard runs [without root](non-root.md). A drill, a switchover and the removal succeed, and no row is lost.",
			Proofs: []Proof{sometimes("TestS204ADatabaseIsProtectedWithoutRoot")}},
		{ID: "S205", Disaster: "`tripodctl drop-root` changes the user of a database's guards while a client writes",
			Passes: "Every replica restarts without root and meets Pod Security `restricted`. No row is lost.",
			Proofs: []Proof{sometimes("TestS205GuardsChangeOverFromRoot")}},
		{ID: "S208", Disaster: "Clients that a database rejected try each of its addresses after `tripodctl protect`, and after a switchover",
			Passes: "No such client [can log in](replica-access.md), whether the replicas have node ports or load balancers. The application still can.",
			Proofs: []Proof{sometimes("TestS208ProtectionAdmitsNoNewClient")}},
		{ID: "S209", Disaster: "The clusters [deny all traffic by default](replica-access.md#default-deny-clusters), enforce Pod Security `restricted` and quotas, " +
			"and pull from a private registry",
			Passes: "Both charts install. `tripodctl protect`, a drill, a release and a failover succeed, and no row is lost.",
			Proofs: []Proof{sometimes("TestS209TripodWorksInHardenedClusters")}},
	}
}
