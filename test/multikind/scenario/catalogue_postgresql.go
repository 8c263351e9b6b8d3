package scenario

func takeovers() []Scenario {
	return []Scenario{
		{ID: "S63", Disaster: "a newcomer protects a plain PostgreSQL word for word, loses its cluster, and goes back", Passes: "every command succeeds; every row is there",
			Proofs: []Proof{sometimes("TestS63APlainDatabaseIsProtected")}},
		{ID: "S64", Disaster: "a database of Bitnami's layout is taken over from applied manifests, and the command is killed at every step", Passes: "what is missing is said; one restart; nothing lost; its settings and rules hold after a switchover",
			Proofs: []Proof{sometimes("TestS64ATakeoverIsKilledAtEveryStep")}},
		{ID: "S65", Disaster: "a database is taken over, copied, drilled, moved and lost, with many clients and much log (`make bench-size` at a bank's size)", Passes: "nothing lost; every client writes again",
			Proofs: []Proof{sometimes("TestS65AtASize")}},
	}
}
