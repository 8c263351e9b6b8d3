package scenario

func standbys() []Scenario {
	return []Scenario{
		{ID: "S54", Disaster: "A Helm release that is protected as a [standby application](standby-applications.md) is upgraded",
			Passes: "Its scaled-down copies in the other clusters receive the change.",
			variants: []variant{
				{"That release is switched over or failed over", "The release runs in one center, where `helm upgrade` works."},
				{"The lost center returns with an outdated version of that release", "The outdated objects overwrite nothing."},
			},
			Proofs: []Proof{sometimes("TestS54AReleaseIsKeptReadyAndMoves"), sometimes("TestS54AReleaseMovesWithItsDatabase")}},
		{ID: "S55", Disaster: "Two standby applications select the same object",
			Passes: "The older application owns the object. The newer one reports the conflict, and moves without the object.",
			Proofs: []Proof{sometimes("TestS55TwoApplicationsSelectOneObject")}},
		{ID: "S128", Disaster: "A standby cluster lacks an operator's workload and a ServiceAccount's pull Secret",
			Passes: "The preflight names each problem. After they are fixed, the application moves and runs.",
			Proofs: []Proof{sometimes("TestS128StandbyLacksAnOperatorAndAPullSecret")}},
		{ID: "S192", Disaster: "An application with [CronJobs](cronjobs.md) is switched over during a long Job, and then its center loses power and returns",
			Passes: "Each schedule starts in one cluster or is reported as missed. Under `Forbid`, the next Job waits until the previous one ends or is released.",
			Proofs: []Proof{sometimes("TestS192EachScheduleStartsAtMostOnce")}},
	}
}
