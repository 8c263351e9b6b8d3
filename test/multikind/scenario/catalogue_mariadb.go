package scenario

func mariadbs() []Scenario {
	return []Scenario{
		{ID: "S70", Disaster: "MariaDB: the primary's center loses power",
			Passes: "Failover is automatic and loses nothing. The old primary discards unacknowledged commits and rejoins the sync set " +
				"automatically.",
			Proofs: []Proof{sometimes("TestS70MariaDBLosesPower")}},
		{ID: "S71", Disaster: "MariaDB: the standby is cut off while clients cancel; then the primary's center is isolated",
			Passes: "The Dataset's status counts commits whose wait for the standby was ended by KILL. There is one writer, and clients " +
				"that do not cancel lose nothing.",
			Proofs: []Proof{sometimes("TestS71MariaDBIsCutOff")}},
		{ID: "S72", Disaster: "MariaDB: a switchover, a drill and a password rollout run under load",
			Passes: "Nothing is lost or duplicated. The drill moves no role and cleans up. The rollout has one switchover.",
			Proofs: []Proof{sometimes("TestS72MariaDBSwitchesOverAndIsDrilled"), sometimes("TestS72MariaDBRollsOutASettingAndNewPasswords")}},
	}
}
