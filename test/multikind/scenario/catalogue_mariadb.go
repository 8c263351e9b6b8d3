package scenario

func mariadbs() []Scenario {
	return []Scenario{
		{ID: "S70", Disaster: "MariaDB: the primary's center loses power",
			Passes: "as S1; the old primary takes back what only waited, and joins the sync set without a person",
			Proofs: []Proof{sometimes("TestS70MariaDBLosesPower")}},
		{ID: "S71", Disaster: "MariaDB: the standby is cut off while clients cancel; then the primary's center is cut off from the others",
			Passes: "commits that were let go by KILL are counted in the dataset; one writer, and clients that cancel nothing lose nothing",
			Proofs: []Proof{sometimes("TestS71MariaDBIsCutOff")}},
		{ID: "S72", Disaster: "MariaDB: a switchover, a drill, and a rollout with new passwords under load",
			Passes: "nothing lost, nothing double; the drill moves no role and leaves nothing; the rollout has one switchover",
			Proofs: []Proof{sometimes("TestS72MariaDBSwitchesOverAndIsDrilled"), sometimes("TestS72MariaDBRollsOutASettingAndNewPasswords")}},
	}
}
