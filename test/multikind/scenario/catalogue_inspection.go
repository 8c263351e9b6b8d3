package scenario

func inspectionScenarios() []Scenario {
	return []Scenario{
		{ID: "S135", Disaster: "A firewall blocks a dependency's port in one standby cluster, and DNS fails in another",
			Passes: "[Inspection](inspection.md) names each fault in the preflight within 60 seconds, and passes again after the repair.",
			Proofs: []Proof{sometimes("TestS135InspectionNamesABlockedPortAndBrokenDNS")}},
		{ID: "S136", Disaster: "The registry fails after a cluster has pulled an image ahead",
			Passes: "The kubelet [pulls the image](images.md#pull-images-ahead) with its pull secret, and later starts the pod without the registry.",
			Proofs: []Proof{sometimes("TestS136APulledImageStartsWithoutItsRegistry")}},
		{ID: "S222", Disaster: "Applications in three clusters have 20 [dependencies](dependencies.md) that nobody has declared",
			Passes: "The hub finds all of them through an OpenTelemetry Collector and the database's sessions, invents none, and warns of the risky ones.",
			Proofs: []Proof{sometimes("TestS222PlantedDependenciesAreFound")}},
		{ID: "S223", Disaster: "The center with the source registry loses power after an image was [built, signed, copied](recipes.md) and released",
			Passes: "Preflight has failed until each center had a mirror. The application then starts in another center, and serves requests.",
			Proofs: []Proof{sometimes("TestS223AFailoverNeedsNoSourceRegistry")}},
		{ID: "S224", Disaster: "One node lacks the SNAT rule for its center's [egress addresses](recipes.md#give-each-center-fixed-egress-addresses)",
			Passes: "Preflight names the node, and passes after the repair.",
			Proofs: []Proof{sometimes("TestS224InspectionNamesANodeWithoutSNAT")}},
	}
}
