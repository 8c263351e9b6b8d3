package scenario

func releaseScenarios() []Scenario {
	return []Scenario{
		{ID: "S109", Disaster: "A staged Placement gets a bad image; during the release of the fix, the hub's leader is killed and a center loses power",
			Passes: "The guide's commands work as written. The bad image reaches one center and is rolled back. The fix pauses during the outage, and then " +
				"reaches every center.",
			Proofs: []Proof{sometimes("TestS109AReleaseGoesCenterByCenter")}},
	}
}
