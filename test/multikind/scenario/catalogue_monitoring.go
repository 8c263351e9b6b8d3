package scenario

func monitoring() []Scenario {
	return []Scenario{
		{ID: "S68", Disaster: "endpoints of a name are drained and fall silent, the primary's too, and the hub's leader changes",
			Passes: "the name leads only to what answers, keeps its last address, and never leads to a standby; nothing is probed that the configuration does not name",
			Proofs: []Proof{sometimes("TestS68EndpointsAreDrainedAndFallSilent")}},
		{ID: "S69", Disaster: "Prometheus and a receiver of traces watch a drill, the loss of a center, and a run whose leader changes",
			Passes: "every query of the dashboards has data; the alerts of the loss fire, and none before; a request and each run are one trace",
			Proofs: []Proof{sometimes("TestS69OthersToolsWatchADisaster")}},
		{ID: "S93", Disaster: "a release has no ready pod, a probe fails, a scheduled drill is due, and a center loses power",
			Passes: "the health names each fault; the drill estimates an RTO; the compliance table has the run's RTO; " +
				"the support bundle has logs of the other centers and no password",
			Proofs: []Proof{sometimes("TestS93StatusAndReportsTellTheTruth")}},
	}
}
