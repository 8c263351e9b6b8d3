package scenario

func multiClusterServices() []Scenario {
	return []Scenario{
		{ID: "S102", Disaster: "A multi-cluster Service over identical pod networks loses its local pods, the hub, and a center",
			Passes: "Clients use local pods while one is ready and remote pods otherwise, also without the hub. The lost center's endpoints are removed.",
			Proofs: []Proof{sometimes("TestS102AMultiClusterServiceFailsOver")}},
		{ID: "S103", Disaster: "The upstream conformance suite of the Multi-Cluster Services API runs against two clusters",
			Passes: "Every case passes, except those for the DNS records of headless Services, which are skipped.",
			Proofs: []Proof{sometimes("TestS103MultiClusterServicesConform")}},
	}
}
