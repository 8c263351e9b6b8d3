package scenario

func cellScenarios() []Scenario {
	return []Scenario{
		{ID: "S107", Disaster: "Three cells accept writes in three centers; slots move to the southern cell, whose center then loses power",
			Passes: "The move fails no request, and no standby answers a read. The southern cell fails over across regions automatically, and the " +
				"users of the other cells see no error. No transfer is lost, duplicated or misplaced.",
			Proofs: []Proof{sometimes("TestS107CellsSurviveAMoveAndALostCenter")}},
		{ID: "S108", Disaster: "An operator splits one database into three cells under load, adds a global cell, and drains a cell",
			Passes: "The guide's commands work as written. No request fails, and no transfer is lost, duplicated or misplaced.",
			Proofs: []Proof{sometimes("TestS108ADatabaseIsSplitIntoCells")}},
		{ID: "S190", Disaster: "A release order migrates three cells after a move; the second cell's migration fails, and an operator requests another move",
			Passes: "The first Job waits until the moved rows are deleted. The order resumes with the second cell, and the move waits until the last " +
				"cell is migrated. No transfer is lost, duplicated or misplaced.",
			Proofs: []Proof{sometimes("TestS190AMigrationReachesEveryCell")}},
		{ID: "S212", Disaster: "Three archived cells are restored to a moment at which transfers between them were under way",
			Passes: "The restore points fail no request. In the restored cells, every credit has its debit, and every other debit is in an outbox.",
			Proofs: []Proof{sometimes("TestS212CellsAreRestoredToOnePoint")}},
		{ID: "S191", Disaster: "The databases of pgbench and TPC-C are assessed and split into three cells under load; the source loses power during a move",
			Passes: "The manual's commands work as written. Every acknowledged transaction exists once, a transaction for two cells is refused whole, and " +
				"TPC-C's consistency checks pass on the union of the cells.",
			Proofs: []Proof{sometimes("TestS191PgbenchIsSplitIntoCells"), sometimes("TestS191TPCCIsSplitIntoCells")}},
	}
}
