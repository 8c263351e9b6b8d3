package scenario

func viewing() []Scenario {
	return []Scenario{
		{ID: "S60", Disaster: "A center loses power, and a surviving hub member restarts",
			Passes: "That member still shows what the lost cluster ran, and where those workloads run now.",
			Proofs: []Proof{sometimes("TestS60TheViewKnowsWhatALostCenterRan")}},
		{ID: "S61", Disaster: "A user types a command that the [terminal policy](terminal.md) does not list",
			Passes: "The command requires an approval.",
			variants: []variant{
				{"The hub member that serves a terminal is killed", "The signed recording survives, and contains no password."},
			},
			Proofs: []Proof{sometimes("TestS61ATerminalUnderAPolicy")}},
	}
}
