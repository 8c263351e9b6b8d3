package scenario

func multiClusterServices() []Scenario {
	return []Scenario{
		{ID: "S102", Disaster: "A [multi-cluster Service](multi-cluster-services.md) loses its local pods",
			Passes: "Clients use the pods of other clusters, even while the hub is down.",
			variants: []variant{
				{"A center with pods of that Service is lost", "The center's endpoints are removed."},
			},
			Proofs: []Proof{sometimes("TestS102AMultiClusterServiceFailsOver")}},
		{ID: "S103", Disaster: "The upstream conformance suite of the Multi-Cluster Services API runs against two clusters",
			Passes: "Every case passes, except those for the DNS records of headless Services, which are skipped.",
			Proofs: []Proof{sometimes("TestS103MultiClusterServicesConform")}},
	}
}
