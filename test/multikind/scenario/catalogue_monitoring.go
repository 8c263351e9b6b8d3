package scenario

func monitoring() []Scenario {
	return []Scenario{
		{ID: "S68", Disaster: "Endpoints of a DNS name, including the primary's, are drained or stop responding; the hub leader changes",
			Passes: "The name resolves to responding endpoints or its last address, never to a standby. Only configured networks are probed.",
			Proofs: []Proof{sometimes("TestS68EndpointsAreDrainedAndFallSilent")}},
		{ID: "S69", Disaster: "Prometheus and a trace receiver watch a drill, a center's loss and a leader change during a run",
			Passes: "Every dashboard query has data. Alerts fire only after the loss. Each request and each run is one trace.",
			Proofs: []Proof{sometimes("TestS69OthersToolsWatchADisaster")}},
		{ID: "S93", Disaster: "A release has no ready pod, a probe fails, a drill is due, and a center loses power",
			Passes: "Health names each fault, drills estimate the RTO, and the compliance table shows the measured RTO. The support bundle has " +
				"logs but no password.",
			Proofs: []Proof{sometimes("TestS93StatusAndReportsTellTheTruth")}},
	}
}
