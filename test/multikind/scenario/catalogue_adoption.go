package scenario

func adoption() []Scenario {
	return []Scenario{
		{ID: "S47", Disaster: "Tripod is upgraded under load, rolled back, and upgraded again",
			Passes: "No data is lost, and every mix of versions works. Only the upgrade of the database pods causes a switchover.",
			Proofs: []Proof{sometimes("TestS47UpgradeAndBack")}},
		{ID: "S227", Disaster: "The primary's center loses power three times during an upgrade: with mixed hub members, with mixed agents, and with old guards",
			Passes: "Each failover is automatic, no data is lost, and the upgrade can be completed.",
			Proofs: []Proof{sometimes("TestS227ACenterIsLostWhileVersionsAreMixed")}},
		{ID: "S228", Disaster: "The outages of S227 hit an upgrade from 3a31c92 with three cells and a paused release order",
			Passes: "No transfer is lost, and the order keeps its pods. After the upgrade, the order completes and slots move.",
			Proofs: []Proof{sometimes("TestS228CellsAndAPausedReleaseAreUpgraded")}},
		{ID: "S229", Disaster: "The outages of S227 hit an upgrade from 3a31c92 with MySQL",
			Passes: "Each failover is automatic, no data is lost, and the upgrade can be completed.",
			Proofs: []Proof{sometimes("TestS229MySQLIsUpgraded")}},
		{ID: "S48", Disaster: "Tripod is [uninstalled](leaving.md), and the command is killed midway and repeated",
			Passes: "The database continues as a plain PostgreSQL with all its data.",
			variants: []variant{
				{"A step of the uninstallation would stop the database", "The step is refused."},
			},
			Proofs: []Proof{always("TestS48LeavingIsRefusedOrAnnounced"), sometimes("TestS48EverythingLeaves")}},
		{ID: "S49", Disaster: "A new user follows the manual literally",
			Passes: "Every command succeeds.",
			Proofs: []Proof{sometimes("TestS49TheManualIsFollowed"), sometimes("TestS49TheManualMovesTheLedger"), sometimes("TestS49TheTaskPagesAreFollowed")}},
		{ID: "S148", Disaster: "A PostgreSQL database is [imported](import.md) under load. The commands are killed, and the Dataset switches over",
			Passes: "The repeated commands complete the import. No acknowledged write is lost, and the source stays closed without a replication slot.",
			Proofs: []Proof{sometimes("TestS148ADatabaseIsImported")}},
		{ID: "S149", Disaster: "A MySQL database is [imported](import-mysql.md) under load. The commands are killed, and the Dataset switches over",
			Passes: "The repeated commands complete the import. Every replica has all acknowledged writes, and the source stays read-only.",
			Proofs: []Proof{sometimes("TestS149AMySQLDatabaseIsImported")}},
	}
}
