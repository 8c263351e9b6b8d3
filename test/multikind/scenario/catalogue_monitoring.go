package scenario

func monitoring() []Scenario {
	return []Scenario{
		{ID: "S68", Disaster: "An endpoint of a DNS name is drained or stops responding",
			Passes: "DNS omits that endpoint, also after the hub leader changes.",
			variants: []variant{
				{"All endpoints of the primary stop responding", "DNS keeps returning the primary's addresses, and never returns a standby's."},
			},
			Proofs: []Proof{sometimes("TestS68EndpointsAreDrainedAndFallSilent")}},
		{ID: "S69", Disaster: "A center fails while Prometheus and tracing are enabled",
			Passes: "Alerts fire only after the failure, every dashboard query has data, and the failover is one trace.",
			Proofs: []Proof{sometimes("TestS69OthersToolsWatchADisaster")}},
		{ID: "S93", Disaster: "An application has no ready pod, or fails its health probe",
			Passes: "The application's health status names the fault.",
			variants: []variant{
				{"A scheduled drill is due", "The drill runs and estimates the RTO."},
				{"A user requests the compliance report after a failover", "The report shows the measured RTO."},
				{"A user collects a support bundle", "The bundle has logs, but no password."},
			},
			Proofs: []Proof{sometimes("TestS93StatusAndReportsTellTheTruth")}},
	}
}
